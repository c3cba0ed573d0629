package ctl

import "io/fs"

// ownerID is 0, because Windows has no such numbers. A new file inherits the permissions of its folder.
func ownerID(fs.FileInfo) int { return 0 }

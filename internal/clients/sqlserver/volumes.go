package sqlserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	mssql "github.com/microsoft/go-mssqldb"
)

// Volume is a volume of the guest with database files. Sizes are in bytes. Size is 0 if SQL Server reports only the free space.
type Volume struct {
	MountPoint string
	Size, Free int64
}

const (
	foldersText = `SELECT database_id, file_id, physical_name FROM sys.master_files ORDER BY database_id, file_id`
	volumeText  = `SELECT volume_mount_point, total_bytes, available_bytes FROM sys.dm_os_volume_stats(%d, %d)`
	// learn.microsoft.com, "sys.dm_os_enumerate_fixed_drives": since SQL Server 2017, only volumes with a drive letter.
	drivesText = `SELECT fixed_drive_path, free_space_in_bytes FROM sys.dm_os_enumerate_fixed_drives`
)

// foldersAtOnce limits the folders for which one report reads the volume, because each costs a query.
const foldersAtOnce = 64

// volumeReadings remembers on which volume each folder with database files is. If there are many folders, each report reads the volumes of some.
type volumeReadings struct {
	mu  sync.Mutex
	all map[string]volumeReading // by folder, in lower case
}

// volumeReading is the volume of a folder. It has no MountPoint if it could not be read.
type volumeReading struct {
	asked  time.Time
	volume Volume
}

// UseVolumesSource sets how to read all volumes of the guest, for folders in which no database may be opened. Call it before the first report.
func (p *Prober) UseVolumesSource(query func(context.Context) ([]Volume, error)) {
	p.guestVolumes = query
}

// volumesOf finds the volumes with database files. It reads the volume of one file in each folder, because any folder can be a mount point.
// Volumes that cannot be read are missing, and the error names a folder of each.
func (p *Prober) volumesOf(s *session, g *gate, found func([]Volume)) error {
	known := &p.volumes
	files, closed, err := s.folders(g)
	if err != nil {
		return err
	}
	seen := known.of(files)
	defer func() { known.keep(seen) }()
	next := slices.SortedFunc(maps.Keys(files), func(a, b string) int {
		return cmp.Or(seen[a].asked.Compare(seen[b].asked), strings.Compare(a, b))
	})
	var missing []error
	for _, folder := range next[:min(len(next), foldersAtOnce)] {
		v, err := s.volumeOf(files[folder])
		if err != nil && (isPermission(err) || !survives(err)) {
			return err // the same for all
		}
		if err != nil {
			missing = append(missing, fmt.Errorf("the volume of %s: %w", folder, err))
		}
		seen[folder] = volumeReading{time.Now(), v}
		found(newest(seen))
	}
	list := newest(seen)
	if len(closed) > 0 {
		others, err := p.others(s)
		missing = append(missing, err)
		for _, folder := range closed {
			v, ok := volumeWith(folder, slices.Concat(list, others))
			switch {
			case !ok && hasDrive(folder):
				missing = append(missing, fmt.Errorf("the volume of %s: %w", folder, errUnopened))
			case ok && !slices.Contains(list, v):
				list = append(list, v)
			}
		}
	}
	found(list)
	return errors.Join(missing...)
}

// errUnopened is the error for a volume that has only files of databases that must not be opened, and that nobody else reports.
var errUnopened = fmt.Errorf("%w: its databases accept no readers, and SQL Server does not report it otherwise; set guest.address of the VM", errNothing)

// others returns what is known about volumes without opening a database: all from the guest, or else those with a drive letter. Another guest
// may run an instance of a failover cluster.
func (p *Prober) others(s *session) ([]Volume, error) {
	if p.guestVolumes != nil && p.kindBy(s) == kindStandalone {
		ctx, cancel := context.WithTimeout(s.life, guestTime)
		defer cancel()
		if list, err := p.guestVolumes(ctx); err == nil {
			return list, nil
		}
	}
	return s.drives()
}

// guestTime is how long the guest may take to list its volumes.
const guestTime = 2 * time.Second

// volumeWith returns the volume of a folder: the one with the longest mount point.
func volumeWith(folder string, list []Volume) (found Volume, ok bool) {
	for _, v := range list {
		if v.has(folder) && len(v.MountPoint) > len(found.MountPoint) {
			found, ok = v, true
		}
	}
	return found, ok
}

// hasDrive reports whether a folder is on a volume of Windows, and not on a share or on Linux.
func hasDrive(folder string) bool { return len(folder) > 1 && folder[1] == ':' }

// has reports whether a folder, in lower case, is on the volume or below one of its mount points.
func (v Volume) has(folder string) bool {
	return strings.HasPrefix(folder, strings.ToLower(v.MountPoint))
}

// newest returns each volume as it was read last.
func newest(seen map[string]volumeReading) []Volume {
	last := map[string]volumeReading{}
	for _, p := range seen {
		if p.volume.MountPoint != "" && !p.asked.Before(last[p.volume.MountPoint].asked) {
			last[p.volume.MountPoint] = p
		}
	}
	var list []Volume
	for _, name := range slices.Sorted(maps.Keys(last)) {
		list = append(list, last[name].volume)
	}
	return list
}

// of returns what is known about folders that still exist.
func (v *volumeReadings) of(files map[string]file) map[string]volumeReading {
	v.mu.Lock()
	defer v.mu.Unlock()
	out := map[string]volumeReading{}
	for folder := range files {
		out[folder] = v.all[folder]
	}
	return out
}

func (v *volumeReadings) keep(all map[string]volumeReading) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.all = all
}

// file is a file of a database that may be opened.
type file struct {
	database openable
	id       int64
}

// folders returns one file in each folder with database files, and the folders in which no database may be opened.
func (s *session) folders(g *gate) (files map[string]file, closed []string, err error) {
	open, err := g.databases(s)
	if err != nil {
		return nil, nil, err
	}
	files, others := map[string]file{}, map[string]bool{}
	err = each(s, foldersText, 3, maxFiles, func(r *record) {
		path := strings.ToLower(r.text(2))
		folder := path[:strings.LastIndexAny(path, `\/`)+1]
		if d, ok := open[r.number(0)]; !ok {
			others[folder] = true
		} else if _, ok := files[folder]; !ok {
			files[folder] = file{d, r.number(1)}
		}
	})
	if err == nil && len(files) == 0 { // master always has some
		err = fmt.Errorf("%w: sys.master_files returned no rows; grant VIEW ANY DEFINITION", errUnseen)
	}
	for folder := range files {
		delete(others, folder)
	}
	return files, slices.Sorted(maps.Keys(others)), err
}

// volumeOf returns the volume of a file. On Linux it has no name.
func (s *session) volumeOf(f file) (Volume, error) {
	unnamed := false
	list, err := all(s, fmt.Sprintf(volumeText, f.database.id, f.id), 3, 1, func(r *record) Volume {
		unnamed = r.values[0] == nil
		return Volume{r.text(0), r.number(1), r.number(2)}
	})
	if err != nil {
		return Volume{}, err
	}
	if len(list) == 0 || list[0].MountPoint == "" && !unnamed {
		return Volume{}, fmt.Errorf("%w: sys.dm_os_volume_stats does not know it", errNothing)
	}
	return list[0], nil
}

// drives returns the free space of the volumes with a drive letter. SQL Server 2016 does not have the view.
func (s *session) drives() ([]Volume, error) {
	list, err := all(s, drivesText, 2, maxFiles, func(r *record) Volume { return Volume{MountPoint: r.text(0), Free: r.number(1)} })
	if server, ok := errors.AsType[mssql.Error](err); ok && server.Number == noSuchObject {
		return nil, nil
	}
	return list, err
}

// noSuchObject is the error for a table or view that does not exist.
const noSuchObject = 208

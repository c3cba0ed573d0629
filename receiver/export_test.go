package receiver

import "net/http"

// Intake returns the handler of ServeWebhook, for tests whose network is in memory.
func (r *Receiver) Intake() http.Handler { return r.intake }

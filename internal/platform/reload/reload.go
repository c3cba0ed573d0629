// Package reload lets HTTP requests make a program read its configuration again, but not too often.
//
//	o.Reload = reload.New(r.Reload).Request
package reload

import (
	"time"

	"golang.org/x/sync/singleflight"
	"golang.org/x/time/rate"
)

// Reading a large configuration takes a second of processor time, and anybody may ask for it. A script that changes hypervigil.yml several
// times in a row does not have to wait.
const (
	burst = 5
	every = 3 * time.Second // shorter than the time that a program has to stop
)

// Requests are the requests to read the configuration again. They are safe for concurrent use.
type Requests struct {
	read    func() error
	limiter *rate.Limiter
	calls   singleflight.Group
}

// New returns Requests that call read.
func New(read func() error) *Requests {
	return &Requests{read: read, limiter: rate.NewLimiter(rate.Every(every), burst)}
}

// Request reads the configuration and returns the result. If that happened too often, it waits first. Requests that wait share one reading,
// which begins after all of them, so that each sees the newest file.
func (r *Requests) Request() error {
	_, err, _ := r.calls.Do("", func() (any, error) {
		time.Sleep(r.limiter.Reserve().Delay())
		// A request that arrives from now on must not share this reading, which may miss its change of the file.
		r.calls.Forget("")
		return nil, r.read()
	})
	return err
}

// ResultType is the header Accept with which a request gets a Result, and not text.
const ResultType = "application/vnd.hypervigil.reload+json"

// Result is what a reload did. It has no secrets.
type Result struct {
	File     string   `json:"file,omitempty"`
	Refused  string   `json:"refused,omitempty"` // why the old configuration stays in use
	Changes  []string `json:"changes,omitempty"`
	Commands []string `json:"commands,omitempty"` // which servers can get commands, if that has changed
	Notes    []string `json:"notes,omitempty"`    // what the reload did not reach
	Warnings []string `json:"warnings,omitempty"` // those that are new, and each waiver
}

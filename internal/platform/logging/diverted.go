package logging

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/go-kit/log"
)

// maxLogFile is the size at which a log file becomes PATH.1, and a new one begins.
const maxLogFile = 20 << 20

// Diverted keeps a log in logfmt out of a terminal, except for errors and reloads. It holds the lines back until it knows its file.
// Lines that reach no file go to the terminal after all. Nobody waits for the file.
type Diverted struct {
	// Terminal must not block, and must be safe for concurrent use, as the writer of a Queue is.
	Terminal io.Writer

	mu      sync.Mutex
	path    string
	early   [][]byte
	file    Queue
	failing bool // only for the goroutine of file
}

// Write takes one line.
func (d *Diverted) Write(line []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	line = bytes.Clone(line)
	if d.path == "" {
		d.early = append(d.early, line)
	} else {
		d.write(line)
	}
	return len(line), nil
}

// To names the file.
func (d *Diverted) To(path string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.path = path
	d.file.ReportTo(log.With(log.NewLogfmtLogger(d), timeKey, log.DefaultTimestampUTC))
	for _, line := range d.early {
		d.write(line)
	}
	d.early = nil
}

// Flush waits for the file as a Queue does. It shows the lines that are still held back, because the program ends before it has a file.
func (d *Diverted) Flush() {
	d.file.Flush()
	d.mu.Lock()
	defer d.mu.Unlock()
	_, _ = d.Terminal.Write(bytes.Join(d.early, nil)) // there is no other place left
	d.early = nil
}

func (d *Diverted) write(line []byte) {
	head, message, _ := bytes.Cut(line, []byte(" msg="))
	isError := bytes.Contains(head, []byte("level=error"))
	reloaded := bytes.HasPrefix(message, []byte(`"configuration reloaded"`)) // it outdates what the terminal has shown
	shown := isError || reloaded
	if shown {
		_, _ = d.Terminal.Write(line) // there is no other place left
	}
	path := d.path
	d.file.add(func() {
		err := appendLine(path, line)
		if err != nil && !d.failing {
			fmt.Fprintf(d.Terminal, "The log goes on here: %v\n", err)
		}
		d.failing = err != nil
		if d.failing && !shown {
			_, _ = d.Terminal.Write(line)
		}
	})
}

// appendLine opens the file for each line, so that an operator can delete or move it at any time, also on Windows.
func appendLine(path string, line []byte) error {
	info, err := os.Stat(path)
	if err == nil && info.Size() >= maxLogFile {
		_ = os.Rename(path, path+".1") // if a viewer holds the file, the next line tries again
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(line)
	return errors.Join(err, file.Close())
}

package history

import (
	"context"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/standalone/history/recording"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
)

func TestAReplayFillsTheMemoryAndWritesABlock(t *testing.T) {
	t.Parallel()
	dir := ostest.HistoryDir(t)
	check(t, recording.Write(filepath.Join(dir, recording.Folder), []recording.Series{{
		Labels:  map[string]string{"__name__": "up"},
		Samples: []recording.Sample{{After: 0, Value: 1}, {After: time.Minute, Value: 1}, {After: 2 * time.Minute, Value: 1}},
	}}))
	s, err := New(options(dir, 720*time.Hour))
	check(t, err)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	running.Go(func() { s.Run(ctx) })
	now := time.Now()
	check(t, s.Replay(ctx, now.Add(-recording.Age), now))
	memory := s.memory.Load()
	held := time.Duration(memory.MaxTime()-memory.MinTime()) * time.Millisecond
	if want := memoryRetention + truncateEvery - time.Minute; held != want {
		t.Errorf("the memory has %s, want %s", held, want)
	}
	if len(s.disk.db.Load().Blocks()) == 0 {
		t.Error("the disk has no block")
	}
}

package overview

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// witness is the state of a quorum witness.
func witness(r evidence.Reading[wmi.Resource], now time.Time) Part {
	switch {
	case stale(r, now):
		return unread(r)
	case r.Value.Name == "":
		return Part{Healthy, "none"}
	case r.Value.State == wmi.ResourceOnline:
		return Part{Healthy, "online"}
	case r.Value.State == wmi.ResourceFailed:
		return Part{Degraded, "failed"}
	}
	return Part{Degraded, "not online"}
}

// nearlyFull is the free share below which a volume is nearly full, as in the alert ClusterVolumeAlmostFull.
const nearlyFull = 0.05

// storage is the free space on the fullest volume, which is named if there are several.
func storage(r evidence.Reading[[]evidence.VolumeSpace], now time.Time) Part {
	if stale(r, now) {
		return unread(r)
	}
	if len(r.Value) == 0 {
		return Part{Healthy, "no shared volume"}
	}
	share := func(v evidence.VolumeSpace) float64 { return float64(v.Free) / float64(v.Size) }
	fullest := slices.MinFunc(r.Value, func(a, b evidence.VolumeSpace) int {
		if share(a) < share(b) {
			return -1
		}
		return 1
	})
	text := fmt.Sprintf("%.0f %% free", 100*share(fullest))
	if len(r.Value) > 1 {
		text += " on " + fullest.Name[strings.LastIndex(fullest.Name, `\`)+1:]
	}
	if share(fullest) < nearlyFull {
		return Part{Degraded, text}
	}
	return Part{Healthy, text}
}

func stale[T any](r evidence.Reading[T], now time.Time) bool {
	return !r.Known() || now.Sub(r.At) >= hostFresh
}

func unread[T any](r evidence.Reading[T]) Part {
	if r.Known() {
		return Part{Unknown, "unknown (not read since " + r.At.UTC().Format("15:04 MST") + ")"}
	}
	return Part{Unknown, "unknown (" + r.Why() + ")"}
}

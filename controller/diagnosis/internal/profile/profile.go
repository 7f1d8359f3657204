// Package profile records Go runtime profiles of this process. Profiles contain function and file
// names, but no values such as arguments or the command line.
package profile

import (
	"context"
	"io"
	"runtime"
	"runtime/pprof"
	"runtime/trace"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// Maximum recording durations. A busy server produces megabytes of trace data per second, which is
// buffered in memory if the reader is slow.
const (
	maxCPUSeconds   = 120
	maxTraceSeconds = 10
)

var errBusy = service.Errorf(service.TooMany, "a CPU profile or trace is already being recorded; try again when it finishes")

// Recorder records profiles. The zero value is ready to use.
type Recorder struct {
	recording sync.Mutex // held during a CPU profile or trace; only acquired with TryLock
}

// Write writes a profile to w. The kinds cpu and trace record for the given number of seconds; heap
// and goroutine are snapshots.
func (r *Recorder) Write(ctx context.Context, w io.Writer, kind string, seconds int) error {
	switch kind {
	case "cpu":
		return r.record(ctx, seconds, maxCPUSeconds, func() error { return pprof.StartCPUProfile(w) }, pprof.StopCPUProfile)
	case "trace":
		return r.record(ctx, seconds, maxTraceSeconds, func() error { return trace.Start(w) }, trace.Stop)
	case "heap":
		runtime.GC() // the heap profile reflects the last collection
		fallthrough
	case "goroutine":
		return pprof.Lookup(kind).WriteTo(w, 0)
	default:
		return service.Errorf(service.BadParam, "kind must be cpu, heap, goroutine or trace")
	}
}

// record runs a recording for the given number of seconds, or until ctx is canceled.
func (r *Recorder) record(ctx context.Context, seconds, maxSeconds int, start func() error, stop func()) error {
	if seconds < 1 || seconds > maxSeconds {
		return service.Errorf(service.BadParam, "seconds must be between 1 and %d", maxSeconds)
	}
	if !r.recording.TryLock() {
		return errBusy
	}
	defer r.recording.Unlock()
	if start() != nil { // other code in this process is already recording
		return errBusy
	}
	defer stop()
	select {
	case <-time.After(time.Duration(seconds) * time.Second):
		return nil
	case <-ctx.Done():
		return service.Wrap(service.Unavailable, ctx.Err(), "the recording was canceled")
	}
}

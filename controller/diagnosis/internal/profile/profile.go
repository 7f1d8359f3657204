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
	maxProfileSeconds = 120
	maxTraceSeconds   = 10
)

// mutexSampleRate is the number of lock contentions per sample. Sampling is off between recordings.
const mutexSampleRate = 5

var errBusy = service.Errorf(service.TooMany, "a CPU profile, mutex profile or trace is already being recorded; try again when it finishes").
	Because("busy")

// Recorder records profiles. The zero value is ready to use.
type Recorder struct {
	recording sync.Mutex // held during a recording; only acquired with TryLock
}

// Write writes a profile to w. The kinds cpu, mutex and trace record for the given number of
// seconds; heap and goroutine are snapshots. The runtime cannot reset the mutex profile, so it
// includes earlier recordings.
func (r *Recorder) Write(ctx context.Context, w io.Writer, kind string, seconds int) error {
	switch kind {
	case "cpu":
		return r.record(ctx, seconds, maxProfileSeconds, func() error { return pprof.StartCPUProfile(w) }, pprof.StopCPUProfile)
	case "trace":
		return r.record(ctx, seconds, maxTraceSeconds, func() error { return trace.Start(w) }, trace.Stop)
	case "mutex":
		var previous int
		start := func() error { previous = runtime.SetMutexProfileFraction(mutexSampleRate); return nil }
		if err := r.record(ctx, seconds, maxProfileSeconds, start, func() { runtime.SetMutexProfileFraction(previous) }); err != nil {
			return err
		}
		return pprof.Lookup(kind).WriteTo(w, 0)
	case "heap":
		runtime.GC() // the heap profile reflects the last collection
		fallthrough
	case "goroutine":
		return pprof.Lookup(kind).WriteTo(w, 0)
	default:
		return service.Errorf(service.BadParam, "kind must be cpu, heap, goroutine, mutex or trace").Because("not_a_choice").At("kind")
	}
}

// record runs a recording for the given number of seconds, or until ctx is canceled.
func (r *Recorder) record(ctx context.Context, seconds, maxSeconds int, start func() error, stop func()) error {
	if seconds < 1 || seconds > maxSeconds {
		return service.Errorf(service.BadParam, "seconds must be between 1 and %d", maxSeconds).
			Because("out_of_range", "min", 1, "max", maxSeconds).At("seconds")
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

package profile_test

import (
	"bytes"
	"context"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/controller/diagnosis/internal/profile"
)

func TestMutexSamplingEndsWithTheRecording(t *testing.T) {
	for _, canceled := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var out bytes.Buffer
			before, ended := runtime.SetMutexProfileFraction(-1), make(chan error)
			go func() { ended <- new(profile.Recorder).Write(ctx, &out, "mutex", 5) }()
			synctest.Wait()
			if runtime.SetMutexProfileFraction(-1) == 0 {
				t.Error("sampling is off during the recording")
			}
			if canceled {
				cancel()
			}
			if err := <-ended; (err != nil) != canceled || (out.Len() == 0) != canceled {
				t.Errorf("canceled %v: got %d bytes and %v", canceled, out.Len(), err)
			}
			if got := runtime.SetMutexProfileFraction(-1); got != before {
				t.Errorf("canceled %v: the sample rate is %d afterward, want %d", canceled, got, before)
			}
		})
	}
}

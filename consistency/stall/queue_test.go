package stall_test

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/stall"
)

func TestWriterOutlastsBlockedDestination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, out := io.Pipe()
		var dropped, reported int64
		w := stall.Writer{Out: out, OnDrop: func(n int64) { reported += n }}
		began := time.Now()
		var want, got []byte
		for i := range byte(100) {
			line := bytes.Repeat([]byte{i}, 64<<10)
			if _, err := w.Write(line); errors.Is(err, stall.ErrDropped) {
				dropped++
			} else {
				want = append(want, line...)
			}
		}
		if waited := time.Since(began); waited > 50*time.Millisecond || dropped == 0 || w.Flush() == nil {
			t.Errorf("waited %v and dropped %d lines", waited, dropped)
		}
		go func() { got, _ = io.ReadAll(r) }()
		synctest.Wait()
		_, _ = w.Write([]byte("."))
		_ = out.Close()
		synctest.Wait()
		if !bytes.Equal(got, append(want, '.')) || reported != dropped {
			t.Errorf("got %d of %d bytes; %d of %d drops were reported", len(got), len(want)+1, reported, dropped)
		}
		if _, err := w.Write(nil); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("a failed write returned %v", err)
		}
	})
}

package peer

import (
	"bufio"
	"context"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// minCallsToYield is the number of concurrent calls at which a writer yields before it writes. With
// fewer, yielding saves little, and can put the write behind long-running background work.
const minCallsToYield = 4

// frameWriter writes queued frames to a connection in order, and coalesces them to save system
// calls.
type frameWriter struct {
	nc    net.Conn
	queue chan []byte
	done  chan struct{}
	once  sync.Once

	concurrent atomic.Bool // at least minCallsToYield calls were in progress when the latest one started
}

func newFrameWriter(nc net.Conn) *frameWriter {
	return &frameWriter{nc: nc, queue: make(chan []byte, 256), done: make(chan struct{})}
}

// send queues a frame. It returns false if the writer is closed or ctx is canceled first.
func (w *frameWriter) send(ctx context.Context, b []byte) bool {
	select {
	case <-w.done: // Check first, because the select below chooses randomly among ready cases.
		return false
	default:
	}
	select {
	case w.queue <- b:
		return true
	case <-w.done:
		return false
	case <-ctx.Done():
		return false
	}
}

func (w *frameWriter) close() { w.once.Do(func() { close(w.done) }) }

// run writes frames until the writer is closed or a write fails. After a failure, it closes the
// connection so that the read loop exits too.
func (w *frameWriter) run() {
	defer w.close()
	b := bufio.NewWriterSize(w.nc, 64<<10)
	for {
		var f []byte
		select {
		case f = <-w.queue:
		case <-w.done:
			return
		}
		if w.concurrent.Load() { // Let the other calls add their frames to this write.
			runtime.Gosched()
		}
		_ = w.nc.SetWriteDeadline(time.Now().Add(writeTimeout))
		if err := w.drain(b, f); err != nil {
			_ = w.nc.Close()
			return
		}
	}
}

// drain writes f and all queued frames, and then flushes.
func (w *frameWriter) drain(b *bufio.Writer, f []byte) error {
	for {
		if _, err := b.Write(f); err != nil {
			return err
		}
		select {
		case f = <-w.queue:
		default:
			return b.Flush()
		}
	}
}

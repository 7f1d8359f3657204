package h2grpc_test

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/pharos-registry/pharos/test/support/wait"
)

// liveMemory returns the bytes in live objects and goroutine stacks.
func liveMemory() int {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc + stats.StackInuse)
}

// gzipBomb returns a message of a few kilobytes that expands to more than the message size limit.
func gzipBomb() []byte {
	var b bytes.Buffer
	w, _ := gzip.NewWriterLevel(&b, gzip.BestCompression) // fits into one frame
	_, _ = w.Write(make([]byte, 4*maxMessage))
	_ = w.Close()
	message := framed(b.Bytes())
	message[0] = 1
	return message
}

// flood is a client that repeats one step.
type flood struct {
	name     string
	steps    int
	reads    bool            // the client reads what the server sends
	settings []http2.Setting // sent with the preface
	begin    func(c *rawClient) error
	step     func(c *rawClient) error
	reason   string // why the server disconnects the client; "" if the client may stay
}

func floods() []flood {
	const overhead = "too many frames without request data"
	openUnary := func(c *rawClient) error { return c.open(unaryMethod) }
	openBlock := func(c *rawClient) error {
		return c.WriteHeaders(http2.HeadersFrameParam{StreamID: c.nextID(), BlockFragment: headerBlock(unaryMethod)})
	}
	noWindow := []http2.Setting{{ID: http2.SettingInitialWindowSize, Val: 0}}
	hugeWindow := []http2.Setting{{ID: http2.SettingInitialWindowSize, Val: 1 << 30}}
	frame, bomb := make([]byte, 16<<10), gzipBomb()
	return []flood{
		{name: "rapid resets", steps: 100_000, reads: true, reason: overhead, step: func(c *rawClient) error {
			return errors.Join(c.call([]byte(opHold)), c.WriteRSTStream(c.lastID, http2.ErrCodeCancel))
		}},
		{name: "resets by the server", steps: 100_000, reads: true, reason: overhead, step: func(c *rawClient) error {
			return errors.Join(c.call([]byte(opHold)), c.WriteWindowUpdate(c.lastID, 0))
		}},
		{name: "streams over the limit", steps: 100_000, reads: true, reason: overhead, step: openUnary},
		{name: "empty CONTINUATION", steps: 100_000, reason: "header block too large", begin: openBlock, step: func(c *rawClient) error {
			return c.WriteContinuation(c.lastID, false, nil)
		}},
		{name: "endless headers", steps: 100_000, reason: "PROTOCOL_ERROR", begin: openBlock, step: func(c *rawClient) error {
			return c.WriteContinuation(c.lastID, false, bytes.Repeat([]byte("\x00\x01a\x01b"), 1000))
		}},
		{name: "PING", steps: 100_000, reason: "too_many_pings", step: func(c *rawClient) error { return c.WritePing(false, [8]byte{}) }},
		{name: "PING acknowledgments", steps: 100_000, reason: overhead, step: func(c *rawClient) error { return c.WritePing(true, [8]byte{}) }},
		{name: "SETTINGS", steps: 100_000, reason: overhead, step: func(c *rawClient) error { return c.WriteSettings() }},
		{name: "PRIORITY", steps: 100_000, reason: overhead, step: func(c *rawClient) error { return c.WritePriority(1, http2.PriorityParam{}) }},
		{name: "WINDOW_UPDATE", steps: 100_000, reason: overhead, step: func(c *rawClient) error { return c.WriteWindowUpdate(0, 1) }},
		{name: "unknown frames", steps: 100_000, reason: overhead, step: func(c *rawClient) error { return c.WriteRawFrame(0xf0, 0, 0, nil) }},
		{name: "empty DATA", steps: 100_000, reason: overhead, begin: openUnary, step: func(c *rawClient) error { return c.WriteData(1, false, nil) }},
		{name: "unfinished messages without flow control", steps: maxStreams / 2, reads: true, reason: backlogFull, step: func(c *rawClient) error {
			err := errors.Join(c.open(unaryMethod), c.WriteData(c.lastID, false, binary.BigEndian.AppendUint32([]byte{0}, maxMessage)))
			for range maxMessage / 2 / len(frame) {
				err = errors.Join(err, c.WriteData(c.lastID, false, frame))
			}
			return err
		}},
		{name: "gzip bombs", steps: 20, reads: true, step: func(c *rawClient) error {
			return errors.Join(c.open(unaryMethod, "grpc-encoding", "gzip"), c.WriteData(c.lastID, true, bomb))
		}},
		{name: "no window for responses", steps: maxStreams, reads: true, settings: noWindow, step: func(c *rawClient) error {
			return c.call(produce(1 << 20))
		}},
		{name: "unread responses", steps: maxStreams, settings: hugeWindow, step: func(c *rawClient) error {
			return errors.Join(c.WriteWindowUpdate(0, 1<<20), c.call(produce(1<<20)))
		}},
	}
}

// TestFloods checks that a hostile client gets a bounded share of memory and handlers, and that
// another client is served throughout.
func TestFloods(t *testing.T) {
	const memoryLimit = poolSize + 3*maxMessage
	for _, f := range floods() {
		t.Run(f.name, func(t *testing.T) {
			server := startTCP(t)
			bystander := newClient(t, server.dial)
			checkEcho(t, bystander)
			before := liveMemory()
			check := func() {
				checkEcho(t, bystander)
				if n := server.running.Load(); n > maxStreams {
					t.Fatalf("%d handlers are running, want at most %d", n, maxStreams)
				}
				wait.Eventually(t, func() error { // garbage that is created during a collection still counts as live
					if growth := liveMemory() - before; growth > memoryLimit {
						return fmt.Errorf("memory grew by %d bytes, want at most %d", growth, memoryLimit)
					}
					return nil
				})
			}

			c := newRawClient(t, server.dial, f.settings...)
			must(t, c.conn.SetDeadline(time.Now().Add(wait.Limit)))
			if f.reads {
				go func() { _, _ = io.Copy(io.Discard, c.conn) }()
			}
			if f.begin != nil {
				must(t, f.begin(c))
			}
			for i := 1; i <= f.steps && f.step(c) == nil; i++ {
				if i&(i-1) == 0 && i >= 16 {
					check()
				}
			}
			if f.reason == "" { // the server has read everything once it sees this message
				must(t, errors.Join(c.WriteRSTStream(1, http2.ErrCodeCancel), c.open(streamMethod), c.WriteData(c.lastID, false, framed(nil))))
				wait.Receive(t, "the final message", server.streams)
			} else if reason := wait.Receive(t, "the disconnection", server.closed); reason != f.reason {
				t.Errorf("the client was disconnected for %q, want %q", reason, f.reason)
			}
			check()
		})
	}
}

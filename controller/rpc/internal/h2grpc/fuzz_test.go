package h2grpc_test

import (
	"io"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
)

// sendStep sends the frames that three bytes of fuzz input select. Most steps are valid in some
// state, so that a sequence gets past the first few frames.
func sendStep(c *rawClient, op, a, b byte) error {
	id := max(c.lastID, 2*uint32(a%4)+1) - 2*uint32(a%4) // one of the newest streams
	requests := [][]byte{nil, []byte("a"), []byte(opFail), []byte(opWait), []byte(opHold), produce(100), produce(100 << 10), produce(3 << 20)}
	headers := [][]string{nil, nil, {"grpc-timeout", "1S"}, {"grpc-encoding", "gzip"}, {"content-type", "text/html"}, {"content-length", "6"}, {"a", "b"}, {":path", "/"}}
	message := framed(requests[b%8])
	switch op % 16 {
	case 0, 1, 2:
		return c.call(requests[b%8], headers[a%8]...)
	case 3:
		return c.open(unaryMethod, headers[a%8]...)
	case 4:
		return c.open(streamMethod, headers[a%8]...)
	case 5, 6:
		return c.WriteData(id, b >= 192, message)
	case 7:
		return c.WriteDataPadded(id, b >= 192, message[:int(a)%len(message)], make([]byte, b))
	case 8:
		return c.WriteData(id, a >= 192, []byte{a & 1, 0, 0, a, b})
	case 9:
		return c.WriteRSTStream(id, http2.ErrCode(b))
	case 10:
		return c.WriteWindowUpdate(id*uint32(a>>7), uint32(b)<<(b%16))
	case 11:
		return c.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: uint32(b) << (a % 16)})
	case 12:
		return c.WriteHeaders(http2.HeadersFrameParam{StreamID: id, EndHeaders: true, EndStream: b > 0, BlockFragment: []byte("\x00\x01a\x01b")})
	case 13:
		time.Sleep(time.Duration(b) * 20 * time.Millisecond)
		return nil
	case 14:
		return c.WritePing(b&1 == 0, [8]byte{})
	default:
		return c.WriteRawFrame(http2.FrameType(op>>4), http2.Flags(a), id, message)
	}
}

// FuzzFrames sends a sequence of frames followed by arbitrary bytes. The connection must stay within
// its limits, and release everything when it closes. The synctest bubble detects leaked goroutines.
func FuzzFrames(f *testing.F) {
	for seed := range uint64(200) {
		r, steps := rand.New(rand.NewPCG(seed, 0)), make([]byte, 3*60)
		for i := range steps {
			steps[i] = byte(r.Uint32())
		}
		steps[0] = 4
		f.Add(steps, []byte("\x00\x00\x04\x08\x00\x00\x00\x00\x00\x00\x00\x00\x01"), seed%4 > 0)
	}
	f.Fuzz(func(t *testing.T, steps, tail []byte, reads bool) {
		synctest.Test(t, func(t *testing.T) {
			server := startInMemory(t)
			c := newRawClient(t, server.dial)
			conn := <-server.conns
			if reads {
				go func() { _, _ = io.Copy(io.Discard, c.conn) }()
			}
			for ; len(steps) >= 3 && sendStep(c, steps[0], steps[1], steps[2]) == nil; steps = steps[3:] {
				synctest.Wait()
				calls, in, out := conn.Usage()
				if calls < 0 || calls > maxStreams || in < 0 || in > poolSize || out < 0 || out > poolSize+3*maxMessage {
					t.Fatalf("the connection has %d calls, %d request bytes and %d response bytes", calls, in, out)
				}
			}
			_, _ = c.conn.Write(tail) // fails if the server has closed the connection
			must(t, c.conn.Close())
			server.releaseHeld()
			synctest.Wait()
			if calls, in, out := conn.Usage(); calls != 0 || in != 0 || out != 0 || len(server.closed) != 1 {
				t.Errorf("after %d calls to Closed: %d calls, %d request bytes and %d response bytes", len(server.closed), calls, in, out)
			}
			server.checkNoClaims(t)
		})
	})
}

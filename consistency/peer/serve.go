package peer

import (
	"bufio"
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"
)

// purposeCalls is the handshake purpose of a connection that carries calls. Any other purpose names
// a stream.
const purposeCalls = "calls"

// acceptRetryDelay is the pause after Accept has run out of file descriptors. Returning that error
// would shut down the server, which clients could cause just by opening many connections.
const acceptRetryDelay = 500 * time.Millisecond

type identKey struct{}

// From returns the node that sent the call or forwarded request being served with ctx.
func From(ctx context.Context) (Ident, bool) {
	id, ok := ctx.Value(identKey{}).(Ident)
	return id, ok
}

func (n *Node) acceptLoop(l net.Listener) error {
	for {
		nc, err := l.Accept()
		if err != nil {
			if ne, ok := errors.AsType[net.Error](err); ok && ne.Timeout() {
				continue
			}
			if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
				n.opt.Logger.Warn("failed to accept peer connection; will retry", "error", err)
				select {
				case <-time.After(acceptRetryDelay):
				case <-n.ctx.Done(): // the next Accept fails, because the listener is closed
				}
				continue
			}
			return err
		}
		select {
		case n.handshakeSlots <- struct{}{}:
		default: // Too many handshakes are in progress.
			_ = nc.Close()
			continue
		}
		nc = n.opt.Wrap(nc)
		if !n.track(nc) || !n.spawn(func() { n.serveConn(nc) }) {
			<-n.handshakeSlots
			n.untrack(nc)
			_ = nc.Close()
		}
	}
}

// serveConn authenticates an accepted connection and dispatches it by purpose. If authentication
// fails, it closes the connection without sending a reason.
func (n *Node) serveConn(nc net.Conn) {
	ctx, cancel := context.WithTimeout(n.ctx, handshakeTimeout)
	_ = nc.SetDeadline(time.Now().Add(handshakeTimeout))
	sc, err := serverHandshake(ctx, nc, n.opt.Credentials, n.opt.Self, n.admit)
	cancel()
	<-n.handshakeSlots
	if err != nil {
		n.untrack(nc)
		_ = nc.Close()
		n.logIncompatible(err)
		n.opt.Logger.Debug("rejected peer connection", "remote", nc.RemoteAddr().String(), "error", err)
		return
	}
	_ = nc.SetDeadline(time.Time{})
	switch sc.purpose {
	case purposeCalls:
		n.serveCalls(sc)
	case streamRelay:
		n.relay(sc)
	default:
		n.streams[sc.purpose].deliver(sc)
		return
	}
	n.untrack(nc)
}

// admit returns an error if this node rejects the connection of an authenticated peer.
func (n *Node) admit(h clientHello) *Error {
	supported := h.Purpose == purposeCalls || n.streams[h.Purpose] != nil || (h.Purpose == streamRelay && n.mayRelay != nil)
	if !supported {
		return Errorf(NoHandler, "peer does not support stream %q", h.Purpose)
	}
	return nil
}

// serverConn is an accepted connection that carries calls.
type serverConn struct {
	n      *Node
	ctx    context.Context
	writer *frameWriter

	work    chan func() // unbuffered; passes a request to an idle worker
	workers int         // number of workers; used only by the read loop

	mu       sync.Mutex // guards the following field
	inFlight map[uint64]context.CancelFunc
}

func (n *Node) serveCalls(sc *secureConn) {
	ctx, cancel := context.WithCancel(context.WithValue(n.ctx, identKey{}, sc.remote))
	s := &serverConn{n: n, ctx: ctx, writer: newFrameWriter(sc), work: make(chan func()), inFlight: map[uint64]context.CancelFunc{}}
	var wg sync.WaitGroup
	wg.Go(s.writer.run)
	r := bufio.NewReaderSize(sc, 64<<10)
	traceParent := ""
	for {
		f, err := readFrame(r, n.opt.MaxFrame)
		if err != nil {
			break
		}
		switch f.typ {
		case frameTrace:
			traceParent = string(f.payload)
		case frameRequest:
			s.startRequest(f, traceParent, &wg)
			traceParent = ""
		case frameCancel:
			s.cancel(f.id)
		default: // Ignore unknown frame types, which a newer peer may send.
		}
	}
	cancel()
	close(s.work)
	s.writer.close()
	_ = sc.Close()
	wg.Wait()
}

func (s *serverConn) cancel(id uint64) {
	s.mu.Lock()
	c := s.inFlight[id]
	s.mu.Unlock()
	if c != nil {
		c()
	}
}

// startRequest runs a request's handler in another goroutine. Under overload, it rejects the request
// instead of waiting, because the read loop must keep receiving cancellations.
func (s *serverConn) startRequest(f frame, traceParent string, wg *sync.WaitGroup) {
	timeout, kind, body, err := decodeRequest(f.payload)
	if err != nil {
		s.writer.send(s.ctx, encodeFrame(frameError, f.id, encodeError(Errorf(BadRequest, "malformed request"))))
		return
	}
	h := s.n.handlers[kind]
	if h == nil {
		s.writer.send(s.ctx, encodeFrame(frameError, f.id, encodeError(Errorf(NoHandler, "peer does not support call %q", kind))))
		return
	}
	size := int64(len(f.payload))
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	s.mu.Lock()
	busy := s.n.inFlightBytes.Add(size) > maxInFlightBytes || len(s.inFlight) >= maxInFlightRequests
	if !busy {
		s.inFlight[f.id] = cancel
		s.writer.concurrent.Store(len(s.inFlight) >= minCallsToYield)
	}
	s.mu.Unlock()
	if busy {
		cancel()
		s.n.inFlightBytes.Add(-size)
		s.writer.send(s.ctx, encodeFrame(frameError, f.id, encodeError(ErrBusy)))
		return
	}
	s.dispatch(wg, func() {
		defer cancel()
		out := s.runHandler(ctx, f.id, s.n.withSpan(kind, traceParent, h), body)
		s.n.inFlightBytes.Add(-size)
		s.mu.Lock()
		delete(s.inFlight, f.id)
		s.mu.Unlock()
		s.writer.send(s.ctx, out) //nolint:contextcheck // the response is sent even if the request's context is done
	})
}

// maxWorkers limits the goroutines that a connection retains for reuse. A new goroutine would
// have to grow its stack for each request.
const maxWorkers = 32

// dispatch runs serve on an idle worker, or else in a new goroutine. It never waits for a handler.
func (s *serverConn) dispatch(wg *sync.WaitGroup, serve func()) {
	select {
	case s.work <- serve:
		return
	default:
	}
	if s.workers == maxWorkers {
		wg.Go(serve)
		return
	}
	s.workers++
	wg.Go(func() {
		for next := range s.work {
			next()
		}
	})
	s.work <- serve
}

// runHandler calls h and returns the encoded response or error frame.
func (s *serverConn) runHandler(ctx context.Context, id uint64, h Handler, body []byte) []byte {
	out, err := h(ctx, body)
	if err == nil && frameHeaderBytes+len(out) > s.n.opt.MaxFrame {
		err = Errorf(TooLarge, "response is too large (%d bytes)", len(out))
	}
	if err != nil {
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
			err = wrap(ErrTimeout, err)
		}
		return encodeFrame(frameError, id, encodeError(err))
	}
	return encodeFrame(frameResponse, id, out)
}

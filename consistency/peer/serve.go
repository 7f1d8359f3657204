package peer

import (
	"bufio"
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

// purposeCalls is the handshake purpose of a connection that carries calls. Any other purpose names
// a stream.
const purposeCalls = "calls"

type identKey struct{}

// From returns the node that sent the call or forwarded request being served with ctx.
func From(ctx context.Context) (Ident, bool) {
	id, ok := ctx.Value(identKey{}).(Ident)
	return id, ok
}

func (n *Node) accept(l net.Listener) error {
	for {
		nc, err := l.Accept()
		if err != nil {
			if ne, ok := errors.AsType[net.Error](err); ok && ne.Timeout() {
				continue
			}
			return err
		}
		select {
		case n.handshakes <- struct{}{}:
		default: // Too many handshakes are in progress.
			_ = nc.Close()
			continue
		}
		if !n.track(nc) || !n.start(func() { n.admit(nc) }) {
			<-n.handshakes
			n.untrack(nc)
			_ = nc.Close()
		}
	}
}

// serveConn authenticates an accepted connection and dispatches it by purpose. If authentication
// fails, it closes the connection without sending a reason.
func (n *Node) admit(nc net.Conn) {
	ctx, cancel := context.WithTimeout(n.life, handshakeTimeout)
	_ = nc.SetDeadline(time.Now().Add(handshakeTimeout))
	sc, err := serverHandshake(ctx, nc, n.opt.Credentials, n.opt.Self, n.refuse)
	cancel()
	<-n.handshakes
	if err != nil {
		n.untrack(nc)
		_ = nc.Close()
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

func (n *Node) refuse(purpose string) *Error {
	if purpose != purposeCalls && n.streams[purpose] == nil && (purpose != streamRelay || n.mayRelay == nil) {
		return Errorf(NoHandler, "peer does not support stream %q", purpose)
	}
	return nil
}

// serverConn is an accepted connection that carries calls.
type session struct {
	n   *Node
	ctx context.Context
	out *writer

	mu      sync.Mutex // guards the following field
	serving map[uint64]context.CancelFunc
}

func (n *Node) serveCalls(sc *secureConn) {
	ctx, cancel := context.WithCancel(context.WithValue(n.life, identKey{}, sc.remote))
	s := &session{n: n, ctx: ctx, out: newWriter(sc), serving: map[uint64]context.CancelFunc{}}
	var wg sync.WaitGroup
	wg.Go(s.out.run)
	r := bufio.NewReaderSize(sc, 64<<10)
	parent := ""
	for {
		f, err := readFrame(r, n.opt.MaxFrame)
		if err != nil {
			break
		}
		switch f.typ {
		case frameTrace:
			parent = string(f.payload)
		case frameRequest:
			s.request(f, parent, &wg)
			parent = ""
		case frameCancel:
			s.cancel(f.id)
		default: // Ignore unknown frame types, which a newer peer may send.
		}
	}
	cancel()
	s.out.close()
	_ = sc.Close()
	wg.Wait()
}

func (s *session) cancel(id uint64) {
	s.mu.Lock()
	c := s.serving[id]
	s.mu.Unlock()
	if c != nil {
		c()
	}
}

// startRequest runs a request's handler in a new goroutine. Under overload, it rejects the request
// instead of waiting, because the read loop must keep receiving cancellations.
func (s *session) request(f frame, parent string, wg *sync.WaitGroup) {
	timeout, kind, body, err := decodeRequest(f.payload)
	if err != nil {
		s.out.send(s.ctx, encodeFrame(frameError, f.id, encodeError(Errorf(BadRequest, "malformed request"))))
		return
	}
	h := s.n.handlers[kind]
	if h == nil {
		s.out.send(s.ctx, encodeFrame(frameError, f.id, encodeError(Errorf(NoHandler, "peer does not support call %q", kind))))
		return
	}
	size := int64(len(f.payload))
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	s.mu.Lock()
	busy := s.n.served.Add(size) > maxServedBytes || len(s.serving) >= maxServing
	if !busy {
		s.serving[f.id] = cancel
	}
	s.mu.Unlock()
	if busy {
		cancel()
		s.n.served.Add(-size)
		s.out.send(s.ctx, encodeFrame(frameError, f.id, encodeError(ErrBusy)))
		return
	}
	wg.Go(func() {
		defer cancel()
		out := s.answer(ctx, f.id, s.n.traced(kind, parent, h), body)
		s.n.served.Add(-size)
		s.mu.Lock()
		delete(s.serving, f.id)
		s.mu.Unlock()
		s.out.send(s.ctx, out) //nolint:contextcheck // the response is sent even if the request's context is done
	})
}

// runHandler calls h and returns the encoded response or error frame.
func (s *session) answer(ctx context.Context, id uint64, h Handler, body []byte) []byte {
	out, err := h(ctx, body)
	if err == nil && frameHeader+len(out) > s.n.opt.MaxFrame {
		err = Errorf(TooLarge, "response is too large (%d bytes)", len(out))
	}
	if err != nil {
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
			err = wrap(ErrTimeout, err)
		}
		return encodeFrame(frameError, id, encodeError(err))
	}
	return encodeFrame(frameAnswer, id, out)
}

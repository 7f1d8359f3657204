package peer

import (
	"bufio"
	"cmp"
	"context"
	"sync"
	"time"
)

type callResult struct {
	body []byte
	err  error
}

// clientConn is a dialed connection that multiplexes concurrent calls.
type clientConn struct {
	conn          *secureConn
	writer        *frameWriter
	maxFrameBytes int

	forwardSlots chan struct{} // a semaphore for maxForwardCalls

	mu             sync.Mutex // guards the following fields
	lastID         uint64
	pending        map[uint64]chan callResult
	lastResponseID uint64 // highest request ID that has received a response
	err            error  // why the connection is unusable; nil while it is open
}

func newClientConn(sc *secureConn, limit int) *clientConn {
	return &clientConn{
		conn: sc, writer: newFrameWriter(sc), maxFrameBytes: limit, pending: map[uint64]chan callResult{},
		forwardSlots: make(chan struct{}, maxForwardCalls),
	}
}

// run dispatches responses to their callers until the connection closes.
func (c *clientConn) run() {
	var wg sync.WaitGroup
	wg.Go(c.writer.run)
	r := bufio.NewReaderSize(c.conn, 64<<10)
	for {
		f, err := readFrame(r, c.maxFrameBytes)
		if err != nil {
			c.close(wrap(ErrInterrupted, err))
			break
		}
		c.mu.Lock()
		c.lastResponseID = max(c.lastResponseID, f.id)
		ch := c.pending[f.id]
		delete(c.pending, f.id)
		c.mu.Unlock()
		if ch == nil { // The caller is no longer waiting.
			continue
		}
		if f.typ == frameResponse {
			ch <- callResult{body: f.payload}
		} else {
			ch <- callResult{err: decodeError(f.payload)}
		}
	}
	wg.Wait()
}

// close closes the connection and fails all pending calls with err.
func (c *clientConn) close(err error) {
	c.mu.Lock()
	if c.err == nil {
		c.err = err
	}
	pending := c.pending
	c.pending = map[uint64]chan callResult{}
	c.mu.Unlock()
	c.writer.close()
	_ = c.conn.Close()
	for _, ch := range pending {
		ch <- callResult{err: err}
	}
}

func (c *clientConn) isDead() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err != nil
}

// checkHangup rejects new calls if the peer has closed the connection, which the read loop may not
// have noticed yet. It leaves closing to the read loop, which may still have responses to deliver.
func (c *clientConn) checkHangup() {
	if isPeerClosed(c.conn.NetConn()) {
		c.mu.Lock()
		c.err = cmp.Or(c.err, error(ErrInterrupted))
		c.mu.Unlock()
	}
}

// call sends a request and waits for the response. sent is false only if the request certainly did
// not leave this node.
func (c *clientConn) call(ctx context.Context, kind, traceParent string, body []byte) (out []byte, sent bool, err error) {
	ch := make(chan callResult, 1)
	began := time.Now()
	if kind != callHTTP { // A forwarded request is safe to repeat, so it saves the system call.
		c.checkHangup()
	}
	c.mu.Lock()
	if c.err != nil {
		c.mu.Unlock()
		return nil, false, wrap(ErrUnreachable, c.err)
	}
	c.lastID++
	id := c.lastID
	c.pending[id] = ch
	c.writer.concurrent.Store(len(c.pending) >= minCallsToYield)
	c.mu.Unlock()

	deadline, _ := ctx.Deadline() // Every caller sets a deadline.
	frames := encodeRequest(id, time.Until(deadline), kind, body)
	if traceParent != "" {
		frames = append(encodeFrame(frameTrace, id, []byte(traceParent)), frames...)
	}
	if !c.writer.send(ctx, frames) {
		c.forget(id)
		if ctx.Err() != nil {
			return nil, false, &Error{Code: Unreachable, Msg: "connection to peer is congested", Err: ctx.Err()}
		}
		return nil, false, ErrUnreachable
	}
	select {
	case a := <-ch:
		return a.body, true, a.err
	case <-ctx.Done():
	}
	c.forget(id)
	c.abandon(id, began)
	return nil, true, wrap(ErrTimeout, ctx.Err())
}

func (c *clientConn) forget(id uint64) {
	c.mu.Lock()
	delete(c.pending, id)
	c.mu.Unlock()
}

// abandon cancels request id on the peer. If the request is at least a second old and neither it
// nor a later request has received a response, it may be stuck in transit. In that case, abandon
// closes the connection instead, so that TCP cannot deliver the stale request after a partition
// heals.
func (c *clientConn) abandon(id uint64, began time.Time) {
	c.mu.Lock()
	lost := c.lastResponseID < id && time.Since(began) >= time.Second
	c.mu.Unlock()
	if lost {
		c.close(ErrInterrupted)
		return
	}
	select {
	case c.writer.queue <- encodeFrame(frameCancel, id, nil):
	default: // The queue is full; the peer cancels the call at its deadline.
	}
}

package push

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"
	"time"
)

// A connection is reliable, so a late push is usually still on its way, and sending it again would
// only delay it. A push therefore times out only if its client has stopped making progress, or has
// acknowledged a later message instead.
const (
	// slowestLink is the lowest expected throughput, in bytes per second. A timeout is extended by the
	// time that the unacknowledged bytes need at this rate, up to maxTransferTime.
	slowestLink     = 4 << 10
	maxTransferTime = time.Minute
	// The first steadyRetries keep the fixed interval of Nacos. It then doubles, up to maxRetryDelay.
	steadyRetries = 3
	maxRetryDelay = 2 * time.Minute
	// lateAckWindow is how long after a timeout an acknowledgment still counts.
	lateAckWindow = maxRetryDelay + time.Minute
)

// ErrClosed is the result of a request whose connection has closed.
var ErrClosed = errors.New("the connection is closed")

var (
	errNoAck          = errors.New("the client did not acknowledge in time")
	errRejected       = errors.New("the client rejected the message")
	errTooManyPending = errors.New("too many unacknowledged messages")
)

// Link is the flow control of a connection whose client acknowledges messages. Each subscription has
// at most one push that awaits its acknowledgment, and then gets the newest state.
type Link struct {
	out     outbox
	timeout time.Duration
	prepare func(*Content) (size int, write func() error)

	// out.mu guards the following fields and every delivery.
	pending []*delivery       // in the order of sending
	latest  map[any]*delivery // by Message.Key, the last push of each subscription, until it is acknowledged
	lastAck time.Time
}

// delivery is a message that was sent and is not acknowledged. It does not retain the payload.
type delivery struct {
	receipt

	seq     int64
	size    atomic.Int64
	timeout time.Duration
	done    func(error) // set only for a request

	sent     time.Time
	skipped  time.Time // when the client first acknowledged a later message
	failed   time.Time // when it timed out or was rejected
	rejected bool

	behind   time.Time // when the subscription got its first push after its last acknowledgment
	failures int       // failed pushes of the subscription since that time
	retried  bool      // the retry has been requested
	next     *Content  // the newest state, which waits for this push
}

// Connect is like Attach, for a client that acknowledges each message within timeout. prepare replaces
// c.Send: it encodes a message, and returns its size and a function that writes it.
func (h *Hub) Connect(id string, c Conn, timeout time.Duration, prepare func(*Content) (size int, write func() error)) *Link {
	l := &Link{out: outbox{hub: h, id: id, conn: c}, timeout: timeout, prepare: prepare}
	l.out.link = l
	h.attach(&l.out)
	return l
}

// Close detaches and closes the connection, and fails its requests.
func (l *Link) Close() {
	l.out.hub.detach(&l.out)
	l.out.mu.Lock()
	pending := l.pending
	l.pending, l.latest = nil, nil
	l.out.mu.Unlock()
	for _, d := range pending {
		if d.done != nil && d.failed.IsZero() {
			d.done(ErrClosed)
		}
	}
}

// Request sends c ahead of the queued pushes, and blocks while the connection is not writable. done
// receives the result and must not block. After a timeout, it is called again with nil if the
// acknowledgment still arrives.
func (l *Link) Request(c *Content, timeout time.Duration, done func(error)) {
	d := &delivery{seq: c.Seq, timeout: timeout, done: done, sent: time.Now()}
	var err error
	l.out.mu.Lock()
	switch {
	case l.out.closed:
		err = ErrClosed
	case len(l.pending) >= maxQueuedMessages:
		err = errTooManyPending
	default:
		l.pending = append(l.pending, d)
	}
	l.out.mu.Unlock()
	if err != nil {
		done(err)
		return
	}
	l.write(d, c)
}

// holdBack reports whether m must wait for the acknowledgment of its subscription's previous push. If so, it
// stores m's content as the next push. out.mu must be held.
func (l *Link) holdBack(m Message) bool {
	d := l.latest[m.Key]
	if d == nil || !d.failed.IsZero() {
		return false
	}
	d.next = m.Content
	return true
}

// track registers m before it is written. out.mu must be held.
func (l *Link) track(m Message) *delivery {
	now := time.Now()
	d := &delivery{receipt: m.receipt(), seq: m.Seq, timeout: l.timeout, sent: now, behind: now}
	l.pending = append(l.pending, d)
	previous := l.latest[m.Key]
	if previous != nil {
		d.behind, d.failures = previous.behind, previous.failures
	}
	// A retry that carries no new change is a retransmission, which is not counted.
	if previous == nil || !previous.retried || m.Change != nil {
		l.out.hub.o.Stats.Sent(m.Empty)
	}
	if _, ok := m.Key.(topicKey); ok {
		if l.latest == nil {
			l.latest = map[any]*delivery{}
		}
		l.latest[m.Key] = d
	}
	return d
}

func (l *Link) write(d *delivery, c *Content) {
	size, write := l.prepare(c)
	d.size.Store(int64(size))
	switch err := write(); {
	case err != nil:
		l.complete(d.seq, ErrClosed)
	case d.done == nil: // a push, not a request
		l.out.hub.o.Stats.Wrote(size)
	}
}

// Ack records the client's response to the message with the given sequence number. It does not block.
func (l *Link) Ack(seq int64, accepted bool) {
	if accepted {
		l.complete(seq, nil)
	} else {
		l.complete(seq, errRejected)
	}
}

// complete records the outcome of the message with sequence number seq. err is nil for an acknowledgment.
func (l *Link) complete(seq int64, err error) {
	now := time.Now()
	l.out.mu.Lock()
	i := slices.IndexFunc(l.pending, func(d *delivery) bool { return d.seq == seq && !d.rejected })
	if i < 0 {
		l.out.mu.Unlock()
		return
	}
	d := l.pending[i]
	isNews := err == nil || d.failed.IsZero() // a second failure of the same message is not reported
	l.lastAck = now
	for _, earlier := range l.pending[:i] {
		earlier.skipped = cmp.Or(earlier.skipped, now)
	}
	d.rejected = errors.Is(err, errRejected)
	// A subscription's latest push stays pending after a rejection, so that Expire retries it.
	if !d.rejected || l.latest[d.key] != d {
		l.remove(i)
	} else if isNews {
		l.fail(d, now)
	}
	l.out.mu.Unlock()
	if isNews {
		l.report(d, err, now)
	}
}

// report calls a request's callback, or updates the statistics for a push.
func (l *Link) report(d *delivery, err error, now time.Time) {
	switch stats := l.out.hub.o.Stats; {
	case d.done != nil:
		d.done(err)
	case err == nil:
		stats.Acked(now.Sub(d.sent))
		d.record(l.out.id)
	case !errors.Is(err, ErrClosed):
		stats.Failed()
	}
}

// Expire fails the messages that have timed out, and starts the retries that are due. Call it
// regularly.
func (l *Link) Expire(now time.Time) {
	var failed []*delivery
	var retries []Topic
	var ahead int64 // bytes that the client may still have to receive, up to the end of the current message
	l.out.mu.Lock()
	for _, d := range l.pending {
		if d.skipped.IsZero() && !d.rejected {
			ahead += d.size.Load()
		}
		if deadline := l.deadline(d, ahead); d.failed.IsZero() && !now.Before(deadline) {
			l.fail(d, deadline)
			failed = append(failed, d)
		} else if k, ok := d.key.(topicKey); ok && l.isRetryDue(d, now) {
			d.retried = true
			retries = append(retries, k.topic)
		}
	}
	l.prune(now)
	l.out.mu.Unlock()
	for _, d := range failed {
		l.report(d, errNoAck, now)
	}
	for _, t := range retries { // the subscriber may have lost its subscription or permission meanwhile
		l.out.hub.schedulePush(t, l.out.id, 0)
	}
}

// lag returns the longest time for which a subscription has been waiting for an acknowledgment.
func (l *Link) lag(now time.Time) (longest time.Duration) {
	l.out.mu.Lock()
	defer l.out.mu.Unlock()
	for _, d := range l.latest {
		if !d.retried { // otherwise it is about to be replaced, or the subscription has ended
			longest = max(longest, now.Sub(d.behind))
		}
	}
	return longest
}

// The caller of each of the following methods must hold out.mu.

// deadline returns when d times out. size is the number of bytes that the client has to receive up to the end
// of d. If the client has acknowledged a later message, the timeout counts from that moment. Otherwise it
// counts from the sending of d or from the client's last response, whichever is later, and is extended by the
// transfer time.
func (l *Link) deadline(d *delivery, size int64) time.Time {
	if !d.skipped.IsZero() {
		return d.skipped.Add(d.timeout)
	}
	transfer := min(time.Duration(size/slowestLink)*time.Second, maxTransferTime)
	return d.sent.Add(max(0, l.lastAck.Sub(d.sent)) + transfer + d.timeout)
}

// isRetryDue reports whether d is the failed latest push of its subscription, and must be retried now. After
// steadyRetries failures, the interval between attempts doubles with each failure.
func (l *Link) isRetryDue(d *delivery, now time.Time) bool {
	const maxDoublings = 20
	if d.failed.IsZero() || d.retried || l.latest[d.key] != d {
		return false
	}
	waited := d.timeout // the part of the interval that passed before d failed
	if d.rejected {
		waited = 0
	}
	doublings := min(max(d.failures-steadyRetries, 0), maxDoublings)
	interval := (waited + l.out.hub.o.Retry) << doublings
	return now.Sub(d.failed) >= min(interval-waited, maxRetryDelay)
}

func (l *Link) fail(d *delivery, at time.Time) {
	d.failed = at
	d.failures++
	l.sendNext(d)
}

// sendNext queues the content that was held back for d, if any.
func (l *Link) sendNext(d *delivery) {
	if d.next != nil && !l.out.closed && l.out.add(Message{d.key, d.next}) {
		go l.out.drain()
	}
	d.next = nil
}

func (l *Link) remove(i int) {
	d := l.pending[i]
	// Shift the earlier elements instead of the later ones, because i is usually 0.
	copy(l.pending[1:], l.pending[:i])
	l.pending[0] = nil
	l.pending = l.pending[1:]
	if l.latest[d.key] == d {
		delete(l.latest, d.key)
	}
	l.releaseIfIdle()
	l.sendNext(d)
}

// prune removes the messages that failed more than lateAckWindow ago. A failed message that is not the latest
// push of a subscription is removed sooner if it was rejected, or if many messages are pending.
func (l *Link) prune(now time.Time) {
	crowded := len(l.pending) > maxQueuedMessages/2
	l.pending = slices.DeleteFunc(l.pending, func(d *delivery) bool {
		if d.failed.IsZero() {
			return false
		}
		expired := now.Sub(d.failed) > lateAckWindow
		if l.latest[d.key] != d {
			return expired || crowded || d.rejected
		}
		if expired {
			delete(l.latest, d.key)
		}
		return expired
	})
	l.releaseIfIdle()
}

func (l *Link) releaseIfIdle() {
	if len(l.pending) == 0 {
		l.pending, l.latest = nil, nil
	}
}

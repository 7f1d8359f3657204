// Package park holds long-poll HTTP connections outside net/http. A parked connection costs a few
// hundred bytes, instead of about 20 KB for a goroutine and its buffers.
//
// A handler parks its connection with [Lot.Reserve] and [Spot.Wait], and returns. When the request
// is woken or times out, the Lot writes the response. It then returns the connection, with any
// bytes already read, to the http.Server through a listener.
//
// With [Lot.KeepAlive], the Lot also holds connections between ordinary requests, and answers short requests on
// the goroutine that notices them. On a mostly idle server, waking other threads costs more than such a request.
package park

import (
	"errors"
	"net"
	"net/http"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
)

// Errors returned by Reserve. The caller must then respond to the request itself.
var (
	// ErrUnable is returned for a connection that cannot be hijacked for parking, such as TLS and
	// HTTP/2, or whose server has no [Lot.Listener].
	ErrUnable = errors.New("the connection cannot be parked")
	// ErrFull is returned when Options.Max connections are parked.
	ErrFull = errors.New("too many parked connections")
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("the parking lot is closed")
)

// Options configures a Lot.
type Options struct {
	// Max limits the number of parked connections. The default is 100,000.
	Max int
	// Idle is how long the Lot keeps a connection open after a response of its own, like
	// http.Server.IdleTimeout. The default is two minutes.
	Idle time.Duration
	// Closed is called for each connection that the Lot closes. It is not called for connections
	// that return to the http.Server.
	Closed func(net.Conn)
}

// Lot is a set of parked connections, which wait for their response outside net/http. Until Close,
// it runs a pool of response writers and a poller.
type Lot struct {
	o      Options
	poller *poller
	done   chan struct{} // closed by Close

	mu             sync.Mutex // guards the following fields
	listeners      map[*http.Server]*listener
	cond           *sync.Cond // signaled when readySpots grows or parkedCount falls, and on Close
	first          *Spot      // head of the linked list of all spots, parked or idle
	parkedCount    int        // number of parked spots
	readySpots     []*Spot    // spots whose response can be written
	closed         bool
	spotsSinceFree int         // spots reserved since memory was last freed, minus the responses
	freeTimer      *time.Timer // the pending freeMemory call, or nil

	writers  sync.WaitGroup
	unparked atomic.Int64 // number of requests that wait in their handler
}

// Parking turns a connection's net/http buffers into garbage, but no collection runs while all
// requests wait and nothing allocates. The Lot therefore returns memory to the OS freeMemoryDelay
// after the number of parked connections has grown by freeMemoryThreshold. This takes milliseconds.
// Clients that only renew their polls do not trigger it.
const (
	freeMemoryThreshold = 1000
	freeMemoryDelay     = 3 * time.Second
)

// writeTimeout is how long a client has to receive a large response.
const writeTimeout = 5 * time.Second

// New returns a Lot and starts its writers.
func New(o Options) (*Lot, error) {
	if o.Max == 0 {
		o.Max = 100_000
	}
	if o.Idle == 0 {
		o.Idle = 2 * time.Minute
	}
	l := &Lot{o: o, done: make(chan struct{}), listeners: map[*http.Server]*listener{}}
	l.cond = sync.NewCond(&l.mu)
	if o.Closed == nil {
		l.o.Closed = func(net.Conn) {}
	}
	var err error
	if l.poller, err = newPoller(); err != nil {
		return nil, err
	}
	for range max(4, 2*runtime.GOMAXPROCS(0)) {
		l.writers.Go(l.runWriter)
	}
	return l, nil
}

// Listener returns the listener through which srv gets its connections back. The caller must pass
// it to srv.Serve. A server's connections can be parked only after this call.
func (l *Lot) Listener(srv *http.Server) net.Listener {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := l.listeners[srv]
	if b == nil {
		b = newListener()
		l.listeners[srv] = b
	}
	return b
}

// Parked returns the number of connections that are waiting for a response.
func (l *Lot) Parked() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.parkedCount
}

// CountUnparked counts a request that waits in its handler because its connection cannot be parked,
// as with TLS. The caller must call done when the wait ends.
func (l *Lot) CountUnparked() (done func()) {
	l.unparked.Add(1)
	return func() { l.unparked.Add(-1) }
}

// Waiting returns the number of requests that are waiting for a response, whether parked or not.
func (l *Lot) Waiting() int { return l.Parked() + int(l.unparked.Load()) }

// Closing returns a channel that is closed when the Lot closes. Requests that wait without being
// parked should respond then.
func (l *Lot) Closing() <-chan struct{} { return l.done }

// Release responds to all parked requests and closes their connections, so that the clients
// reconnect. The Lot stays open.
func (l *Lot) Release() {
	for _, s := range l.spots() {
		if !s.guestless {
			s.shutdown()
		}
	}
}

func (l *Lot) spots() (all []*Spot) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for s := l.first; s != nil; s = s.next {
		all = append(all, s)
	}
	return all
}

func (l *Lot) isClosed() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

// Close responds to all parked requests, closes their connections and stops the Lot's goroutines.
// Call it before shutting down the http.Server, which takes over the connections that are new.
func (l *Lot) Close() error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return nil
	}
	l.closed = true
	if l.freeTimer != nil {
		l.freeTimer.Stop()
	}
	l.mu.Unlock()
	close(l.done)
	for _, s := range l.spots() {
		s.shutdown()
	}
	l.mu.Lock()
	l.cond.Broadcast()
	l.mu.Unlock()
	l.writers.Wait()
	return l.poller.close()
}

// addSpot links s into the Lot and counts a long poll as parked. srv owns the connection.
func (l *Lot) addSpot(s *Spot, srv *http.Server) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.listener = l.listeners[srv]
	switch {
	case l.closed:
		return ErrClosed
	case s.listener == nil:
		return ErrUnable
	case !s.guestless && l.parkedCount >= l.o.Max:
		return ErrFull
	}
	s.next = l.first
	if l.first != nil {
		l.first.prev = s
	}
	l.first = s
	if s.guestless {
		return nil
	}
	l.parkedCount++
	l.spotsSinceFree++
	if l.spotsSinceFree >= freeMemoryThreshold && l.freeTimer == nil {
		l.freeTimer = time.AfterFunc(freeMemoryDelay, l.freeMemory)
	}
	return nil
}

// freeMemory returns the memory freed by parking to the OS.
func (l *Lot) freeMemory() {
	l.mu.Lock()
	l.spotsSinceFree, l.freeTimer = 0, nil
	closed := l.closed
	l.mu.Unlock()
	if !closed {
		debug.FreeOSMemory()
	}
}

// removeSpot unlinks s from the Lot.
func (l *Lot) removeSpot(s *Spot) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.prev != nil {
		s.prev.next = s.next
	} else if l.first == s {
		l.first = s.next
	}
	if s.next != nil {
		s.next.prev = s.prev
	}
	s.next, s.prev = nil, nil
}

// decrementParked stops counting a spot that will get no response.
func (l *Lot) decrementParked() {
	l.mu.Lock()
	l.parkedCount--
	l.cond.Broadcast()
	l.mu.Unlock()
}

// enqueue stops counting s as parked and queues it for the writers.
func (l *Lot) enqueue(s *Spot) {
	l.mu.Lock()
	l.parkedCount--
	l.spotsSinceFree = max(l.spotsSinceFree-1, 0)
	l.readySpots = append(l.readySpots, s)
	l.cond.Signal()
	l.mu.Unlock()
}

// writeBatchSize is how many spots a writer dequeues at a time.
const writeBatchSize = 32

// runWriter writes responses until the Lot is closed and empty. It postpones per-connection cleanup
// until no response is pending, which lowers latency when thousands of requests wake together.
func (l *Lot) runWriter() {
	var batch []*Spot
	var written []*Spot
	var buf []byte
	for {
		batch = l.dequeue(batch[:0], len(written) == 0)
		for _, s := range batch {
			buf = s.writeResponse(buf[:0])
		}
		written = append(written, batch...)
		if cap(buf) > 64<<10 {
			buf = nil
		}
		if len(batch) > 0 {
			continue
		}
		if len(written) == 0 {
			return
		}
		for _, s := range written {
			s.afterResponse()
		}
		written = nil // release the memory after a burst
	}
}

// dequeue appends up to writeBatchSize ready spots to batch. If wait is true, it blocks until a
// spot is ready or the Lot is closed and empty.
func (l *Lot) dequeue(batch []*Spot, wait bool) []*Spot {
	clear(batch[:cap(batch)])
	l.mu.Lock()
	defer l.mu.Unlock()
	for wait && len(l.readySpots) == 0 && (!l.closed || l.parkedCount > 0) {
		l.cond.Wait()
	}
	n := min(writeBatchSize, len(l.readySpots))
	batch = append(batch, l.readySpots[:n]...)
	clear(l.readySpots[:n])
	l.readySpots = l.readySpots[n:]
	if len(l.readySpots) == 0 {
		l.readySpots = nil // release the memory after a burst
	}
	if len(l.readySpots) > 0 || l.closed {
		l.cond.Signal()
	}
	return batch
}

// canPark reports whether r uses plaintext HTTP/1.0 or HTTP/1.1, the only protocols that can be parked.
// By default, nginx uses HTTP/1.0.
func canPark(r *http.Request) bool {
	return r.TLS == nil && r.ProtoMajor == 1 && r.ProtoMinor <= 1
}

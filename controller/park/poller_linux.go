package park

import (
	"errors"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"github.com/pharos-registry/pharos/middleware/conn"
)

// poller uses its own epoll set to detect parked clients that disconnect, and idle connections that
// receive a new request. One reading goroutine per connection would use ten times the memory.
//
// Its main goroutine serves the requests that arrive one at a time, which wakes no other thread. Meanwhile, a
// standby goroutine watches the set. It runs only if another event occurs while a handler waits or a core is
// free, and starts a goroutine for each request.
type poller struct {
	events  *epollSet
	standby *epollSet // contains only events, and reports it only while the main goroutine is serving

	mu      sync.Mutex // guards the following fields
	spots   map[int32]*Spot
	gen     int32 // the latest generation number; see pollState
	started bool  // the goroutines have been started, which happens on the first connection
	closed  bool
}

const (
	// maxConsecutive is the number of requests that the main goroutine serves without a pause. If more are
	// waiting, the server is busy, and they are spread over all cores.
	maxConsecutive = 8
	eventBatch     = 256
)

// epollSet is an epoll descriptor that Go's network poller watches.
type epollSet struct {
	fd   int
	file *os.File
	raw  syscall.RawConn
}

// pollState is the poller's state in a Spot. It is guarded by poller.mu.
type pollState struct {
	fd  int32
	gen int32 // generation number that distinguishes reuses of fd; 0 if never watched
}

const (
	parkedEvents = syscall.EPOLLRDHUP | syscall.EPOLLONESHOT
	idleEvents   = syscall.EPOLLIN | syscall.EPOLLRDHUP | syscall.EPOLLONESHOT
)

const canWatch = true

var errUnwatched = errors.New("the connection has no file descriptor")

func newEpollSet() (*epollSet, error) {
	fd, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	if err := syscall.SetNonblock(fd, true); err != nil {
		return nil, errors.Join(os.NewSyscallError("fcntl", err), syscall.Close(fd))
	}
	f := os.NewFile(uintptr(fd), "epoll")
	raw, err := f.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &epollSet{fd: fd, file: f, raw: raw}, nil
}

func newPoller() (*poller, error) {
	events, err := newEpollSet()
	if err != nil {
		return nil, err
	}
	standby, err := newEpollSet()
	if err != nil {
		return nil, errors.Join(err, events.file.Close())
	}
	p := &poller{events: events, standby: standby, spots: map[int32]*Spot{}}
	if err := syscall.EpollCtl(standby.fd, syscall.EPOLL_CTL_ADD, events.fd, &syscall.EpollEvent{}); err != nil {
		return nil, errors.Join(os.NewSyscallError("epoll_ctl", err), p.close())
	}
	return p, nil
}

// run is the main goroutine. It exits when the poller is closed.
func (p *poller) run() {
	events := make([]syscall.EpollEvent, eventBatch)
	served := 0
	takeOne := func(uintptr) bool {
		if served < maxConsecutive && len(p.take(events[:1])) == 1 { // the standby can still take the others
			return true
		}
		if served > 0 {
			p.enableStandby(false)
		}
		if served == maxConsecutive {
			p.dispatchAll(events)
		}
		served = 0
		return false // wait in Go's poller
	}
	for p.events.raw.Read(takeOne) == nil {
		s := p.handleEvent(&events[0])
		if s == nil {
			continue
		}
		if served == 0 {
			p.enableStandby(true)
		}
		served++
		s.serve()
	}
}

// runStandby exits when the poller is closed.
func (p *poller) runStandby() {
	events := make([]syscall.EpollEvent, eventBatch)
	_ = p.standby.raw.Read(func(uintptr) bool {
		p.dispatchAll(events)
		return false
	})
}

func (p *poller) enableStandby(on bool) {
	var e syscall.EpollEvent
	if on {
		e.Events = syscall.EPOLLIN
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		_ = syscall.EpollCtl(p.standby.fd, syscall.EPOLL_CTL_MOD, p.events.fd, &e) // changing an entry allocates nothing
	}
}

// take fills buffer with pending events. The caller must be reading one of the sets, which keeps p.events open.
func (p *poller) take(buffer []syscall.EpollEvent) []syscall.EpollEvent {
	// The call does not wait, so it need not wake the runtime's monitor thread as EpollWait does.
	n, _, errno := syscall.RawSyscall6(syscall.SYS_EPOLL_PWAIT, uintptr(p.events.fd), uintptr(unsafe.Pointer(&buffer[0])), uintptr(len(buffer)), 0, 0, 0) //nolint:gosec // the kernel accesses only buffer
	if errno != 0 {
		return nil
	}
	return buffer[:n]
}

// dispatchAll handles the pending events, and serves each request on a new goroutine.
func (p *poller) dispatchAll(buffer []syscall.EpollEvent) {
	for {
		events := p.take(buffer)
		for i := range events {
			if s := p.handleEvent(&events[i]); s != nil {
				go func() {
					growStack(false)
					s.serve()
				}()
			}
		}
		if len(events) < len(buffer) {
			return
		}
	}
}

// handleEvent passes e to its spot, and returns the spot if the caller must serve it.
func (p *poller) handleEvent(e *syscall.EpollEvent) *Spot {
	p.mu.Lock()
	s := p.spots[e.Fd]
	isCurrent := s != nil && s.gen == e.Pad // Pad holds the generation, which differs for an earlier use of the descriptor
	p.mu.Unlock()
	if isCurrent && s.handleEvent(e.Events&(syscall.EPOLLRDHUP|syscall.EPOLLHUP|syscall.EPOLLERR) != 0) {
		return s
	}
	return nil
}

// receive reads from a socket without waiting.
func receive(fd uintptr, b []byte, peek bool) (int, error) {
	if peek {
		return conn.PeekSocket(fd, b)
	}
	return conn.ReadSocket(fd, b)
}

// watch starts watching s for a client disconnect, and a keep-alive connection also for data. It does
// nothing if the connection has no file descriptor.
func (p *poller) watch(s *Spot) error {
	c, ok := s.conn.(syscall.Conn)
	if !ok {
		return nil // cannot be watched; the timeout will end the wait
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return nil //nolint:nilerr // the timeout will end the wait
	}
	controlErr := raw.Control(func(fd uintptr) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.gen++
		if p.gen == 0 { // after a wraparound; 0 means never watched
			p.gen++
		}
		s.pollState = pollState{int32(fd), p.gen} //nolint:gosec // file descriptors fit in an int32
		p.spots[s.fd] = s
		if !p.started && !p.closed {
			p.started = true
			go p.run()
			go p.runStandby()
		}
		events := uint32(parkedEvents)
		if s.guestless {
			events = idleEvents
		}
		// A socket that was watched before is still in the epoll set; see unwatch.
		if err = p.control(syscall.EPOLL_CTL_MOD, &s.pollState, events); errors.Is(err, syscall.ENOENT) {
			err = p.control(syscall.EPOLL_CTL_ADD, &s.pollState, events)
		}
	})
	return errors.Join(err, controlErr)
}

// rearm makes a watched s report its next disconnect, and with forData also incoming data.
func (p *poller) rearm(s *Spot, forData bool) error {
	events := uint32(parkedEvents)
	if forData {
		events = idleEvents
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.spots[s.fd] != s {
		return errUnwatched
	}
	return p.control(syscall.EPOLL_CTL_MOD, &s.pollState, events)
}

// unwatch ignores further events for s. The socket stays in the epoll set until it is closed, because
// rearming it is cheaper than adding it again.
func (p *poller) unwatch(s *Spot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.spots[s.fd] == s { // if the connection was closed elsewhere, another spot may have its descriptor
		delete(p.spots, s.fd)
	}
}

// control changes the epoll set. The caller must hold p.mu, which keeps the descriptor open.
func (p *poller) control(op int, w *pollState, events uint32) error {
	if p.closed {
		return ErrClosed
	}
	e := syscall.EpollEvent{Events: events, Fd: w.fd, Pad: w.gen}
	return os.NewSyscallError("epoll_ctl", syscall.EpollCtl(p.events.fd, op, int(w.fd), &e))
}

// close does not wait for a request that is being served.
func (p *poller) close() error {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	err := p.standby.file.Close() // waits until the standby no longer uses p.events
	return errors.Join(err, p.events.file.Close())
}

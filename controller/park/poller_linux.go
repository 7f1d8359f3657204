package park

import (
	"errors"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// poller uses its own epoll set to detect parked clients that disconnect, and idle connections that
// receive a new request. One reading goroutine per connection would use ten times the memory.
type poller struct {
	fd      int      // the epoll descriptor
	file    *os.File // fd, registered with Go's network poller
	raw     syscall.RawConn
	onEvent func(s *Spot, hangup bool)
	done    chan struct{}

	mu      sync.Mutex // guards the following fields
	spots   map[int32]*Spot
	gen     int32 // the latest generation number; see pollState
	started bool  // run has been started, which happens on the first connection
	closed  bool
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

func newPoller(event func(*Spot, bool)) (*poller, error) {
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
	return &poller{fd: fd, file: f, raw: raw, onEvent: event, done: make(chan struct{}), spots: map[int32]*Spot{}}, nil
}

// run dispatches events until the poller is closed.
func (p *poller) run() {
	defer close(p.done)
	events := make([]syscall.EpollEvent, 256)
	_ = p.raw.Read(func(fd uintptr) bool { // fails when the poller is closed
		for {
			// The call does not wait, so it need not wake the runtime's monitor thread as EpollWait does.
			n, _, errno := syscall.RawSyscall6(syscall.SYS_EPOLL_PWAIT, fd, uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), 0, 0, 0) //nolint:gosec // the kernel accesses only events
			if errno != 0 {
				return false
			}
			p.dispatch(events[:n])
			if n < uintptr(len(events)) {
				return false // wait in Go's poller
			}
		}
	})
}

func (p *poller) dispatch(events []syscall.EpollEvent) {
	for _, e := range events {
		p.mu.Lock()
		s := p.spots[e.Fd]
		if s != nil && s.gen != e.Pad { // Pad holds the generation; this event is for an earlier use of the descriptor
			s = nil
		}
		p.mu.Unlock()
		if s != nil {
			p.onEvent(s, e.Events&(syscall.EPOLLRDHUP|syscall.EPOLLHUP|syscall.EPOLLERR) != 0)
		}
	}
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

// watchIdle rearms a previously parked s to report incoming data as well as a disconnect.
func (p *poller) watchIdle(s *Spot) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.spots[s.fd] != s {
		return errUnwatched
	}
	return p.control(syscall.EPOLL_CTL_MOD, &s.pollState, idleEvents)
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
	return os.NewSyscallError("epoll_ctl", syscall.EpollCtl(p.fd, op, int(w.fd), &e))
}

func (p *poller) close() error {
	p.mu.Lock()
	p.closed = true
	started := p.started
	p.mu.Unlock()
	err := p.file.Close()
	if started {
		<-p.done
	}
	return err
}

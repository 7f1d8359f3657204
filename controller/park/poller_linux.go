package park

import (
	"errors"
	"os"
	"sync"
	"syscall"
)

// poller uses its own epoll set to detect parked clients that disconnect, and idle connections that
// receive a new request. One reading goroutine per connection would use ten times the memory.
type poller struct {
	file    *os.File // the epoll descriptor, registered with Go's network poller
	raw     syscall.RawConn
	onEvent func(s *Spot, hangup bool)
	done    chan struct{}

	mu      sync.Mutex // guards the following fields
	spots   map[int32]*Spot
	gen     int32
	started bool // run has been started, which happens on the first connection
	closed  bool
}

// pollState is the poller's state in a Spot. It is guarded by poller.mu.
type pollState struct {
	fd  int32
	gen int32 // generation number that distinguishes reuses of fd; 0 if not watched
}

const (
	parkedEvents = syscall.EPOLLRDHUP | syscall.EPOLLONESHOT
	idleEvents   = syscall.EPOLLIN | syscall.EPOLLRDHUP | syscall.EPOLLONESHOT
)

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
	return &poller{file: f, raw: raw, onEvent: event, done: make(chan struct{}), spots: map[int32]*Spot{}}, nil
}

// run dispatches events until the poller is closed.
func (p *poller) run() {
	defer close(p.done)
	events := make([]syscall.EpollEvent, 256)
	for {
		n := 0
		var waitErr error
		err := p.raw.Read(func(fd uintptr) bool {
			n, waitErr = syscall.EpollWait(int(fd), events, 0)
			return n != 0 && !errors.Is(waitErr, syscall.EINTR) // without events, wait in Go's poller
		})
		if err != nil { // the poller was closed
			return
		}
		if waitErr != nil {
			continue
		}
		for _, e := range events[:n] {
			p.mu.Lock()
			s := p.spots[e.Fd]
			if s != nil && s.gen != e.Pad {
				s = nil
			}
			p.mu.Unlock()
			if s != nil {
				p.onEvent(s, e.Events&(syscall.EPOLLRDHUP|syscall.EPOLLHUP|syscall.EPOLLERR) != 0)
			}
		}
	}
}

// watchParked starts watching s for a client disconnect. It does nothing if the connection has no
// file descriptor.
func (p *poller) watchParked(s *Spot) error {
	c, ok := s.conn.(syscall.Conn)
	if !ok {
		return nil // cannot be watched; the timeout will end the wait
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return nil //nolint:nilerr // the timeout will end the wait
	}
	err2 := raw.Control(func(fd uintptr) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.gen++; p.gen == 0 {
			p.gen++
		}
		s.pollState = pollState{int32(fd), p.gen} //nolint:gosec // file descriptors fit in an int32
		p.spots[s.fd] = s
		if !p.started && !p.closed {
			p.started = true
			go p.run()
		}
		err = p.control(syscall.EPOLL_CTL_ADD, &s.pollState, parkedEvents)
	})
	return errors.Join(err, err2)
}

// watchIdle rearms a previously parked s to report incoming data as well as a disconnect.
func (p *poller) watchIdle(s *Spot) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.gen == 0 {
		return errUnwatched
	}
	return p.control(syscall.EPOLL_CTL_MOD, &s.pollState, idleEvents)
}

// unwatch stops watching s. It must be called while the connection is still open.
func (p *poller) unwatch(s *Spot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.gen == 0 {
		return
	}
	delete(p.spots, s.fd)
	_ = p.control(syscall.EPOLL_CTL_DEL, &s.pollState, 0)
	s.gen = 0
}

func (p *poller) control(op int, w *pollState, events uint32) error {
	var err error
	e := syscall.EpollEvent{Events: events, Fd: w.fd, Pad: w.gen}
	if err2 := p.raw.Control(func(fd uintptr) { err = syscall.EpollCtl(int(fd), op, int(w.fd), &e) }); err2 != nil {
		return err2
	}
	return os.NewSyscallError("epoll_ctl", err)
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

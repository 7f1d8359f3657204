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
func (h *poller) run() {
	defer close(h.done)
	events := make([]syscall.EpollEvent, 256)
	for {
		n := 0
		var waitErr error
		err := h.raw.Read(func(fd uintptr) bool {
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
			h.mu.Lock()
			s := h.spots[e.Fd]
			if s != nil && s.gen != e.Pad {
				s = nil
			}
			h.mu.Unlock()
			if s != nil {
				h.onEvent(s, e.Events&(syscall.EPOLLRDHUP|syscall.EPOLLHUP|syscall.EPOLLERR) != 0)
			}
		}
	}
}

// watchParked starts watching s for a client disconnect.
func (h *poller) watchParked(s *Spot) error {
	c, ok := s.conn.(syscall.Conn)
	if !ok {
		return nil // cannot be watched; the timeout will end the wait
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return nil //nolint:nilerr // the timeout will end the wait
	}
	err2 := raw.Control(func(fd uintptr) {
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.gen++; h.gen == 0 {
			h.gen++
		}
		s.pollState = pollState{int32(fd), h.gen} //nolint:gosec // file descriptors fit in an int32
		h.spots[s.fd] = s
		if !h.started && !h.closed {
			h.started = true
			go h.run()
		}
		err = h.control(syscall.EPOLL_CTL_ADD, &s.pollState, parkedEvents)
	})
	return errors.Join(err, err2)
}

// watchIdle rearms a previously parked s to report incoming data as well as a disconnect.
func (h *poller) watchIdle(s *Spot) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.gen == 0 {
		return errUnwatched
	}
	return h.control(syscall.EPOLL_CTL_MOD, &s.pollState, idleEvents)
}

// unwatch stops watching s. It must be called while the connection is still open.
func (h *poller) unwatch(s *Spot) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.gen == 0 {
		return
	}
	delete(h.spots, s.fd)
	_ = h.control(syscall.EPOLL_CTL_DEL, &s.pollState, 0)
	s.gen = 0
}

func (h *poller) control(op int, w *pollState, events uint32) error {
	var err error
	e := syscall.EpollEvent{Events: events, Fd: w.fd, Pad: w.gen}
	if err2 := h.raw.Control(func(fd uintptr) { err = syscall.EpollCtl(int(fd), op, int(w.fd), &e) }); err2 != nil {
		return err2
	}
	return os.NewSyscallError("epoll_ctl", err)
}

func (h *poller) close() error {
	h.mu.Lock()
	h.closed = true
	started := h.started
	h.mu.Unlock()
	err := h.file.Close()
	if started {
		<-h.done
	}
	return err
}

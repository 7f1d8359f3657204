//go:build linux

package cluster

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// mesh is a TCP proxy in front of each node's peer port. It listens on the advertised addresses,
// and identifies the dialing node through the kernel's socket table. Each pair of nodes therefore
// has a separate link in each direction.
type mesh struct {
	tb  testing.TB
	pid func(node int) int // returns a node's process ID

	mu        sync.Mutex // guards the following fields
	links     map[[2]int]*link
	listeners []net.Listener
	pipes     map[*pipe]struct{}
	wg        sync.WaitGroup
}

// impairment describes how a link degrades its traffic. The zero value is a healthy link.
type impairment struct {
	hold  bool          // deliver nothing until healed, as with packet loss
	reset bool          // close existing and new connections
	delay time.Duration // one-way latency, plus up to 50% jitter
	loss  float64       // fraction of chunks that are delayed as if retransmitted
}

// link carries the bytes from one node to another, regardless of which node opened the connection.
type link struct {
	mu      sync.Mutex // guards the following fields
	current impairment
	changed chan struct{} // closed and replaced when the impairment changes
}

// retransmitDelay is the minimum TCP retransmission timeout on Linux.
const retransmitDelay = 200 * time.Millisecond

func newMesh(tb testing.TB, pid func(int) int) *mesh {
	tb.Helper()
	m := &mesh{tb: tb, pid: pid, links: map[[2]int]*link{}, pipes: map[*pipe]struct{}{}}
	tb.Cleanup(m.close)
	return m
}

// proxy listens on a node's advertised address, and forwards connections to its listen address.
func (m *mesh) proxy(node int, known, backend string) {
	m.tb.Helper()
	l, err := net.Listen("tcp", known)
	if err != nil {
		m.tb.Fatal(err)
	}
	m.mu.Lock()
	m.listeners = append(m.listeners, l)
	m.mu.Unlock()
	m.wg.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			m.wg.Go(func() { m.serve(c, node, backend) })
		}
	})
}

func (m *mesh) close() {
	m.mu.Lock()
	for _, l := range m.listeners {
		_ = l.Close()
	}
	for p := range m.pipes {
		p.close()
	}
	m.mu.Unlock()
	m.wg.Wait()
}

func (m *mesh) link(from, to int) *link {
	m.mu.Lock()
	defer m.mu.Unlock()
	k := [2]int{from, to}
	if m.links[k] == nil {
		m.links[k] = &link{changed: make(chan struct{})}
	}
	return m.links[k]
}

// set sets the impairment of the link from one node to another.
func (m *mesh) set(from, to int, w impairment) {
	l := m.link(from, to)
	l.mu.Lock()
	l.current = w
	close(l.changed)
	l.changed = make(chan struct{})
	l.mu.Unlock()
	if !w.reset {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for p := range m.pipes {
		if (p.from == from && p.to == to) || (p.from == to && p.to == from) {
			p.close()
		}
	}
}

// heal repairs every link.
func (m *mesh) heal() {
	m.mu.Lock()
	var all [][2]int
	for k := range m.links {
		all = append(all, k)
	}
	m.mu.Unlock()
	for _, k := range all {
		m.set(k[0], k[1], impairment{})
	}
}

// pipe is a proxied connection that the node from opened to the node to.
type pipe struct {
	from, to int
	a, b     net.Conn
	ctx      context.Context
	end      context.CancelFunc
}

func (p *pipe) close() {
	p.end()
	_ = p.a.Close()
	_ = p.b.Close()
}

func (m *mesh) serve(a net.Conn, to int, backend string) {
	from, ok := m.identifyDialer(a)
	if !ok || m.link(from, to).state().reset || m.link(to, from).state().reset {
		_ = a.Close()
		return
	}
	b, err := net.Dial("tcp", backend)
	if err != nil {
		_ = a.Close()
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &pipe{from: from, to: to, a: a, b: b, ctx: ctx, end: cancel}
	m.mu.Lock()
	m.pipes[p] = struct{}{}
	m.mu.Unlock()
	var wg sync.WaitGroup
	wg.Go(func() { m.link(from, to).forward(p, p.b, p.a) })
	wg.Go(func() { m.link(to, from).forward(p, p.a, p.b) })
	wg.Wait()
	p.close()
	m.mu.Lock()
	delete(m.pipes, p)
	m.mu.Unlock()
}

func (l *link) state() impairment {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current
}

// chunk is a piece of data with its earliest delivery time.
type chunk struct {
	data []byte
	due  time.Time
}

// forward copies src to dst until the connection ends. It reads and writes in separate goroutines,
// so that a delay adds latency without limiting throughput.
func (l *link) forward(p *pipe, dst, src net.Conn) {
	way := make(chan chunk, 256)
	go func() {
		defer close(way)
		buf := make([]byte, 16<<10)
		for {
			n, err := src.Read(buf)
			if n > 0 {
				w := l.state()
				c := chunk{data: slices.Clone(buf[:n]), due: time.Now().Add(w.delay)}
				if w.delay > 0 {
					c.due = c.due.Add(rand.N(w.delay/2 + 1))
				}
				if rand.Float64() < w.loss {
					c.due = c.due.Add(retransmitDelay)
				}
				select {
				case way <- c:
				case <-p.ctx.Done():
					return
				}
			}
			if err != nil {
				return
			}
		}
	}()
	for c := range way {
		if !l.wait(p.ctx, c.due) {
			p.close()
			return
		}
		if _, err := dst.Write(c.data); err != nil {
			p.close()
			return
		}
	}
	if l.wait(p.ctx, time.Time{}) { // a held link also holds back the close
		p.close()
	}
}

// wait blocks until due has passed and the link is not held. It returns false if the connection
// ends first.
func (l *link) wait(ctx context.Context, due time.Time) bool {
	timer := time.NewTimer(time.Until(due))
	defer timer.Stop()
	late := timer.C
	for {
		l.mu.Lock()
		held, changed := l.current.hold, l.changed
		l.mu.Unlock()
		if late == nil && !held {
			return true
		}
		select {
		case <-late:
			late = nil
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// identifyDialer returns the node that opened a connection.
func (m *mesh) identifyDialer(c net.Conn) (node int, ok bool) {
	addr, isTCP := c.RemoteAddr().(*net.TCPAddr)
	if !isTCP {
		return 0, false
	}
	to := c.LocalAddr().(*net.TCPAddr)
	inode, err := inodeFromNetlink(addr, to)
	if err != nil {
		inode, err = inodeFromProc(addr.Port, to.Port)
	}
	if err != nil || inode == "0" {
		return 0, false // the dialer has already disconnected
	}
	for node := range maxNodes {
		if pid := m.pid(node); pid != 0 && hasSocket(pid, inode) {
			return node, true
		}
	}
	return 0, false
}

// maxNodes is the largest number of nodes in one test.
const maxNodes = 64

var errNoSocket = errors.New("no such socket")

// inodeFromNetlink queries the kernel for the inode of a local socket; see sock_diag(7).
func inodeFromNetlink(from, to *net.TCPAddr) (string, error) {
	const (
		byFamily = 20 // SOCK_DIAG_BY_FAMILY
		head     = syscall.SizeofNlMsghdr
		size     = head + 56 // including an inet_diag_req_v2
		inodeAt  = head + 68 // offset in the inet_diag_msg response
	)
	fd, err := syscall.Socket(syscall.AF_NETLINK, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, syscall.NETLINK_INET_DIAG)
	if err != nil {
		return "", err
	}
	defer func() { _ = syscall.Close(fd) }()
	b := make([]byte, 1024)
	binary.NativeEndian.PutUint32(b, size)
	binary.NativeEndian.PutUint16(b[4:], byFamily)
	binary.NativeEndian.PutUint16(b[6:], syscall.NLM_F_REQUEST)
	b[head], b[head+1] = syscall.AF_INET, syscall.IPPROTO_TCP
	id := b[head+8:]
	binary.BigEndian.PutUint16(id, uint16(from.Port))
	binary.BigEndian.PutUint16(id[2:], uint16(to.Port))
	copy(id[4:], from.IP.To4())
	copy(id[20:], to.IP.To4())
	binary.NativeEndian.PutUint64(id[40:], math.MaxUint64) // no cookie
	if _, err := syscall.Write(fd, b[:size]); err != nil {
		return "", err
	}
	n, err := syscall.Read(fd, b)
	if err != nil || n < inodeAt+4 || binary.NativeEndian.Uint16(b[4:]) != byFamily {
		return "", errors.Join(errNoSocket, err)
	}
	return strconv.FormatUint(uint64(binary.NativeEndian.Uint32(b[inodeAt:])), 10), nil
}

// inodeFromProc is the fallback for kernels without sock_diag. Reading the whole socket table is so
// slow that, on an overloaded machine, nodes time out and redial faster than the mesh serves them.
func inodeFromProc(local, remote int) (string, error) {
	f, err := os.Open("/proc/net/tcp")
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	localSuffix, remoteSuffix := fmt.Sprintf(":%04X", local), fmt.Sprintf(":%04X", remote)
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		field := strings.Fields(lines.Text())
		if len(field) > 9 && strings.HasSuffix(field[1], localSuffix) && strings.HasSuffix(field[2], remoteSuffix) {
			return field[9], nil
		}
	}
	return "", errNoSocket
}

// hasSocket reports whether a process has the socket open.
func hasSocket(pid int, inode string) bool {
	dir := filepath.Join("/proc", strconv.Itoa(pid), "fd")
	d, err := os.Open(dir)
	if err != nil {
		return false
	}
	defer func() { _ = d.Close() }()
	want := "socket:[" + inode + "]"
	for {
		names, err := d.Readdirnames(256)
		for _, n := range names {
			if to, err := os.Readlink(filepath.Join(dir, n)); err == nil && to == want {
				return true
			}
		}
		if err != nil {
			if !errors.Is(err, io.EOF) {
				return false
			}
			return false
		}
	}
}

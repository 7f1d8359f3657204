//go:build linux

package cluster

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pharos-registry/pharos/test/support/need"
)

// stallableDisk blocks the syncs and positioned writes of a server process with a seccomp filter.
type stallableDisk struct {
	// allWrites also blocks write calls to files and standard error. That slows down every write to
	// a socket, which the filter cannot tell apart.
	allWrites bool

	stalled     atomic.Bool
	unsupported atomic.Bool
}

const seccompSupport = "a kernel with seccomp user notifications"

// stallDisk stalls the disk of n. In half of the cases, the stall continues until the node has
// stopped being ready and the other nodes accept writes.
func stallDisk(w *workload, n *node) {
	if n.disk.unsupported.Load() {
		w.l.t.Run("stalled disk", func(t *testing.T) { need.Missing(t, seccompSupport) })
		return
	}
	w.l.logf("stall the disk of node %d", n.number)
	n.disk.stalled.Store(true)
	defer n.disk.stalled.Store(false)
	sleep(w.faultDuration)
	if w.l.rand.IntN(2) == 0 {
		w.l.awaitEvacuation(n)
	}
	w.l.logf("heal")
}

func (l *harness) awaitEvacuation(stalled *node) {
	l.t.Helper()
	for _, n := range l.running() {
		if n != stalled {
			l.awaitWritable(n)
		}
	}
	l.awaitStatus(stalled, false, http.MethodGet, "/v1/console/health/readiness")
	l.logf("node %d is not ready, and the others accept writes", stalled.number)
}

func (l *harness) awaitWritable(n *node) {
	l.t.Helper()
	l.awaitStatus(n, true, http.MethodPost, "/v1/cs/configs", "group", "STALL", "dataId", "stall", "content", time.Now().String())
}

func (l *harness) awaitStatus(n *node, ok bool, method, path string, pairs ...string) {
	l.t.Helper()
	l.waitUntil(fmt.Sprintf("success of %s at node %d is %t", path, n.number, ok), func() string {
		if r := n.call(l.t.Context(), method, path, values(pairs...), l.bearer()...); r.status == 0 || r.ok() != ok {
			return r.String()
		}
		return ""
	})
}

// start starts cmd from a thread with the filter, which only the new process inherits.
func (d *stallableDisk) start(cmd *exec.Cmd) error {
	started := make(chan error)
	go func() {
		// The thread cannot be reused with its filter. It must not exit either, because that would
		// kill the databases that it has started earlier.
		runtime.LockOSThread()
		defer func() { select {} }()
		var exited atomic.Bool
		defer exited.Store(true)
		if listener, ok := d.installFilter(); ok {
			go d.supervise(listener, &exited)
		} else {
			d.unsupported.Store(true)
		}
		err := cmd.Start()
		started <- err
		if err != nil {
			return
		}
		for again := true; again; {
			again = unix.Waitid(unix.P_PID, cmd.Process.Pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil) == unix.EINTR
		}
	}()
	return <-started
}

func (d *stallableDisk) installFilter() (listener uintptr, ok bool) {
	const load, equal, thirdArgument = unix.BPF_LD | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ, 32
	write := ^uint32(0)
	if d.allWrites {
		write = unix.SYS_WRITE
	}
	filter := []unix.SockFilter{
		{Code: load},
		{Code: equal, K: unix.SYS_FSYNC, Jt: 6},
		{Code: equal, K: unix.SYS_FDATASYNC, Jt: 5},
		{Code: equal, K: unix.SYS_PWRITE64, Jt: 4},
		{Code: equal, K: write, Jf: 2},
		{Code: load, K: thirdArgument},
		{Code: equal, K: 8, Jf: 1}, // the Go runtime wakes its poller with 8 bytes, and must not block there
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	_ = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) // the next call fails if this was needed
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(&program)))
	return listener, errno == 0
}

// supervise lets the intercepted calls continue, except for those that a stall holds back.
func (d *stallableDisk) supervise(listener uintptr, exited *atomic.Bool) {
	defer func() { _ = unix.Close(int(listener)) }()
	var held []uint64
	for !exited.Load() {
		for ; len(held) > 0 && !d.stalled.Load(); held = held[1:] {
			continueCall(listener, held[0])
		}
		fds := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		if _, err := unix.Poll(fds, 100); err != nil || fds[0].Revents&unix.POLLIN == 0 {
			continue
		}
		var call struct { // struct seccomp_notif
			ID   uint64
			PID  uint32
			_    [20]byte
			Args [6]uint64
		}
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&call))); errno != 0 {
			continue // a signal has interrupted the call
		}
		if d.stalled.Load() && isFileOrStderr(call.PID, call.Args[0]) {
			held = append(held, call.ID)
		} else {
			continueCall(listener, call.ID)
		}
	}
}

func isFileOrStderr(pid uint32, fd uint64) bool {
	target, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", pid, fd))
	return fd == 2 || strings.HasPrefix(target, "/")
}

func continueCall(listener uintptr, id uint64) {
	response := struct { // struct seccomp_notif_resp
		ID    uint64
		_     [12]byte
		Flags uint32
	}{ID: id, Flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
	_, _, _ = unix.Syscall(unix.SYS_IOCTL, listener, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&response)))
}

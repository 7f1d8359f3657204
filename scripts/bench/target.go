package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/pharos-registry/pharos/test/support/server"
)

// readyTimeout is how long a server may take to start or to respond.
const readyTimeout = 10 * time.Minute

// target is a server under measurement.
type target struct {
	name  string
	base  string // http://host:port/nacos
	host  string // host:port
	port  int
	pid   int
	forks bool          // include the CPU time of child processes
	data  string        // data directory; empty if unknown
	ready time.Duration // time from startup until ready
	stop  func()        // shuts the server down gracefully
	kill  func()        // sends SIGKILL

	restart func(context.Context) (*target, error) // stops the server and starts it on the same data
}

// withArgs returns a copy of b that passes additional arguments to its servers.
func (b *bench) withArgs(args ...string) *bench {
	other := *b
	other.args = strings.Join(append([]string{b.args}, args...), " ")
	return &other
}

// lastRelease returns a copy of b that runs the last release, or nil if none was given.
func (b *bench) lastRelease() *bench {
	if b.release == "" {
		return nil
	}
	other := *b
	other.pharos, other.base, other.isRelease = b.release, "", true
	return &other
}

// version returns the options that run the Pharos binary of the given kind.
func (b *bench) version(p serverKind) *bench {
	if p == kindRelease {
		return b.lastRelease()
	}
	return b
}

// open starts a fresh Pharos server, or returns the one given by the -base flag.
func (b *bench) open(ctx context.Context) (*target, error) {
	if b.base != "" {
		host := strings.TrimPrefix(b.base, "http://")
		return &target{name: "pharos", base: b.base + "/nacos", host: host, pid: b.pid, stop: func() {}}, nil
	}
	dir, err := os.MkdirTemp("", "pharos-bench-")
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	t, err := b.openOn(ctx, dir)
	if err != nil {
		_ = os.RemoveAll(dir)
		return nil, err
	}
	stop := t.stop
	t.stop = func() {
		stop()
		_ = os.RemoveAll(dir)
	}
	return t, nil
}

// openOn starts Pharos in dir, which is not removed when the server stops.
func (b *bench) openOn(ctx context.Context, dir string) (*target, error) {
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	return b.openAt(ctx, dir, port)
}

// openAt is openOn with a given port.
func (b *bench) openAt(ctx context.Context, dir string, port int) (*target, error) {
	args := append([]string{"--bind", "127.0.0.1", "--port", strconv.Itoa(port), "--data", filepath.Join(dir, "data")}, b.serverArgs()...)
	return launch(ctx, "pharos", port, filepath.Join(dir, "log"), b.pharos, args...)
}

// serverArgs returns the extra arguments of a Pharos server. Unless they choose a client mode, it is observe.
func (b *bench) serverArgs() []string {
	if strings.Contains(b.args, "nacos.core.auth.enabled=") {
		return strings.Fields(b.args)
	}
	return strings.Fields("--set pharos.auth.mode=observe " + b.args) // a later flag wins
}

// openBaseline starts the baseline server, by running this program with the bare argument.
func openBaseline(ctx context.Context) (*target, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("locate the benchmark binary: %w", err)
	}
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	return launch(ctx, "empty Gin", port, os.DevNull, self, "bare", "127.0.0.1:"+strconv.Itoa(port))
}

// launch starts a program and waits until it is ready.
func launch(ctx context.Context, name string, port int, log, program string, args ...string) (*target, error) {
	out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("log: %w", err)
	}
	defer func() { _ = out.Close() }()
	cmd := exec.CommandContext(context.WithoutCancel(ctx), program, args...)
	cmd.Stdout, cmd.Stderr = out, out
	cmd.Env = append(cmd.Environ(), "PHAROS_OUTBOUND_ALLOW=loopback") // the registered addresses may belong to real hosts
	start := time.Now()
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // the exit status is irrelevant
		close(ended)
	}()
	host := "127.0.0.1:" + strconv.Itoa(port)
	t := &target{name: name, host: host, port: port, base: "http://" + host + "/nacos", pid: cmd.Process.Pid}
	if i := slices.Index(args, "--data"); i >= 0 {
		t.data = args[i+1]
	}
	t.stop = func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		select {
		case <-ended:
		case <-time.After(readyTimeout):
			_ = cmd.Process.Kill()
			<-ended
		}
	}
	t.kill = func() {
		_ = cmd.Process.Kill()
		<-ended
	}
	halt := t.stop // callers may wrap t.stop to remove the data
	t.restart = func(ctx context.Context) (*target, error) {
		halt()
		return launch(ctx, name, port, log, program, args...)
	}
	if err := t.awaitReady(ctx, ended); err != nil {
		_ = cmd.Process.Kill()
		<-ended
		text, _ := os.ReadFile(log)
		return nil, fmt.Errorf("%s: %w\n%s", name, err, text)
	}
	t.ready = time.Since(start)
	return t, nil
}

var errExited = errors.New("exited before it was ready")

func (t *target) awaitReady(ctx context.Context, ended <-chan struct{}) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	for start := time.Now(); ; {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, t.base+"/v1/console/health/readiness", http.NoBody)
		if err != nil {
			return fmt.Errorf("readiness: %w", err)
		}
		if r, err := http.DefaultClient.Do(req); err == nil {
			_ = r.Body.Close()
			if r.StatusCode == http.StatusOK || r.StatusCode == http.StatusForbidden { // r-nacos may require authentication even here
				return nil
			}
		}
		select {
		case <-time.After(max(time.Millisecond, time.Since(start)/100)): // frequent probes would slow a long startup down
		case <-ended:
			return errExited
		case <-ctx.Done():
			return fmt.Errorf("not ready: %w", ctx.Err())
		}
	}
}

// cpu returns the server's total CPU time, or 0 if it is unavailable.
func (t *target) cpu() time.Duration {
	d, err := server.CPU(t.pid)
	if err != nil {
		return 0
	}
	if t.forks {
		d += childrenCPU(t.pid)
	}
	return d
}

// rss returns the server's resident memory in MB, or 0 if it is unavailable.
func (t *target) rss() float64 {
	n, err := server.RSS(t.pid)
	if err != nil {
		return 0
	}
	return float64(n) / (1 << 20)
}

// peak returns the server's peak resident memory in MB, or 0 if it is unavailable.
func (t *target) peak() float64 {
	n, err := server.PeakRSS(t.pid)
	if err != nil {
		return 0
	}
	return float64(n) / (1 << 20)
}

// freePort returns a free HTTP port whose gRPC ports (+1000, +1001) and peer port (-1000) are also
// free.
func freePort() (int, error) { return freePortFrom(21000) }

func freePortFrom(first int) (int, error) {
	for port := first; port < 30000; port++ {
		if isPortFree(port) && isPortFree(port+1000) && isPortFree(port+1001) && isPortFree(port-1000) {
			return port, nil
		}
	}
	return 0, fmt.Errorf("no free port between %d and 30000", first)
}

func isPortFree(port int) bool {
	l, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port)) //nolint:noctx // closed immediately
	if err != nil {
		return false
	}
	_ = l.Close()
	return true
}

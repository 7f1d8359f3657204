// Package server starts and stops the real binary for black-box tests.
//
//	s := server.Start(t, server.Options{Settings: map[string]string{"nacos.core.auth.enabled": "true"}})
//	http.Get(s.URL("/v1/ns/service/list?pageNo=1&pageSize=10"))
//	s.Kill()    // like kill -9
//	s.Restart() // with the same data directory, ports and settings
//
// The binary is built once per test process. The test's cleanup stops the server, and prints the
// end of its log if the test failed.
package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/wait"
)

// Options configures a server. The zero value is a standalone server with a temporary data
// directory and free ports. It runs in observe mode, unless the options select a client mode, name a
// settings file or set DefaultAuth.
type Options struct {
	Binary   string            // defaults to the result of Binary
	Host     string            // listen address; defaults to 127.0.0.1
	Dir      string            // data directory; defaults to a temporary directory
	Port     int               // HTTP port; defaults to the result of FreePort
	Settings map[string]string // keys as in application.properties, passed with --set
	Args     []string          // extra arguments, placed after the settings
	Env      []string          // extra environment variables, as "KEY=value"
	Context  string            // the context path that Settings configures; defaults to /nacos
	Root     string            // a chroot in which /pharos runs as nobody; Dir must be under Root/data
	Group    uint32            // group ID of the process, which requires root; 0 inherits the test's

	DefaultAuth bool // do not select observe mode

	Start func(*exec.Cmd) error // starts the process; defaults to its Start method
}

// authChoice matches the settings, flags and variables that can select the client mode.
var authChoice = regexp.MustCompile(`(?i)auth[._](mode|enable)|--config|PHAROS_CONFIG=`)

func (o *Options) choosesAuth() bool {
	return o.DefaultAuth || slices.ContainsFunc(slices.Concat(slices.Collect(maps.Keys(o.Settings)), o.Args, o.Env), authChoice.MatchString)
}

// Server is a pharos server process. It can be restarted.
type Server struct {
	Dir   string        // data directory
	Port  int           // HTTP port
	Ready time.Duration // approximate duration of the last startup, for logs

	t    testing.TB
	opts Options
	cmd  *exec.Cmd
	done chan struct{} // closed when the process has exited
	log  *logBuffer

	behindProxy bool // Port belongs to a proxy for three nodes, and there is no process
}

// Start builds the binary, starts it and waits until it is ready. A server
// that does not become ready fails the test. See also ProxyEnabled.
func Start(tb testing.TB, o Options) *Server {
	tb.Helper()
	if usesProxy(tb) {
		return startBehindProxy(tb, o)
	}
	s := newServer(tb, o)
	s.launch()
	s.WaitReady(wait.Limit)
	return s
}

// New is like Start, but does not start the server. Use it with Launch if the test must wait for
// readiness in its own way, such as over TLS. The server never runs behind the proxy.
func New(tb testing.TB, o Options) *Server {
	tb.Helper()
	if ProxyEnabled() {
		logOptOut(tb, "controls the startup of its server")
	}
	return newServer(tb, o)
}

func newServer(tb testing.TB, o Options) *Server {
	tb.Helper()
	if o.Dir == "" && o.Root != "" {
		o.Dir = mkdirForNobody(tb, filepath.Join(o.Root, "data"))
	}
	if o.Dir == "" {
		o.Dir = tb.TempDir()
	}
	if o.Port == 0 {
		o.Port = FreePort(tb)
	}
	if o.Context == "" {
		o.Context = "/nacos"
	}
	if o.Host == "" {
		o.Host = "127.0.0.1"
	}
	s := &Server{Dir: o.Dir, Port: o.Port, t: tb, opts: o, log: &logBuffer{}}
	tb.Cleanup(s.cleanup)
	return s
}

// ObservesByDefault reports whether the server runs in observe mode because its options select no mode.
func (s *Server) ObservesByDefault() bool { return !s.opts.choosesAuth() }

// Base returns the server's URL without a path, such as http://127.0.0.1:8848.
func (s *Server) Base() string { return "http://" + s.Addr() }

// Addr returns the listen address as host:port.
func (s *Server) Addr() string { return net.JoinHostPort(s.opts.Host, strconv.Itoa(s.Port)) }

// Change modifies the options for the next start.
func (s *Server) Change(fn func(*Options)) { fn(&s.opts) }

// URL returns the URL of a path under the context path, such as "/v1/ns/instance".
func (s *Server) URL(path string) string { return s.Base() + s.opts.Context + path }

// PID returns the ID of the most recently started process.
func (s *Server) PID() int {
	s.requireProcess()
	return s.cmd.Process.Pid
}

// RSS returns the resident memory of the process in bytes.
func (s *Server) RSS() int64 {
	s.t.Helper()
	n, err := RSS(s.PID())
	if err != nil {
		s.t.Fatal(err)
	}
	return n
}

// CPU returns the user and system time that the process has used.
func (s *Server) CPU() time.Duration {
	s.t.Helper()
	d, err := CPU(s.PID())
	if err != nil {
		s.t.Fatal(err)
	}
	return d
}

// Log returns the server's output so far, across all restarts.
func (s *Server) Log() string { return s.log.String() }

// SetupCode returns the one-time code that creates the first administrator. It has to wait, because
// the server logs the code after it is ready.
func (s *Server) SetupCode() (code string) {
	s.t.Helper()
	wait.True(s.t, "the log shows a code", func() (whole bool) {
		_, rest, _ := strings.Cut(s.Log(), `"code":"`)
		code, _, whole = strings.Cut(rest, `"`)
		return whole
	})
	return code
}

// Running reports whether the process has not exited yet.
func (s *Server) Running() bool {
	select {
	case <-s.done:
		return false
	default:
		return true
	}
}

// Kill sends SIGKILL and waits for the process to exit.
func (s *Server) Kill() {
	s.requireProcess()
	_ = s.cmd.Process.Kill()
	<-s.done
}

// Restart starts the server again with the same data directory, port and settings, and waits until
// it is ready. It stops a running server first.
func (s *Server) Restart() {
	s.t.Helper()
	if s.Running() {
		s.Stop()
	}
	s.launch()
	s.WaitReady(wait.Limit)
}

// Ended returns a channel that is closed when the process exits.
func (s *Server) Ended() <-chan struct{} {
	s.requireProcess()
	return s.done
}

// Signal sends the process a signal.
func (s *Server) Signal(sig os.Signal) {
	s.t.Helper()
	s.requireProcess()
	if err := s.cmd.Process.Signal(sig); err != nil {
		s.t.Errorf("signal %v: %v", sig, err)
	}
}

// Launch starts the server without waiting for readiness, so that tests can observe its startup.
func (s *Server) Launch() {
	s.t.Helper()
	s.launch()
}

// WaitReady waits until the readiness endpoint returns 200. It fails the test if the process exits,
// or after limit or wait.Limit, whichever is shorter.
func (s *Server) WaitReady(limit time.Duration) {
	s.t.Helper()
	began := time.Now()
	s.waitForPage(limit, "/v1/console/health/readiness", "")
	s.Ready = time.Since(began)
}

// waitForPage waits until a GET of path returns 200 with a body that contains text.
func (s *Server) waitForPage(limit time.Duration, path, text string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), limit)
	defer cancel()
	err := wait.Poll(ctx, func() error {
		page, err := get(ctx, s.URL(path))
		switch {
		case err == nil && strings.Contains(page, text):
			return nil
		case !s.Running():
			s.t.Fatalf("pharos ended before it was ready (%v)", s.cmd.ProcessState)
		}
		return cmp.Or(err, fmt.Errorf("it lacks %q", text))
	})
	if err != nil {
		s.t.Fatalf("%s: %v", s.URL(path), err)
	}
}

// Run runs the binary with args until it exits, and returns the exit code and the combined output.
// Use it for subcommands, and for startups that must fail.
func Run(tb testing.TB, env []string, args ...string) (code int, output string) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), wait.Limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, Binary(tb), args...)
	cmd.Env = append(Environ(), env...)
	cmd.Dir = tb.TempDir()
	out, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		tb.Fatalf("pharos %s did not end within %v:\n%s", strings.Join(args, " "), wait.Limit, out)
	}
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		tb.Fatalf("pharos %s: %v", strings.Join(args, " "), err)
	}
	return cmd.ProcessState.ExitCode(), string(out)
}

func (s *Server) launch() {
	s.t.Helper()
	s.requireProcess()
	binary := s.opts.Binary
	if binary == "" {
		binary = Binary(s.t)
	}
	args := []string{"--bind", s.opts.Host, "--port", strconv.Itoa(s.Port), "--data", strings.TrimPrefix(s.Dir, s.opts.Root), "--set", "nacos.console.port=0"}
	if !s.opts.choosesAuth() {
		args = append(args, "--set", "pharos.auth.mode=observe")
	}
	for _, k := range slices.Sorted(maps.Keys(s.opts.Settings)) {
		args = append(args, "--set", k+"="+s.opts.Settings[k])
	}
	// The process must outlive the test's context, which is canceled before cleanups run.
	cmd := exec.CommandContext(context.WithoutCancel(s.t.Context()), binary, append(args, s.opts.Args...)...)
	cmd.Env = append(Environ(), s.opts.Env...)
	cmd.Dir = filepath.Dir(s.Dir) // so that the server does not find the test's conf/ directory
	cmd.Stdout, cmd.Stderr = s.log, s.log
	cmd.SysProcAttr = diesWithParent()
	if s.opts.Group != 0 {
		setGroup(cmd, s.opts.Group)
	}
	if s.opts.Root != "" {
		confine(cmd, s.opts.Root)
	}
	start := s.opts.Start
	if start == nil {
		start = (*exec.Cmd).Start
	}
	if err := start(cmd); err != nil {
		s.t.Fatalf("start pharos: %v", err)
	}
	done := make(chan struct{})
	go func() {
		_ = cmd.Wait() // the state is read from cmd.ProcessState
		close(done)
	}()
	s.cmd, s.done = cmd, done
}

func (s *Server) cleanup() {
	if s.cmd == nil {
		return
	}
	if s.Running() {
		s.Stop()
	}
	if s.t.Failed() {
		s.t.Logf("pharos log (end):\n%s", s.log.tail(8<<10))
	}
}

// Environ returns the test's environment without the PHAROS_ and garbage collector variables, which
// would affect the server. It restricts health checks and pushes to this machine, because tests
// register foreign addresses. The restriction is an environment variable so that earlier releases
// ignore it.
func Environ() []string {
	own := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "PHAROS_") || strings.HasPrefix(v, "GOGC=") || strings.HasPrefix(v, "GOMEMLIMIT=")
	})
	return append(own, "PHAROS_OUTBOUND_ALLOW="+strings.Join(localAddresses(), ","))
}

// localAddresses returns "loopback" and this machine's interface addresses, which SDKs report as
// their own.
func localAddresses() []string {
	all := []string{"loopback"}
	addrs, _ := net.InterfaceAddrs() // on an error, only loopback is allowed
	for _, a := range addrs {
		if n, ok := a.(*net.IPNet); ok && n.IP.IsGlobalUnicast() {
			all = append(all, n.IP.String())
		}
	}
	return all
}

// get returns the body at url. Any status other than 200 is an error.
func get(ctx context.Context, url string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return "", fmt.Errorf("ask: %w", err)
	}
	r, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", fmt.Errorf("ask: %w", err)
	}
	defer func() { _ = r.Body.Close() }()
	b, err := io.ReadAll(r.Body)
	if err != nil {
		return "", fmt.Errorf("read the answer: %w", err)
	}
	if r.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %.200s", r.Status, b)
	}
	return string(b), nil
}

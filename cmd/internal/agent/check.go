package agent

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/pharos-registry/pharos/service/base/textfile"
	"github.com/pharos-registry/pharos/service/naming/health"
)

// run performs the check once and returns nil if it passes. instance is the registered host:port,
// and dir is the working directory for commands.
func (c *Check) run(ctx context.Context, instance, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	switch {
	case c.HTTP != "":
		return checkHTTP(ctx, c.HTTP, instance)
	case c.Ping != "":
		return checkPing(ctx, c.Ping)
	case len(c.Command) > 0:
		return execute(ctx, c.Command, dir)
	case c.Process != "":
		return checkProcess(c.Process)
	case c.PIDFile != "":
		return checkPIDFile(ctx, c.PIDFile)
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", cmp.Or(c.TCP, instance))
	if err != nil {
		return err
	}
	return conn.Close()
}

// checkHTTP passes if the status is below 400, like a Kubernetes probe. It does not follow
// redirects.
func checkHTTP(ctx context.Context, url, instance string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return err
	}
	req.Header.Set("User-Agent", "pharos-agent")
	tlsConfig := &tls.Config{InsecureSkipVerify: isOwnHost(req.URL.Hostname(), instance)} //nolint:gosec // a certificate cannot be verified for this machine's own address
	c := http.Client{
		Transport:     &http.Transport{DisableKeepAlives: true, TLSClientConfig: tlsConfig},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := c.Do(req)
	if err != nil {
		return err
	}
	_ = resp.Body.Close()
	if resp.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("returned status %d", resp.StatusCode)
	}
	return nil
}

// isOwnHost reports whether host is "localhost", a loopback or unspecified address, or the
// instance's IP address. Certificates are issued for public names, so they cannot be verified for
// these hosts.
func isOwnHost(host, instance string) bool {
	own, _ := netip.ParseAddrPort(instance)
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || (err == nil && (ip.IsLoopback() || ip.IsUnspecified() || ip == own.Addr()))
}

// processState reads a /proc/PID/stat file. It returns the process name, and whether the process is
// a zombie, dead or stopped. The name is empty if the file cannot be read.
func processState(statFile string) (name string, halted bool) {
	b, _ := os.ReadFile(statFile) //nolint:gosec // under /proc; an exited process yields no name
	_, rest, _ := strings.Cut(string(b), "(")
	command, fields, ok := strings.CutLast(rest, ") ")
	if !ok {
		return "", false
	}
	return command, strings.IndexAny(fields, "ZXT") == 0
}

func checkProcess(name string) error {
	const maxNameLen = 15 // the kernel truncates process names to this length
	files, _ := filepath.Glob("/proc/[0-9]*/stat")
	if len(files) == 0 {
		return errors.New("process checks require /proc, which this system does not have; use pidFile instead")
	}
	for _, file := range files {
		if found, halted := processState(file); found == name[:min(len(name), maxNameLen)] && !halted {
			return nil
		}
	}
	return fmt.Errorf("no process named %s is running", name)
}

func checkPIDFile(ctx context.Context, path string) error {
	text, err := textfile.Read(ctx, path, maxFileBytes)
	if err != nil {
		return err
	}
	first, _, _ := strings.Cut(text, "\n") // a PostgreSQL PID file has more lines
	pid, err := strconv.Atoi(strings.TrimSpace(first))
	if err != nil || pid <= 0 {
		return fmt.Errorf("%s does not contain a valid process ID", path)
	}
	p, err := os.FindProcess(pid)
	if err != nil {
		return err
	}
	defer func() { _ = p.Release() }()
	// Only os.ErrProcessDone means that the process is gone. A signal error such as permission
	// denied means that it exists.
	if _, halted := processState(fmt.Sprintf("/proc/%d/stat", pid)); halted || errors.Is(p.Signal(syscall.Signal(0)), os.ErrProcessDone) {
		return fmt.Errorf("process %d is not running", pid)
	}
	return nil
}

// execute runs a command without a shell and leaves its background processes running. The returned
// error includes the start of the output.
func execute(ctx context.Context, command []string, dir string) error {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...) //nolint:gosec // configured by the operator
	cmd.Dir = dir
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(v string) bool { return strings.HasPrefix(v, "PHAROS_PASSWORD=") })
	health.OwnGroup(cmd)
	out := newCommandOutput(dir)
	if out != nil {
		defer out.release()
		cmd.Stdout, cmd.Stderr = out.writer, out.writer
	}
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w: %s", command[0], cmp.Or(ctx.Err(), err), out.head())
	}
	return nil
}

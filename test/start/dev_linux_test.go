package start

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/pharos-registry/pharos/cmd/pharostest"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// devCommand returns "pharos dev" with files and variables that it must ignore. The test fails if
// the command leaves data behind.
func devCommand(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	binary, dir, temp := server.Binary(t), t.TempDir(), t.TempDir()
	for name, content := range map[string]string{
		"conf/application.properties": "spring.sql.init.platform=mysql\nnacos.core.auth.enabled=true\n",
		"pharos/profiles.yaml":        "invalid: [",
		"valid/a.json":                "{}",
		"invalid/a.json":              "{",
	} {
		st.Must(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o700))
		st.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
	cmd := exec.CommandContext(ctx, binary, append([]string{"dev"}, args...)...)
	cmd.Dir, cmd.Env = dir, append(server.Environ(), "TMPDIR="+temp, "XDG_CONFIG_HOME="+dir, "PHAROS_DATA_DIR="+temp,
		"PHAROS_PROFILE=production", "PHAROS_NAMESPACE=production", "PHAROS_SERVER=invalid", "NACOS_AUTH_ENABLE=true", "SPRING_DATASOURCE_PLATFORM=mysql")
	t.Cleanup(func() {
		cancel()
		if left, err := os.ReadDir(temp); len(left) > 0 || err != nil {
			t.Errorf("left behind: %v (%v)", left, err)
		}
	})
	return cmd
}

// checkLoopbackOnly checks the local address of every TCP and UDP socket of a process.
func checkLoopbackOnly(t *testing.T, pid int) {
	t.Helper()
	owned, found := map[string]bool{}, 0
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is valid
	for _, descriptor := range descriptors {
		target, _ := os.Readlink(descriptor) // it may have been closed
		owned[target] = true
	}
	for _, protocol := range []string{"tcp", "tcp6", "udp", "udp6"} {
		table, _ := os.ReadFile("/proc/net/" + protocol) // IPv6 may be disabled
		for line := range strings.Lines(string(table)) {
			if fields := strings.Fields(line); owned["socket:["+fields[9]+"]"] {
				found++
				if !strings.HasPrefix(fields[1], "0100007F:") {
					t.Errorf("%s socket at %s", protocol, fields[1])
				}
			}
		}
	}
	if found == 0 {
		t.Error("found no socket")
	}
}

func TestDev(t *testing.T) {
	t.Parallel()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) // under nohup, the servers would inherit that it is ignored
	defer signal.Reset(syscall.SIGHUP)
	for _, stop := range []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP} {
		t.Run(stop.String(), func(t *testing.T) {
			cmd := devCommand(t, "--port", "0", "--configs", "valid")
			stdout, err := cmd.StdoutPipe()
			st.Must(t, err)
			stderr, err := cmd.StderrPipe()
			st.Must(t, errors.Join(err, stderr.Close())) // a broken log must not kill the server
			st.Must(t, cmd.Start())
			url, err := bufio.NewReader(stdout).ReadString('\n')
			st.Must(t, err)
			url = strings.TrimSpace(url)

			st.Equal(t, "config", httpGet(t, url+"/v1/cs/configs?group=DEFAULT_GROUP&dataId=a.json"), "200 {}")
			if code, output := server.Run(t, nil, "namespace", "create", "test", "--server", url); code != 0 {
				t.Errorf("command without a login: %s", output)
			}
			checkLoopbackOnly(t, cmd.Process.Pid)
			st.Must(t, cmd.Process.Signal(stop))
			st.Must(t, cmd.Wait())
		})
	}
}

// startDev starts cmd, and returns the URL that it prints and the rest of its output.
func startDev(t *testing.T, cmd *exec.Cmd) (url string, stdout io.Reader) {
	t.Helper()
	stdout, err := cmd.StdoutPipe()
	st.Must(t, err)
	st.Must(t, cmd.Start())
	_, err = fmt.Fscanln(stdout, &url)
	st.Must(t, err)
	return url, stdout
}

func TestDevExitsWithKilledParent(t *testing.T) {
	t.Parallel()
	cmd := devCommand(t, "--port=0", "--exit-with-parent", "--configs=valid")
	cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", `"$@" & wait`, "sh"}, cmd.Args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	url, stdout := startDev(t, cmd)
	defer func() { _, _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL), cmd.Wait() }() // in case the server is still running
	st.Equal(t, "config", httpGet(t, url+"/v1/cs/configs?group=DEFAULT_GROUP&dataId=a.json"), "200 {}")

	st.Must(t, cmd.Process.Kill())
	closed := make(chan error, 1)
	go func() {
		_, err := io.Copy(io.Discard, stdout)
		closed <- err
	}()
	st.Must(t, wait.Receive(t, "the server's exit", closed))
}

func TestDevBind(t *testing.T) {
	t.Parallel()
	cmd := devCommand(t, "--port=0", "--bind=0.0.0.0", "--configs=valid")
	var log strings.Builder
	cmd.Stderr = &log
	url, _ := startDev(t, cmd)
	rest, isLoopback := strings.CutPrefix(url, "http://127.0.0.1:")
	st.Equal(t, "the URL names loopback", isLoopback, true)
	st.Equal(t, "config at another address", httpGet(t, "http://127.0.0.2:"+rest+"/v1/cs/configs?group=DEFAULT_GROUP&dataId=a.json"), "200 {}")
	st.Must(t, errors.Join(cmd.Process.Signal(syscall.SIGTERM), cmd.Wait()))
	st.Equal(t, "warnings", strings.Count(log.String(), "open to the network without a login"), 1)

	s := pharostest.Start(t, pharostest.Bind("127.0.0.2"))
	st.Equal(t, "host", s.Host, "127.0.0.2")
	grpcclient.Connect(t, s.GRPCAddr, grpcclient.Options{}, grpcclient.Setup{})
}

func TestDevStartupErrors(t *testing.T) {
	t.Parallel()
	server.Binary(t) // skip before starting a server
	taken := pharostest.Start(t).Port
	for args, want := range map[string]string{
		"--port 0 --configs invalid":      "a.json",
		"--port 0 --configs missing":      "no such file",
		"--bind nacos:8848":               "invalid bind address",
		"--port 0 --bind 203.0.113.9":     "an IP address of this machine",
		"--demo --bind 192.0.2.1":         "omit --bind",
		"--port 65000":                    "--port must be",
		fmt.Sprint("--port ", taken):      "use --port 0",
		fmt.Sprint("--port ", taken-1000): "use --port 0",
	} {
		stdout, err := devCommand(t, strings.Fields(args)...).Output()
		if exit, failed := errors.AsType[*exec.ExitError](err); !failed || len(stdout) > 0 {
			t.Errorf("%s: printed %q (%v)", args, stdout, err)
		} else if !strings.Contains(string(exit.Stderr), want) {
			t.Errorf("%s: want %q in %s", args, want, exit.Stderr)
		}
	}
}

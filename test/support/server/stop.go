package server

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/pharos-registry/pharos/test/support/wait"
)

// DelayMessage is in the log of a node that has begun to delay its stop.
const DelayMessage = "delaying the stop"

// Stop sends SIGTERM and waits for the process to exit. A nonzero exit code fails the test. If a cluster
// node delays its stop for a proxy, Stop ends the delay with a second signal.
func (s *Server) Stop() {
	s.t.Helper()
	s.requireProcess()
	process, done, logged := s.cmd.Process, s.done, len(s.Log())
	go func() { // exits with the process
		for !strings.Contains(s.Log()[logged:], DelayMessage) {
			select {
			case <-done:
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
		_ = process.Signal(syscall.SIGTERM)
	}()
	s.StopPatiently()
}

// StopPatiently is like Stop, but lets the node delay its stop.
func (s *Server) StopPatiently() {
	s.t.Helper()
	s.requireProcess()
	_ = s.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-s.done:
	case <-time.After(wait.Limit):
		s.t.Errorf("pharos did not stop within %v of SIGTERM; what it waits for is in its log", wait.Limit)
		_ = s.cmd.Process.Signal(syscall.SIGQUIT) // Go writes the stacks of all goroutines
		select {
		case <-s.done:
		case <-time.After(time.Second):
		}
		s.Kill()
		return
	}
	if code := s.cmd.ProcessState.ExitCode(); code != 0 {
		s.t.Errorf("pharos ended with code %d after SIGTERM", code)
	}
}

// StartWithoutCapabilities is a value for Options.Start. It drops the Linux capabilities of root, as the
// systemd unit, the chart and the Compose file do. Other users have none to drop.
func StartWithoutCapabilities(cmd *exec.Cmd) error {
	if runtime.GOOS == "linux" && os.Geteuid() == 0 {
		setpriv, err := exec.LookPath("setpriv") // part of util-linux
		if err != nil {
			return err
		}
		cmd.Path, cmd.Args = setpriv, append([]string{setpriv, "--bounding-set=-all", "--inh-caps=-all", cmd.Path}, cmd.Args[1:]...)
	}
	return cmd.Start()
}

//go:build unix

package server

import (
	"os/exec"
	"syscall"
)

// InGroup makes the program and its children one group, which ends together
// when the time is up: an SDK's own child processes would live on.
func InGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}

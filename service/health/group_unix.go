//go:build unix

package health

import (
	"os/exec"
	"syscall"
)

// OwnGroup makes the end of a command kill its child processes too.
func OwnGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}

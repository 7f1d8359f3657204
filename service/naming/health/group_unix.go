//go:build unix

package health

import (
	"os/exec"
	"syscall"
)

// OwnGroup runs cmd in its own process group, so that canceling it also kills its children.
func OwnGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}

package postgres

import (
	"os"
	"os/exec"
	"syscall"
)

const nobody = 65534

// unprivileged gives a program and its directory to the user nobody if this process is root's. The
// program ends when this process is killed.
func unprivileged(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGQUIT}
	if os.Getuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	return handOver(cmd.Dir)
}

// handOver gives a file to the user that the programs run as.
func handOver(path string) error {
	if os.Getuid() != 0 {
		return nil
	}
	return os.Chown(path, nobody, nobody)
}

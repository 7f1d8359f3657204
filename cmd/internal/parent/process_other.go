//go:build !windows

package parent

import "syscall"

// process is the ID of the original parent.
type process int

func open() (process, error) { return process(syscall.Getppid()), nil }

// hasExited reports whether another process has adopted this process. Linux's PR_SET_PDEATHSIG is
// no alternative: it fires when the parent's thread ends, and test runners use worker threads.
func (p process) hasExited() bool { return syscall.Getppid() != int(p) }

func (process) release() {}

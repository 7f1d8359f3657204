//go:build unix

package main

import "syscall"

// suspend stops the JVM until resume is called, so that its background threads cannot add to the
// latency of other servers.
func (j *jvm) suspend() (resume func()) {
	send := func(signal syscall.Signal) {
		for _, t := range j.nodes {
			_ = syscall.Kill(t.pid, signal) // if the process has exited, its next request fails
		}
	}
	send(syscall.SIGSTOP)
	return func() { send(syscall.SIGCONT) }
}

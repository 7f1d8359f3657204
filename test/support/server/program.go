package server

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/pharos-registry/pharos/test/support/need"
)

// Program is an auxiliary process that a test runs alongside its servers.
type Program struct {
	cmd   *exec.Cmd
	log   string
	ended chan struct{}
}

// Spawn starts a program in dir, and kills it when the test ends. If the test failed, the end of
// the program's output is logged.
func Spawn(tb testing.TB, dir, program string, args ...string) *Program {
	tb.Helper()
	program = need.Program(tb, program)
	p := &Program{cmd: exec.CommandContext(tb.Context(), program, args...), log: filepath.Join(tb.TempDir(), "output"), ended: make(chan struct{})}
	out, err := os.Create(p.log)
	if err != nil {
		tb.Fatal(err)
	}
	p.cmd.Dir, p.cmd.Env, p.cmd.Stdout, p.cmd.Stderr = dir, Environ(), out, out
	err = p.cmd.Start()
	_ = out.Close()
	if err != nil {
		tb.Fatal(err)
	}
	go func() {
		_ = p.cmd.Wait() // End returns the exit code
		close(p.ended)
	}()
	tb.Cleanup(func() {
		<-p.ended
		if tb.Failed() {
			text := p.Output()
			tb.Logf("the end of the output of %s:\n%s", filepath.Base(program), text[max(0, len(text)-3000):])
		}
	})
	return p
}

// Output returns what the program has written so far.
func (p *Program) Output() string {
	b, _ := os.ReadFile(p.log)
	return string(b)
}

// End sends a signal, waits for the program to exit, and returns its exit code.
func (p *Program) End(sig os.Signal) int {
	_ = p.cmd.Process.Signal(sig) // the program may have exited already
	<-p.ended
	return p.cmd.ProcessState.ExitCode()
}

package server

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/pharos-registry/pharos/test/need"
)

// Program is another process that a test runs beside its servers.
type Program struct {
	cmd   *exec.Cmd
	log   string
	ended chan struct{}
}

// Spawn starts a program in dir. It is killed when the test ends, and the end of its output is
// shown if that has failed.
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
	if _ = out.Close(); err != nil {
		tb.Fatal(err)
	}
	go func() {
		_ = p.cmd.Wait() // End returns the code
		close(p.ended)
	}()
	tb.Cleanup(func() {
		if <-p.ended; tb.Failed() {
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

// End sends a signal, waits until the program has ended and returns its exit code.
func (p *Program) End(sig os.Signal) int {
	_ = p.cmd.Process.Signal(sig) // it may have ended by itself
	<-p.ended
	return p.cmd.ProcessState.ExitCode()
}

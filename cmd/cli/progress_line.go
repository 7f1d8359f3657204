package cli

import (
	"context"
	"io"
	"net/http/httptrace"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/pharos-registry/pharos/persistence/sleep"
)

// progressDelay is how long a command may produce no output before a progress line appears.
const progressDelay = time.Second

// showProgress displays a progress line whenever the command is silent, until done is called. It
// does nothing if standard error is not a terminal, or if the command is expected to wait.
func (cmd *Command) showProgress(ctx context.Context, c *Call) (_ context.Context, done func()) {
	if f, ok := c.Stderr.(*os.File); !ok || !term.IsTerminal(int(f.Fd())) || cmd.waitsByDesign(c) {
		return ctx, func() {}
	}
	return startProgressLine(ctx, c)
}

// waitsByDesign reports whether a command watches for changes or waits for user input, and so needs
// no progress line.
func (cmd *Command) waitsByDesign(c *Call) bool {
	switch cmd.verb() {
	case "watch", "edit":
		return true
	case "mirror":
		return !c.isOn("once")
	case "replicate":
		return !c.isOn("check")
	}
	_, interactive := stdinTerminal(c)
	return c.isOn("follow") || (isRolloutCommand(cmd.Name) && c.isOn("wait")) || (interactive && slices.Contains(c.Args, "-"))
}

// progressLine is the "Working" indicator. All output passes through it, so that the indicator can
// be erased before each write.
type progressLine struct {
	terminal io.Writer

	mu          sync.Mutex // also serializes writes
	lastOutput  time.Time  // time of the last output
	width       int        // width of the displayed line; 0 if erased
	partialLine io.Writer  // the writer with an unfinished line, such as a prompt
}

func startProgressLine(ctx context.Context, c *Call) (_ context.Context, done func()) {
	l, before := &progressLine{terminal: c.Stderr, lastOutput: time.Now()}, c.Process
	c.Stdout, c.Stderr = progressWriter{c.Stdout, l}, progressWriter{c.Stderr, l}
	running, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		sleep.Every(running, progressDelay/4, l.draw)
	})
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GetConn: func(string) { l.onRequest() }}), func() {
		stop()
		wg.Wait()
		l.mu.Lock()
		defer l.mu.Unlock()
		l.erase()
		c.Process = before
	}
}

func (l *progressLine) draw() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if silent := time.Since(l.lastOutput); silent >= progressDelay && l.partialLine == nil {
		text := "Working, " + silent.Truncate(time.Second).String() + " "
		_, _ = io.WriteString(l.terminal, "\r"+text+strings.Repeat(" ", max(l.width-len(text), 0)))
		l.width = max(l.width, len(text))
	}
}

func (l *progressLine) erase() {
	if l.width > 0 {
		_, _ = io.WriteString(l.terminal, "\r"+strings.Repeat(" ", l.width)+"\r")
		l.width = 0
	}
}

// onRequest is called for each HTTP request. A request implies that the user has responded to any
// prompt, so the progress line may be drawn again.
func (l *progressLine) onRequest() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.partialLine == l.terminal {
		l.partialLine, l.lastOutput = nil, time.Now()
	}
}

// progressWriter erases the progress line before each write to an output stream.
type progressWriter struct {
	to   io.Writer
	line *progressLine
}

func (w progressWriter) Write(b []byte) (int, error) {
	l := w.line
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(b) == 0 {
		return 0, nil
	}
	l.erase()
	n, err := w.to.Write(b)
	l.lastOutput, l.partialLine = time.Now(), w.to
	if b[len(b)-1] == '\n' {
		l.partialLine = nil
	}
	return n, err
}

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
)

// progressDelay is how long a command may produce no output before a progress line appears.
const busyAfter = time.Second

// showProgress displays a progress line on the terminal whenever the command is silent, until done
// is called.
func (cmd *Command) showProgress(ctx context.Context, c *Call) (_ context.Context, done func()) {
	if f, ok := c.Stderr.(*os.File); !ok || !term.IsTerminal(int(f.Fd())) || cmd.waitsByDesign(c) {
		return ctx, func() {}
	}
	return startBusyLine(ctx, c)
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
	_, typed := terminal(c)
	return c.isOn("follow") || typed && slices.Contains(c.Args, "-")
}

// progressLine is the "Working" indicator. All output passes through it, so that it can be erased
// first.
type busyLine struct {
	terminal io.Writer

	mu     sync.Mutex // also serializes writes
	since  time.Time  // time of the last output
	width  int        // width of the displayed line; 0 if erased
	midway io.Writer  // the writer with an unfinished line, such as a prompt
}

func startBusyLine(ctx context.Context, c *Call) (_ context.Context, done func()) {
	l, before := &busyLine{terminal: c.Stderr, since: time.Now()}, c.Process
	c.Stdout, c.Stderr = busyWriter{c.Stdout, l}, busyWriter{c.Stderr, l}
	running, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(busyAfter / 4)
		defer tick.Stop()
		for {
			select {
			case <-running.Done():
				return
			case <-tick.C:
				l.draw()
			}
		}
	})
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GetConn: func(string) { l.answered() }}), func() {
		stop()
		wg.Wait()
		l.mu.Lock()
		defer l.mu.Unlock()
		l.erase()
		c.Process = before
	}
}

func (l *busyLine) draw() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if silent := time.Since(l.since); silent >= busyAfter && l.midway == nil {
		text := "Working, " + silent.Truncate(time.Second).String() + " "
		_, _ = io.WriteString(l.terminal, "\r"+text+strings.Repeat(" ", max(l.width-len(text), 0)))
		l.width = max(l.width, len(text))
	}
}

func (l *busyLine) erase() {
	if l.width > 0 {
		_, _ = io.WriteString(l.terminal, "\r"+strings.Repeat(" ", l.width)+"\r")
		l.width = 0
	}
}

// onRequest is called for each HTTP request. A request implies that the user has completed any
// prompt line.
func (l *busyLine) answered() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.midway == l.terminal {
		l.midway, l.since = nil, time.Now()
	}
}

type busyWriter struct {
	to   io.Writer
	line *busyLine
}

func (w busyWriter) Write(b []byte) (int, error) {
	l := w.line
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(b) == 0 {
		return 0, nil
	}
	l.erase()
	n, err := w.to.Write(b)
	if l.since, l.midway = time.Now(), w.to; b[len(b)-1] == '\n' {
		l.midway = nil
	}
	return n, err
}

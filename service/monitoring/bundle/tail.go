package bundle

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"sync"
)

// Limits of a Tail.
const (
	maxLines      = 200
	maxLineLength = 2048 // bytes
)

// Tail retains the most recent warnings and errors of a log, regardless of the log's destination.
// Lower levels are excluded, because one such record contains the code for creating the first
// administrator.
type Tail struct {
	mu    sync.Mutex // guards lines
	lines []string
}

// Tee returns a logger that writes to log and to t.
func (t *Tail) Tee(log *slog.Logger) *slog.Logger {
	return slog.New(slog.NewMultiHandler(log.Handler(), slog.NewTextHandler(t, &slog.HandlerOptions{Level: slog.LevelWarn})))
}

// Write appends one log record, and drops the oldest if the Tail is full.
func (t *Tail) Write(p []byte) (int, error) {
	line := string(p)
	if len(p) > maxLineLength { // cut at a space, because Scrub would not recognize a partial secret
		line = string(p[:bytes.LastIndexByte(p[:maxLineLength], ' ')+1]) + "…\n"
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.lines) == maxLines {
		t.lines = slices.Delete(t.lines, 0, 1)
	}
	t.lines = append(t.lines, line)
	return len(p), nil
}

// String returns the retained records, oldest first.
func (t *Tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.Join(t.lines, "")
}

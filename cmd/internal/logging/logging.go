// Package logging opens the process log and other log files. Files are rotated by size, with a
// limit on their total size.
package logging

import (
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/DeRuina/timberjack"
	"golang.org/x/term"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/stall"
)

// Log is the process log.
type Log struct {
	*slog.Logger

	Level *slog.LevelVar // may be changed at run time
	file  io.Closer      // nil when logging to standard error
	out   *stall.Writer
}

// Close writes the pending lines and closes the log's file, if it has one.
func (l *Log) Close() error {
	if l.out != nil {
		if err := l.out.Flush(); err != nil {
			return fmt.Errorf("failed to write the log: %w", err)
		}
	}
	if l.file == nil {
		return nil
	}
	return l.file.Close()
}

// Open opens the log that cfg describes. If no file is configured, it writes to stderr. The
// automatic format is text on a terminal and JSON otherwise. While the destination blocks, lines
// wait in memory, and are dropped if there are too many.
func Open(cfg settings.Log, stderr *os.File) (*Log, error) {
	var (
		l                  = &Log{Level: new(slog.LevelVar)}
		w        io.Writer = stderr
		terminal           = term.IsTerminal(int(stderr.Fd()))
	)
	l.Level.Set(cfg.Level)
	if cfg.File != "" {
		f, err := OpenFile(cfg.File, cfg.MaxSize, cfg.MaxTotal)
		if err != nil {
			return nil, err
		}
		w, l.file, terminal = &fallbackWriter{primary: f, fallback: stderr}, f, false
	}
	o := &slog.HandlerOptions{Level: l.Level}
	newLogger := func(w io.Writer) *slog.Logger {
		if cfg.Format == settings.LogText || (cfg.Format == settings.LogAuto && terminal) {
			return slog.New(slog.NewTextHandler(w, o))
		}
		return slog.New(slog.NewJSONHandler(w, o))
	}
	l.out = &stall.Writer{Out: w, OnDrop: func(count int64) {
		newLogger(w).Error("dropped log lines because the log's destination was blocked", "count", count)
	}}
	l.Logger = newLogger(l.out)
	return l, nil
}

// OpenFile opens a log file that is rotated when it reaches the smaller of maxSize and maxTotal/2
// bytes, but never below 1 MiB. The file and its rotated copies together use at most maxTotal
// bytes, or 2 MiB if maxTotal is smaller.
func OpenFile(path string, maxSize, maxTotal int64) (io.WriteCloser, error) {
	// Check the path now: the library opens the file lazily, and its errors would be lost.
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o640) //nolint:gosec // the path is a setting
	if err != nil {
		return nil, fmt.Errorf("failed to open the log file: %w; create its directory or choose a writable path", err)
	}
	if err := f.Close(); err != nil {
		return nil, err
	}
	const mega = 1 << 20
	maxSize = max(min(maxSize, maxTotal/2), mega)
	return &timberjack.Logger{
		Filename:   path,
		MaxSize:    int(maxSize / mega),
		MaxBackups: int(max(maxTotal/maxSize-1, 1)), // 0 would keep every rotated file
		// Use nanoseconds, because the library treats rotated files with the same timestamp as one
		// file, and a burst can fill several files within its default precision of a millisecond.
		BackupTimeFormat: "2006-01-02T15-04-05.000000000",
	}, nil
}

// fallbackWriter writes to fallback when primary fails, so that a full disk does not silence the
// log.
type fallbackWriter struct{ primary, fallback io.Writer }

// Write writes p to primary, or else to fallback. It returns an error only if both fail.
func (w *fallbackWriter) Write(p []byte) (int, error) {
	if n, err := w.primary.Write(p); err == nil {
		return n, nil
	}
	return w.fallback.Write(p)
}

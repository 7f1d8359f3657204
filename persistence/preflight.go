package persistence

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/pharos-registry/pharos/persistence/jdbc"
)

// Foreign reports whether a file has content that does not begin as an SQLite database does.
// It is not for a process that has the database open: closing the file would release its locks.
func Foreign(path string) bool {
	const magic = "SQLite format 3\x00"
	f, err := os.Open(path) //nolint:gosec // the directory is a setting
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	head := make([]byte, len(magic))
	n, _ := io.ReadFull(f, head)
	return n > 0 && string(head) != magic
}

// PingExternal logs in to each database, and creates nothing. The error is for an invalid URL.
func PingExternal(ctx context.Context, sources []jdbc.Source) (states []SourceState, err error) {
	for i, s := range sources {
		targets, err := s.Targets()
		if err != nil {
			return states, fmt.Errorf("db.url.%d: %w", i, err)
		}
		for _, t := range targets {
			states = append(states, SourceState{Host: t.Addr, Down: logIn(ctx, t)})
		}
	}
	return states, nil
}

func logIn(ctx context.Context, t *jdbc.Target) error {
	const patience = 10 * time.Second
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if t.Create { // it need not exist yet
		t.Create, t.DBName = false, ""
	}
	link, err := newConnector(t, t.Addr, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	c, err := link.Connect(ctx)
	if err != nil {
		return err
	}
	return c.Close()
}

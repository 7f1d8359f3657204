package persistence

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
	"github.com/pharos-registry/pharos/persistence/jdbc"
)

// Foreign reports whether the file at path is something other than an SQLite database: it is
// nonempty and lacks the SQLite header. Do not call it while this process has the database open,
// because closing the file would release SQLite's locks.
func Foreign(path string) bool {
	const magic = "SQLite format 3\x00"
	f, err := os.Open(path) //nolint:gosec // the path comes from the settings
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	head := make([]byte, len(magic))
	n, _ := io.ReadFull(f, head)
	return n > 0 && string(head) != magic
}

// PingExternal tries to log in to each database host, without creating anything. It reports login
// failures in states, and returns an error only for an invalid URL.
func PingExternal(ctx context.Context, sources []jdbc.Source) (states []SourceState, err error) {
	for i, s := range sources {
		targets, err := s.Targets()
		if err != nil {
			return states, fmt.Errorf("db.url.%d: %w", i, err)
		}
		for _, t := range targets {
			loginErr := dbhost.LogIn(ctx, t)
			states = append(states, SourceState{Host: t.Addr, Down: loginErr})
		}
	}
	return states, nil
}

package persistence

import (
	"context"
	"fmt"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
	"github.com/pharos-registry/pharos/persistence/jdbc"
)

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

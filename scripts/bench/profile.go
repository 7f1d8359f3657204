package main

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"

	"golang.org/x/sync/errgroup"
)

// profileMisses saves a CPU profile of each read-only probe that missed its growth goal.
func (s *growthServer) profileMisses(ctx context.Context, dir, prefix string, d *axisResult, probes []probe) error {
	for i, p := range probes {
		if c := &d.curves[i]; dir == "" || p.writes || c.costGrowth() <= c.goal() {
			continue
		}
		file := filepath.Join(dir, strings.ReplaceAll(prefix+" "+p.name, " ", "-")+".pprof")
		if err := s.profile(ctx, p, file); err != nil {
			return fmt.Errorf("profile of %s: %w", p.name, err)
		}
		progress("the goal was missed: go tool pprof -top -cum %s", file)
	}
	return nil
}

// profile repeats a probe while the server records a CPU profile, and saves it to file.
func (s *growthServer) profile(ctx context.Context, p probe, file string) error {
	w, err := dial(ctx, s.host)
	if err != nil {
		return err
	}
	defer w.close()
	recording, done := context.WithCancel(ctx)
	var g errgroup.Group
	g.Go(func() error {
		defer done()
		return saveProfile(ctx, s.host, s.adminRequest(http.MethodGet, "/v3/admin/core/profile", "kind=cpu&seconds=3"), file)
	})
	g.Go(func() (err error) {
		for err == nil && recording.Err() == nil {
			_, err = p.call(w, 0, 1)
		}
		return err
	})
	return g.Wait() //nolint:wrapcheck // the caller adds the probe's name
}

package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/pharos-registry/pharos/service/base/peers"
)

// Every node with a directory runs the schedule, because it cannot know whether other nodes share
// that directory. A claim file makes the nodes that do share it take turns, so that the later ones
// find the backup of the current interval. A claim only saves work, so it never prevents a backup:
// it counts only while a reachable node confirms it, and for at most one interval.

const (
	// claimFormat is the name of a claim file, given the installation tag and a sequence number. It
	// matches partialFilePattern, so WriteFile removes the claims of killed processes.
	claimFormat = ".pharos-claim-%s-%d.part"
	// maxClaims limits the abandoned claim files that a node skips.
	maxClaims = 16
	// claimRetryInterval is the pause before a node checks another node's claim again.
	claimRetryInterval = time.Second
)

// claim is a claim file that this node has created, or is about to create.
type claim struct {
	name  string
	since time.Time
}

func (s *Service) holdsClaim(name string) bool {
	c := s.claim.Load()
	return c != nil && c.name == name && time.Since(c.since) < s.o.Interval
}

// awaitTurn waits until no other node of this installation runs the schedule in the same directory.
// It fails only if ctx is canceled. Otherwise, the caller must call release.
func (s *Service) awaitTurn(ctx context.Context, tag string) (release func(), _ error) {
	dir, ok := s.directory()
	usable := ok && os.MkdirAll(string(dir), 0o700) == nil
	for n := 0; usable && n < maxClaims; {
		name := fmt.Sprintf(claimFormat, tag, n)
		err := s.createClaim(dir, name)
		if err == nil {
			return func() {
				_ = os.Remove(filepath.Join(string(dir), name)) // a leftover file is skipped
				s.claim.Store(nil)
			}, nil
		}
		if !errors.Is(err, fs.ErrExist) {
			break // the backup itself reports an unusable directory
		}
		if s.isAbandoned(ctx, dir, name) {
			n++
			continue
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(claimRetryInterval):
		}
	}
	return func() {}, nil
}

// isAbandoned reports whether a claim file exists although no reachable node confirms it.
func (s *Service) isAbandoned(ctx context.Context, dir Directory, name string) bool {
	if holder, _ := peers.Locate(ctx, s.queries.claim, name, "the claim"); holder != "" {
		return false
	}
	_, err := os.Lstat(filepath.Join(string(dir), name)) // the holder may have just released the claim
	return !errors.Is(err, fs.ErrNotExist)
}

// createClaim creates a claim file. It returns fs.ErrExist if the file already exists.
func (s *Service) createClaim(dir Directory, name string) error {
	s.claim.Store(&claim{name, time.Now()})                                                           // first, so that the file never looks abandoned
	f, err := os.OpenFile(filepath.Join(string(dir), name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) //nolint:gosec // the operator configures the directory
	if err != nil {
		s.claim.Store(nil)
		return err
	}
	closeQuietly(f)
	return nil
}

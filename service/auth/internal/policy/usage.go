package policy

import (
	"context"
	"strings"
	"time"
)

const (
	// usageRetention is how long an account counts as used by SDKs. It covers monthly jobs.
	usageRetention = 35 * 24 * time.Hour
	// usagePrecision is the minimum time between writes for one account.
	usagePrecision = 24 * time.Hour
)

// usage is the record of an account that SDKs or scripts use.
type usage struct {
	Last int64 `json:"last"` // Unix milliseconds
}

func (u usage) isWithin(d time.Duration) bool { return time.Since(time.UnixMilli(u.Last)) < d }

// IsNoted reports whether NoteUse can be skipped for an account. It takes no lock.
func (s *Store) IsNoted(name string) bool {
	_, ok := s.noted.Load(name)
	return ok
}

// NoteUse records that an SDK or a script has used an account. StoreUsage performs the write.
func (s *Store) NoteUse(name string) {
	s.noted.Store(strings.Clone(name), nil)
	if !read(s.usage, name).isWithin(usagePrecision) {
		s.usageDue.Notify()
	}
}

// Used returns the accounts that SDKs use, in any order and possibly repeated. It lacks the accounts
// that other nodes have not stored yet.
func (s *Store) Used() (names []string) {
	for name := range s.noted.Range {
		names = append(names, name.(string))
	}
	if s.usage != nil {
		for k, u := range s.usage.Records {
			if valueOf(u.Value).isWithin(usageRetention) {
				names = append(names, k.Name)
			}
		}
	}
	return names
}

// StoreUsage stores the accounts passed to NoteUse, until ctx is canceled.
func (s *Store) StoreUsage(ctx context.Context) {
	tick := time.NewTicker(time.Minute)
	defer tick.Stop()
	for s.usage != nil {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-s.usageDue:
		}
		for name := range s.noted.Range {
			if err := s.storeUse(ctx, name.(string)); err != nil {
				s.log.Debug("failed to store the accounts that SDKs use; will retry", "error", err)
				break
			}
			s.noted.Delete(name)
		}
	}
}

func (s *Store) storeUse(ctx context.Context, name string) error {
	if read(s.usage, name).isWithin(usagePrecision) {
		return nil
	}
	return s.setUsage(ctx, name, usage{time.Now().UnixMilli()})
}

func (s *Store) forgetUse(ctx context.Context, name string) error {
	s.noted.Delete(name)
	if read(s.usage, name) == (usage{}) {
		return nil
	}
	return s.setUsage(ctx, name, usage{})
}

func (s *Store) setUsage(ctx context.Context, name string, next usage) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return update(ctx, s.usage, name, func(u *usage) error {
		*u = next
		return nil
	})
}

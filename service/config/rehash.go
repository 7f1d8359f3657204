package config

import (
	"context"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// rehashRetryInterval is how often the leader checks whether it can rehash the embedded database.
const rehashRetryInterval = 5 * time.Second

// contentDigestVersion returns the first LogVersion of the releases that compute MD5s from content.
func contentDigestVersion() int { return persistence.Since(persistence.CorrectDigests{}) }

// Rehash corrects the MD5s that earlier releases stored in the embedded database. In a
// cluster, the leader does this once all members are upgraded. It runs until ctx is canceled.
func (s *Service) Rehash(ctx context.Context) error {
	if s.o.Shared {
		return nil
	}
	done := false
	loop := service.LeaderLoop{Name: "config MD5 correction", Leads: s.o.Leads, Elected: s.o.Elected, Every: rehashRetryInterval, Log: s.o.Log}
	return loop.Run(ctx, func(ctx context.Context) error {
		if done || !s.o.Store.Supports(contentDigestVersion()) {
			return nil
		}
		if err := s.o.Store.Current(ctx); err != nil {
			return err
		}
		err := s.db.Rehash(ctx, s.o.Store.Write)
		done = err == nil
		return err
	})
}

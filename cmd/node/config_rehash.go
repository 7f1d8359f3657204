package node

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

// rehashEmbedded corrects the MD5s that earlier releases stored in the embedded database. In a
// cluster, the leader does this once all members are upgraded. It runs until ctx is canceled.
func (p *configPart) rehashEmbedded(ctx context.Context) error {
	db := p.store.embeddedDB
	if db != p.store.mainDB {
		return nil
	}
	done := false
	loop := service.LeaderLoop{Name: "config MD5 correction", Leads: p.cluster.isLeader, Elected: p.cluster.leaderChanged, Every: rehashRetryInterval, Log: p.env.log}
	return loop.Run(ctx, func(ctx context.Context) error {
		if done {
			return nil
		}
		if barrier := p.store.readBarrier(db); barrier != nil {
			if p.cluster.members.View().LogVersion() < contentDigestVersion() {
				return nil
			}
			if err := barrier(ctx); err != nil {
				return err
			}
		}
		err := db.Rehash(ctx, p.store.writer(db))
		done = err == nil
		return err
	})
}

package persistence

import (
	"context"
	"encoding/json"
	"errors"
	"time"
)

const (
	// Keys of the read cache's store documents.
	cacheOriginName = "origin"
	checkpointName  = "checkpoint"

	// maxTrustedAge is the age at which a read cache no longer shows that data has vanished, because
	// the history of ordinary deletions may have been purged since.
	maxTrustedAge = 24 * time.Hour
)

// cacheOrigin is what the read cache remembers about the external database across restarts.
type cacheOrigin struct {
	Database    string    `json:"database"`
	LastHistory int64     `json:"lastHistory"`
	HeldSince   time.Time `json:"heldSince,omitzero"`
}

// databaseName changes if the settings select other rows.
func (c *readCache) databaseName() string {
	e := c.src.external
	return e.sources[0].name + " " + e.sources[0].layoutSetting + e.layoutSetting
}

// loadOrigin trusts the read cache if it is a recent copy of the configured database. Otherwise, it
// discards the checkpoint.
func (c *readCache) loadOrigin(ctx context.Context) error {
	doc, err := c.db.storeDocument(ctx, cacheOriginName)
	synced, err2 := c.db.MovedAt(ctx)
	if err := errors.Join(err, err2); err != nil {
		return err
	}
	var o cacheOrigin
	if json.Unmarshal([]byte(doc.Body), &o) != nil || o.Database != c.databaseName() || time.Since(synced) > maxTrustedAge {
		return c.saveDocument(ctx, checkpointName, nil)
	}
	c.trusted.Store(true)
	if c.knownHistory = o.LastHistory; c.canHold() {
		c.hold.since = o.HeldSince
	}
	return nil
}

func (c *readCache) saveOrigin(ctx context.Context) error {
	c.mu.Lock()
	o := cacheOrigin{c.databaseName(), c.knownHistory, c.hold.since}
	c.mu.Unlock()
	return c.saveDocument(ctx, cacheOriginName, o)
}

// recordLastHistory remembers how far the history of the external database reaches.
func (c *readCache) recordLastHistory(ctx context.Context) error {
	last, err := c.src.LastHistory(ctx)
	if err != nil || !c.trusted.Load() {
		return err
	}
	c.mu.Lock()
	c.knownHistory = last
	c.mu.Unlock()
	return c.saveOrigin(ctx)
}

func (c *readCache) saveDocument(ctx context.Context, name string, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	doc, err := c.db.storeDocument(ctx, name)
	if err != nil || doc.Body == string(body) {
		return err
	}
	doc.Body = string(body)
	if err := putStoreDocument(ctx, c.db.Apply, doc); !errors.Is(err, ErrConflict) { // a concurrent caller saved it
		return err
	}
	return nil
}

// SaveCheckpoint stores v as JSON in the read cache, where a restore of the external database does
// not affect it. It does nothing if there is no read cache.
func (d *DB) SaveCheckpoint(ctx context.Context, v any) error {
	if c := d.readCache(); c != nil {
		return c.saveDocument(ctx, checkpointName, v)
	}
	return nil
}

// LoadCheckpoint decodes the value of the last SaveCheckpoint into v, if there is one.
func (d *DB) LoadCheckpoint(ctx context.Context, v any) error {
	c := d.readCache()
	if c == nil {
		return nil
	}
	doc, err := c.db.storeDocument(ctx, checkpointName)
	if err != nil || doc.Body == "" {
		return err
	}
	return json.Unmarshal([]byte(doc.Body), v)
}

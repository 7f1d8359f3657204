package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/pharos-registry/pharos/service/config/dbsync"
)

// Database provides the calls about data that an external database has lost.
type Database struct{ c *Client }

// Database returns the API for data that an external database has lost.
func (o Operations) Database() Database { return Database(o) }

// Missing returns the held data and the lost changes.
func (d Database) Missing(ctx context.Context) (dbsync.MissingReport, error) {
	return Do[dbsync.MissingReport](ctx, d.c, http.MethodGet, extPath+"/database/missing", nil)
}

// Accept stops serving the held data with the given digest, and moves its configs to the recycle bin.
func (d Database) Accept(ctx context.Context, digest string) error {
	return d.c.write(ctx, http.MethodPost, extPath+"/database/accept", url.Values{"expect": {digest}})
}

// WriteBack stores the held data with the given digest in the database, in as many requests as
// needed. After an error, the data that was not written is still held.
func (d Database) WriteBack(ctx context.Context, digest string) error {
	type progress struct {
		Remaining int
		Digest    string
	}
	for {
		out, err := Do[progress](ctx, d.c, http.MethodPost, extPath+"/database/write-back", url.Values{"expect": {digest}})
		if err != nil || out.Remaining == 0 {
			return err
		}
		digest = out.Digest
	}
}

// Dismiss stops reporting the lost changes with the given digest.
func (d Database) Dismiss(ctx context.Context, digest string) error {
	return d.c.write(ctx, http.MethodPost, extPath+"/database/dismiss", url.Values{"expect": {digest}})
}

// Takeover is the result of [Database.TakeOver].
type Takeover struct {
	Kept      string `json:"kept"`      // the server's directory that has the replaced copy, or "" if nothing was replaced
	HoldEnded bool   `json:"holdEnded"` // the hold on a cloned database has ended
}

// TakeOver makes the server the holder of the recovery copy, and ends the hold on a cloned database.
func (d Database) TakeOver(ctx context.Context) (Takeover, error) {
	return Do[Takeover](ctx, d.c, http.MethodPost, extPath+"/database/take-over", nil)
}

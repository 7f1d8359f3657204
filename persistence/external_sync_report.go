package persistence

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

// This file lets a node learn changes from its peers instead of the external database.

// ApplyReported serves the event of a peer's write, and passes it to the watchers. It performs no I/O. If it
// returns false, the caller must pass the config to [DB.Sync].
func (x *External) ApplyReported(e *Event) bool {
	t := x.tracker()
	if t == nil || !e.isCompleteWrite() || x.HistoryByTime() { // history IDs must follow the order of the writes
		return false
	}
	e.Cause = Reloaded
	return t.ApplyReported(t.writeOf(e))
}

// isCompleteWrite reports whether an event has arrived with all that its kind needs.
func (e *Event) isCompleteWrite() bool {
	v := versions{Main: e.Main, Grays: e.Grays}
	switch e.Kind {
	case ConfigChanged:
		return e.Main == nil && len(e.Grays) == 0
	case MainChanged:
		return e.Main != nil && v.isIntact()
	case MetadataChanged:
		return e.Main != nil
	case GrayChanged:
		return len(e.Grays) == 1 && v.isIntact()
	case GrayRemoved:
		return len(e.Grays) == 1
	default:
		return false
	}
}

// isIntact reports whether the content matches its digests. JSON alters text that is not UTF-8.
func (v versions) isIntact() bool {
	return (v.Main == nil || textutil.MD5(v.Main.Content) == v.Main.MD5) &&
		!slices.ContainsFunc(v.Grays, func(g Gray) bool { return textutil.MD5(g.Content) != g.MD5 })
}

// comparisonRequest and comparisonResponse are sent between nodes as JSON, so fields may only be added.
type comparisonRequest struct {
	Checksums *reconcile.Checksums `json:"checksums,omitempty"`
	Want      []ConfigKey          `json:"want,omitempty"`
	Tables    map[string]uint64    `json:"tables,omitempty"` // the checksum of each small table
}

type comparisonResponse struct {
	Listing  *reconcile.Listing    `json:"listing,omitempty"`
	Contents []versions            `json:"contents,omitempty"` // for the first configs of Want
	Tables   []reconcile.TableCopy `json:"tables,omitempty"`   // the tables whose checksums differ
}

// AnswerComparison responds to a request of a peer's [External.AdoptNewer], without reading the external database.
func (x *External) AnswerComparison(ctx context.Context, request []byte) ([]byte, error) {
	var q comparisonRequest
	r := comparisonResponse{Listing: &reconcile.Listing{}}
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	t := x.tracker()
	if t == nil || t.cache == nil {
		return json.Marshal(r)
	}
	r.Tables = t.DifferingTables(q.Tables)
	if q.Checksums != nil {
		r.Listing = t.ListDifferences(q.Checksums)
		r.Listing.Unlogged = x.HistoryLacksAttributes()
	}
	if len(q.Want) > 0 {
		_ = t.cache.flush(ctx, cacheReadTimeout) // the peer rejects content that differs from the listing
	}
	for size := 0; len(r.Contents) < len(q.Want) && size < limits.BatchBytes; {
		k := q.Want[len(r.Contents)]
		stored, err := t.cache.db.readVersions(ctx, []ConfigKey{k})
		if err != nil {
			return nil, err
		}
		r.Contents, size = append(r.Contents, stored[k]), size+stored[k].size()
	}
	return json.Marshal(r)
}

// AdoptNewer serves the data that is newer on one peer, if the external database is unavailable. call must
// deliver a request to the peer's [External.AnswerComparison].
func (x *External) AdoptNewer(ctx context.Context, call func(ctx context.Context, request []byte) ([]byte, error)) error {
	t := x.tracker()
	if t == nil || t.cache == nil || x.external.primary.Load() != nil {
		return nil
	}
	return errors.Join(t.adoptNewerTables(ctx, call), t.AdoptNewer(ctx, comparedPeer(call)))
}

func (t *tracker) adoptNewerTables(ctx context.Context, peer comparedPeer) error {
	var r comparisonResponse
	if err := callPeer(ctx, peer, &comparisonRequest{Tables: t.TableChecksums(smalltable.Names())}, &r); err != nil {
		return err
	}
	var changed []string
	for i := range r.Tables {
		if x := &r.Tables[i]; smalltable.Named(x.Name).Fits(x.Rows) && t.AdoptNewerRows(x) {
			changed = append(changed, x.Name)
		}
	}
	t.db.feed.emitTables(changed, Reloaded, nil)
	return nil
}

// comparedPeer implements reconcile.NewerPeer with requests to a peer's AnswerComparison.
type comparedPeer func(ctx context.Context, request []byte) ([]byte, error)

// List implements reconcile.NewerPeer.
func (p comparedPeer) List(ctx context.Context, own *reconcile.Checksums) (*reconcile.Listing, error) {
	r := comparisonResponse{Listing: &reconcile.Listing{}}
	err := callPeer(ctx, p, &comparisonRequest{Checksums: own}, &r)
	return r.Listing, err
}

// Served implements reconcile.NewerPeer.
func (p comparedPeer) Served(ctx context.Context, keys []reconcile.Key) (all []reconcile.Config, _ error) {
	var r comparisonResponse
	err := callPeer(ctx, p, &comparisonRequest{Want: configKeys(keys)}, &r)
	for i, v := range r.Contents[:min(len(r.Contents), len(keys))] {
		if !v.isIntact() {
			v = versions{} // differs from the listing
		}
		all = append(all, v.toConfig(ConfigKey(keys[i])))
	}
	return all, err
}

// callPeer sends a request as JSON, and decodes the response.
func callPeer(ctx context.Context, send func(context.Context, []byte) ([]byte, error), request, response any) error {
	body, err := json.Marshal(request)
	if err == nil {
		body, err = send(ctx, body)
	}
	if err == nil {
		err = json.Unmarshal(body, response)
	}
	return err
}

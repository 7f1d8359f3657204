package tracker

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/limits"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

// This file lets a node learn changes from its peers instead of the external database.

// ApplyReported serves the event of a peer's write, and passes it to the watchers. It performs no I/O. If it
// returns false, the caller must pass the config to [persistence.DB.Sync].
func (t *Tracker) ApplyReported(e *persistence.Event) bool {
	if !t.active.Load() || !isCompleteWrite(e) || t.db.HistoryByTime() { // history IDs must follow the order of the writes
		return false
	}
	e.Cause = persistence.Reloaded
	return t.state.ApplyReported(t.writeOf(e))
}

// isCompleteWrite reports whether an event has arrived with all that its kind needs.
func isCompleteWrite(e *persistence.Event) bool {
	v := persistence.Versions{Main: e.Main, Grays: e.Grays}
	switch e.Kind {
	case persistence.ConfigChanged:
		return e.Main == nil && len(e.Grays) == 0
	case persistence.MainChanged:
		return e.Main != nil && isIntact(v)
	case persistence.MetadataChanged:
		return e.Main != nil
	case persistence.GrayChanged:
		return len(e.Grays) == 1 && isIntact(v)
	case persistence.GrayRemoved:
		return len(e.Grays) == 1
	default:
		return false
	}
}

// isIntact reports whether the content matches its digests. JSON alters text that is not UTF-8.
func isIntact(v persistence.Versions) bool {
	return (v.Main == nil || textutil.MD5(v.Main.Content) == v.Main.MD5) &&
		!slices.ContainsFunc(v.Grays, func(g persistence.Gray) bool { return textutil.MD5(g.Content) != g.MD5 })
}

// comparisonRequest and comparisonResponse are sent between nodes as JSON, so fields may only be added.
type comparisonRequest struct {
	Checksums *reconcile.Checksums    `json:"checksums,omitempty"`
	Want      []persistence.ConfigKey `json:"want,omitempty"`
	Tables    map[string]uint64       `json:"tables,omitempty"` // the checksum of each small table
}

type comparisonResponse struct {
	Listing  *reconcile.Listing     `json:"listing,omitempty"`
	Contents []persistence.Versions `json:"contents,omitempty"` // for the first configs of Want
	Tables   []reconcile.TableCopy  `json:"tables,omitempty"`   // the tables whose checksums differ
}

// AnswerComparison responds to a request of a peer's [Tracker.AdoptNewer], without reading the external database.
func (t *Tracker) AnswerComparison(ctx context.Context, request []byte) ([]byte, error) {
	var q comparisonRequest
	r := comparisonResponse{Listing: &reconcile.Listing{}}
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	if t.cache == nil {
		return json.Marshal(r)
	}
	r.Tables = t.state.DifferingTables(q.Tables)
	if q.Checksums != nil {
		r.Listing = t.state.ListDifferences(q.Checksums)
		r.Listing.Unlogged = t.db.HistoryLacksAttributes()
	}
	if len(q.Want) > 0 {
		_ = t.cache.flush(ctx, cacheReadTimeout) // the peer rejects content that differs from the listing
	}
	for size := 0; len(r.Contents) < len(q.Want) && size < limits.BatchBytes; {
		k := q.Want[len(r.Contents)]
		stored, err := t.cache.file.Versions(ctx, k)
		if err != nil {
			return nil, err
		}
		r.Contents, size = append(r.Contents, stored), size+stored.Size()
	}
	return json.Marshal(r)
}

// AdoptNewer serves the data that is newer on one peer, if the external database is unavailable. call must
// deliver a request to the peer's [Tracker.AnswerComparison].
func (t *Tracker) AdoptNewer(ctx context.Context, call func(ctx context.Context, request []byte) ([]byte, error)) error {
	if t.cache == nil || t.source.Outage() == nil {
		return nil
	}
	return errors.Join(t.adoptNewerTables(ctx, call), t.state.AdoptNewer(ctx, comparedPeer(call)))
}

func (t *Tracker) adoptNewerTables(ctx context.Context, peer comparedPeer) error {
	var r comparisonResponse
	if err := callPeer(ctx, peer, &comparisonRequest{Tables: t.state.TableChecksums(smalltable.Names())}, &r); err != nil {
		return err
	}
	var changed []string
	for i := range r.Tables {
		if x := &r.Tables[i]; smalltable.Named(x.Name).Fits(x.Rows) && t.state.AdoptNewerRows(x) {
			changed = append(changed, x.Name)
		}
	}
	t.source.EmitTables(changed)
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
		if !isIntact(v) {
			v = persistence.Versions{} // differs from the listing
		}
		all = append(all, v.ToConfig(persistence.ConfigKey(keys[i])))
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

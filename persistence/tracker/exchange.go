package tracker

import (
	"context"
	"encoding/json"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/limits"
	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

// exchangeRequest and exchangeResponse are sent between nodes as JSON, so fields may only be added.
type exchangeRequest struct {
	reconcile.HoldRequest

	Want []persistence.ConfigKey `json:"want,omitempty"` // requests only the content of these configs
}

type exchangeResponse struct {
	reconcile.HoldPage

	Tables   []persistence.TableRows `json:"tables,omitempty"`
	Contents []persistence.Versions  `json:"contents,omitempty"` // for the first configs of Want
}

// AnswerExchange responds to a request of a peer's [Tracker.Exchange]. differs reports that the peer has
// another hold, so that this node should call Exchange too.
func (t *Tracker) AnswerExchange(ctx context.Context, request []byte) (response []byte, differs bool, _ error) {
	var q exchangeRequest
	var r exchangeResponse
	if err := json.Unmarshal(request, &q); err != nil || t.cache == nil {
		return []byte("{}"), false, err
	}
	for size := 0; len(r.Contents) < len(q.Want) && size < limits.BatchBytes; {
		v, err := t.source.HeldVersions(ctx, q.Want[len(r.Contents)])
		if err != nil {
			return nil, false, err
		}
		r.Contents, size = append(r.Contents, v), size+v.Size()
	}
	if q.Want == nil {
		isCurrent := q.Scan && t.Sync(persistence.OnPrimary(ctx), &persistence.SyncScope{Modified: true, Tables: true}) == nil
		if t.state.Merge(q.Decisions) {
			_ = t.review(persistence.OnPrimary(ctx)) // each poll reviews a hold
		}
		r.HoldPage = t.state.DescribeHold(&q.HoldRequest, isCurrent)
		if r.Pages > 0 {
			r.Tables = t.source.HeldTables()
		}
	}
	response, err := json.Marshal(r)
	return response, r.Pages > 0, err
}

// exchangePeer implements reconcile.Peer with requests to a peer's AnswerExchange.
type exchangePeer struct {
	tracker *Tracker
	send    func(ctx context.Context, request []byte) ([]byte, error)
}

func (p exchangePeer) call(ctx context.Context, q *exchangeRequest) (r exchangeResponse, _ error) {
	err := callPeer(ctx, p.send, q, &r)
	return r, err
}

// Exchange adopts the held data, the lost changes and the operators' decisions of one peer, and passes
// on this node's decisions. call must deliver a request to the peer's [Tracker.AnswerExchange]. With scan,
// the peer first looks for changes.
func (t *Tracker) Exchange(ctx context.Context, scan bool, call func(ctx context.Context, request []byte) ([]byte, error)) error {
	if t.cache == nil {
		return nil
	}
	if err := t.state.Exchange(ctx, exchangePeer{t, call}, scan); err != nil {
		return err
	}
	_ = t.lookAtHeldTables(persistence.OnPrimary(ctx)) // the peer may have ended the hold; each poll looks again
	return nil
}

// Hold implements reconcile.Peer. It also offers the peer's held tables to the tracker.
func (p exchangePeer) Hold(ctx context.Context, q *reconcile.HoldRequest) (*reconcile.HoldPage, error) {
	r, err := p.call(ctx, &exchangeRequest{HoldRequest: *q})
	if err != nil {
		return nil, err
	}
	var changed []string
	for _, x := range r.Tables {
		if table := smalltable.Named(x.Table); table.Cols == x.Columns && table.Fits(x.Rows) && p.tracker.state.AdoptTable(x.Table, x.Rows, r.HeldSince) {
			changed = append(changed, x.Table)
		}
	}
	p.tracker.source.EmitTables(changed)
	return &r.HoldPage, nil
}

// Contents implements reconcile.Peer.
func (p exchangePeer) Contents(ctx context.Context, keys []reconcile.Key) (all []reconcile.Config, _ error) {
	_ = p.tracker.cache.flush(ctx, cacheReadTimeout) // held content that overflows the queue must be fetched again
	r, err := p.call(ctx, &exchangeRequest{Want: configKeys(keys)})
	for i, v := range r.Contents[:min(len(r.Contents), len(keys))] {
		if v.Main == nil || textutil.MD5(v.Main.Content) != v.Main.MD5 {
			v = persistence.Versions{}
		}
		for j := range v.Grays {
			v.Grays[j].ID = 0 // the database may reuse it
		}
		all = append(all, v.ToConfig(persistence.ConfigKey(keys[i])))
	}
	return all, err
}

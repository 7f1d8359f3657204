package reconcile

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// Nodes exchange their holds, so that a hold is one decision of the cluster. The history ends the
// hold of a config on every node, because each way out adds a row.

// offerPageSize is the approximate number of held configs in one response.
const offerPageSize = 5000

// HoldRequest asks a peer for a page of its hold. It is sent as JSON, so fields may only be added.
type HoldRequest struct {
	Decisions Decisions     `json:"decisions"`
	Uptime    time.Duration `json:"uptime"`
	Scan      bool          `json:"scan,omitempty"` // the peer must first look for changes
	Checksum  uint64        `json:"checksum"`       // of the sender's hold
	Page      int64         `json:"page,omitempty"`
}

// HoldPage is the response to a HoldRequest.
type HoldPage struct {
	Memory

	Uptime   time.Duration `json:"uptime"` // 0 if the node cannot tell what has vanished
	Checksum uint64        `json:"checksum"`
	Losses   []Undone      `json:"losses,omitempty"`
	Pages    int64         `json:"pages,omitempty"` // 0 if the checksums are equal
	Offers   []Offer       `json:"offers,omitempty"`
}

// Offer describes a held config.
type Offer struct {
	Key      Key    `json:"key"`
	MD5      string `json:"md5"`
	Modified int64  `json:"modified"`
	Outdated bool   `json:"outdated,omitempty"`
}

// Peer is another node.
type Peer interface {
	// Hold returns the result of the peer's DescribeHold.
	Hold(ctx context.Context, q *HoldRequest) (*HoldPage, error)
	// Contents returns the held configs for a prefix of keys, in order. Stored is zero if the peer lacks the
	// content.
	Contents(ctx context.Context, keys []Key) ([]Config, error)
}

// Merge adopts a peer's decisions, and reports whether a review is needed to carry them out.
func (t *Tracker) Merge(d Decisions) (changed bool) {
	t.locked(func() { changed = t.state.Merge(d) })
	if changed {
		t.node.Schedule(SaveCheckpoint)
	}
	return changed
}

// holdChecksum is equal on nodes that hold the same data. t.mu must be held.
func (t *Tracker) holdChecksum() (sum uint64) {
	for k := range t.state.Held {
		sum += Hash(k.Tenant, k.Group, k.DataID, t.state.Served[k].MD5)
	}
	for _, table := range t.state.HeldTables {
		sum += Hash(table)
	}
	return sum
}

// hasWitnessed reports whether a peer with the given uptime kept running while this node was stopped.
// t.mu must be held.
func (t *Tracker) hasWitnessed(uptime time.Duration) bool {
	return uptime > t.node.Now().Sub(t.stoppedAt)
}

// DescribeHold responds to a peer. isCurrent means that this node has just looked for changes.
func (t *Tracker) DescribeHold(q *HoldRequest, isCurrent bool) HoldPage {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.state
	r := HoldPage{Memory: s.Memory, Checksum: t.holdChecksum(), Losses: s.Losses(t.node.Now())}
	if isCurrent && s.Trusted && s.HoldTime > 0 {
		r.Uptime = t.node.Now().Sub(t.started)
	}
	if r.Checksum == q.Checksum {
		return r
	}
	r.Pages = int64(len(s.Held)/offerPageSize + 1)
	for k, h := range s.Held {
		// The ID assigns a config to a page. A doubted config is not offered to a peer that was running when the
		// config vanished, because that peer's own decision counts.
		if v := s.Served[k]; v.ID%r.Pages == q.Page && (!h.Doubted || !t.hasWitnessed(q.Uptime)) {
			r.Offers = append(r.Offers, Offer{k, v.MD5, v.Modified, h.Outdated})
		}
	}
	return r
}

// Exchange adopts the held configs, the lost changes and the decisions of a peer.
func (t *Tracker) Exchange(ctx context.Context, peer Peer, scan bool) error {
	q, doubted := t.newExchangeRequest(scan)
	first, err := peer.Hold(ctx, q)
	if err != nil {
		return err
	}
	if t.Merge(first.Decisions) {
		_ = t.Review(ctx) // after a failure, the next poll reviews the hold again
	}
	t.adoptHold(first)
	for r := first; q.Page < r.Pages; {
		for _, o := range r.Offers {
			delete(doubted, o.Key)
		}
		if err := t.adoptConfigs(ctx, peer, r); err != nil {
			return err
		}
		q.Page++
		q.Scan = false
		if q.Page < r.Pages {
			// Give up if the peer's hold has changed since the first page.
			if r, err = peer.Hold(ctx, q); err != nil || r.Checksum != first.Checksum {
				return err
			}
		}
	}
	if first.Uptime == 0 || first.Pages == 0 { // the peer cannot tell what has vanished, or both holds are equal
		return nil
	}
	// doubted is left with the configs that the peer did not offer.
	return t.dropOverruled(ctx, doubted, first.Uptime)
}

func (t *Tracker) newExchangeRequest(scan bool) (_ *HoldRequest, doubted Hints) {
	t.mu.Lock()
	defer t.mu.Unlock()
	doubted = Hints{}
	for k, h := range t.state.Held {
		if h.Doubted {
			doubted[k] = 0
		}
	}
	return &HoldRequest{Decisions: t.state.Decisions, Uptime: t.node.Now().Sub(t.started), Scan: scan, Checksum: t.holdChecksum()}, doubted
}

// dropOverruled stops serving the doubted configs in keys, which a peer does not hold. It does so only if the
// peer's uptime shows that the peer was running when they vanished, and so saw them being deleted.
func (t *Tracker) dropOverruled(ctx context.Context, keys Hints, uptime time.Duration) error {
	if err := t.Look(ctx, keys, true); err != nil { // the rows may be back instead
		return err
	}
	for _, k := range sortedKeys(keys) {
		t.replace(&Change{Key: k}, func() bool {
			overruled := t.state.Held[k].Doubted && t.hasWitnessed(uptime)
			if overruled {
				t.state.Set(k, Version{})
			}
			return overruled
		})
	}
	return nil
}

// replace calls update with t.mu held, and carries out c if update returns true.
func (t *Tracker) replace(c *Change, update func() bool) {
	defer t.node.Lock(c.Key)()
	defer t.lockEvents(c.Key)()
	t.mu.Lock()
	changed := update()
	if changed {
		t.store(*c)
	}
	t.mu.Unlock()
	if changed {
		t.node.Emit(*c)
		t.node.Schedule(SaveCheckpoint)
	}
}

// adoptHold adopts everything in r other than configs.
func (t *Tracker) adoptHold(r *HoldPage) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s, now := t.state, t.node.Now()
	s.AddLosses(r.Losses, now)
	if !s.CanHold(r.HeldSince, now) {
		return
	}
	if s.IsHolding() {
		s.Backdate(r.HeldSince)
	}
	if r.Rewind.isOpen() && t.started.After(r.Rewind.Noticed) && !s.Rewind.isOpen() {
		// This node's own floor is newer than the rewind, and would make new rows look restored.
		s.Rewind, s.Floor = r.Rewind, r.Floor
	}
}

// AdoptTable holds a table that a peer has held since the given time, and reports whether it did. It does nothing
// if this node has ever had rows of the table, because the node has then made its own decision about it.
func (t *Tracker) AdoptTable(name string, rows [][]string, since time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, isKnown := t.tables[name]; isKnown || !t.state.CanHold(since, t.node.Now()) {
		return false
	}
	t.state.HoldTable(name, since)
	t.storeTable(name, rows)
	return true
}

// wants reports whether an offered version should replace what this node serves. t.mu must be held.
func (t *Tracker) wants(o Offer, since time.Time) bool {
	served := t.state.Served[o.Key]
	h, held := t.state.Held[o.Key]
	switch {
	case !t.state.CanHold(since, t.node.Now()), t.unsentCount[o.Key] > 0 && !held:
		return false
	case !held:
		return !served.HasMain
	case o.MD5 == served.MD5:
		return t.node.Lacks(o.Key)
	case o.Outdated != h.Outdated: // prefer the version that is not outdated
		return h.Outdated
	}
	// Prefer the newer version. The MD5 breaks a tie in the same way on every node.
	return cmp.Or(cmp.Compare(o.Modified, served.Modified), cmp.Compare(o.MD5, served.MD5)) > 0
}

func (t *Tracker) adoptConfigs(ctx context.Context, peer Peer, r *HoldPage) error {
	slices.SortFunc(r.Offers, func(a, b Offer) int { return CompareKeys(a.Key, b.Key) })
	unnoticed := Hints{} // the offered configs that this node has not found to be missing yet
	for _, o := range r.Offers {
		if t.Served(o.Key).HasMain && !t.IsHeld(o.Key) {
			unnoticed[o.Key] = 0
		}
	}
	if err := t.Look(ctx, unnoticed, true); err != nil {
		return err
	}
	var wanted []Offer
	t.locked(func() { wanted = slices.DeleteFunc(r.Offers, func(o Offer) bool { return !t.wants(o, r.HeldSince) }) })
	for len(wanted) > 0 {
		n, err := t.adoptBatch(ctx, peer, r, wanted[:min(len(wanted), batchSize)])
		if err != nil || n == 0 {
			return err
		}
		wanted = wanted[n:]
	}
	return nil
}

// adoptBatch fetches the content of offers and holds them. It returns how many of the offers the peer's response
// covered. It skips a config that has a deletion among the history rows that the peer has not read yet.
func (t *Tracker) adoptBatch(ctx context.Context, peer Peer, r *HoldPage, offers []Offer) (n int, _ error) {
	l, end := t.beginLook(nil, true)
	defer end()
	keys := make([]Key, len(offers))
	for i := range offers {
		keys[i] = offers[i].Key
	}
	fetched, err := peer.Contents(ctx, keys)
	if err != nil {
		return 0, err
	}
	rows, err := t.db.Rows(ctx, keys, r.Position, true)
	if err != nil {
		return 0, err
	}
	n = min(len(fetched), len(offers))
	for i, c := range fetched[:n] {
		o := offers[i]
		c.Rows = rows[o.Key]
		if c.Stored.MD5 != o.MD5 || slices.ContainsFunc(c.Rows, func(r Row) bool { return r.Op == Delete }) {
			continue
		}
		change := &Change{Key: o.Key, Content: c.Content}
		t.replace(change, func() bool {
			adopt := !l.overtaken[o.Key] && t.wants(o, r.HeldSince)
			if adopt {
				change.Records = t.state.adopt(&c, holding{Outdated: o.Outdated}, r.HeldSince, t.node.Now())
			}
			return adopt
		})
	}
	return n, nil
}

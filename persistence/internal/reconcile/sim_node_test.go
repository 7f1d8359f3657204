package reconcile

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"
)

var errSimulated = errors.New("simulated failure")

// disk is a node's local copy. Its checkpoint lags behind its configs.
type disk struct {
	configs      map[Key]Version
	unsent, sent []Record
	checkpoint   *Checkpoint
}

// process is one run of a node. It implements Node and Peer, and calls the tracker as package
// persistence does.
type process struct {
	*disk

	sim     *simulation
	number  int
	tracker *Tracker
	clients map[Key]Version // what the node has emitted
	locked  map[Key]bool
	busy    map[string]bool // the background loops that are at work
	due     [SaveCheckpoint + 1]bool
	cursor  Mark

	isKilled, seesDump bool
}

func (s *simulation) start(number int, d *disk) {
	p := &process{disk: d, sim: s, number: number, clients: maps.Clone(d.configs), locked: map[Key]bool{}, busy: map[string]bool{}, seesDump: s.isLoading}
	p.tracker = NewTracker(connection{p}, p, slog.New(slog.DiscardHandler), s.holdTime)
	p.tracker.Load(maps.Clone(d.configs), nil)
	if d.checkpoint != nil {
		var unsent []Key
		for _, r := range d.unsent {
			unsent = append(unsent, r.Key)
		}
		p.tracker.Resume(d.checkpoint, unsent)
	}
	s.nodes[number] = p
}

// roundTrip lets other tasks run, and sometimes fails.
func (p *process) roundTrip() error {
	p.sim.yield()
	if p.isKilled || (p.sim.hasFaults && p.sim.oneIn(40)) {
		return errSimulated
	}
	return nil
}

// Now returns a different time on each node.
func (p *process) Now() time.Time {
	return p.sim.now.Add(time.Duration(p.number) * 300 * time.Millisecond)
}

func (p *process) Lock(k Key) func() {
	for p.sim.yield(); p.locked[k]; {
		p.sim.yield()
	}
	p.locked[k] = true
	return func() { p.locked[k] = false }
}

func (p *process) changed(v Version, c Change) Version {
	next, _ := c.Content.(Version)
	switch c.Part {
	case Whole:
		v = next
	case Main:
		next.Canaries = v.Canaries
		v = next
	case OneCanary:
		v.Canaries = WithCanary(v.Canaries, next.Canaries[0])
	case Metadata:
		v.ID = p.ParkedID(c.Key)
	case Nothing:
	}
	return v
}

func (p *process) Emit(c Change) {
	if p.isKilled || c.Superseded {
		return
	}
	old := p.clients[c.Key]
	v := p.changed(old, c)
	p.clients[c.Key] = v
	for _, canary := range []string{"", beta} {
		if was, is := old.md5Of(canary), v.md5Of(canary); was != is {
			p.sim.logf("node %d serves %v instead of %q", p.number, revision{c.Key, canary, is}, was)
			p.sim.retired = append(p.sim.retired, revision{c.Key, canary, was})
		}
	}
	if c.Found {
		p.report(c.Key, nil)
	}
}

func (p *process) Store(c Change) bool {
	if p.isKilled {
		return false
	}
	for _, r := range c.Records {
		if r.Op != Insert && p.configs[r.Key].md5Of(r.Canary) != r.MD5 {
			r.Op = ""
		}
		p.unsent = append(p.unsent, r)
	}
	p.configs[c.Key] = p.changed(p.configs[c.Key], c)
	if !p.configs[c.Key].Exists() {
		delete(p.configs, c.Key)
	}
	return true
}

func (p *process) Schedule(task Task) {
	p.due[task] = true
	if task == ReopenRecords && !p.isKilled {
		p.unsent, p.sent = slices.Concat(p.sent, p.unsent), nil
		for i := range p.unsent {
			p.unsent[i].Keep, p.unsent[i].FromDump = true, false
		}
	}
}

func (p *process) HeldContent(_ context.Context, k Key) Content { return p.configs[k] }
func (p *process) ParkedID(k Key) int64                         { return 1<<52 + int64(slices.Index(p.sim.keys, k)) }
func (*process) StoreTable(string, [][]string, []Edit)          {}
func (*process) Lacks(Key) bool                                 { return false }

func (p *process) Hold(ctx context.Context, q *HoldRequest) (*HoldPage, error) {
	isCurrent := q.Scan && p.compareAll(ctx) == nil
	p.tracker.Merge(q.Decisions)
	return new(p.tracker.DescribeHold(q, isCurrent)), p.roundTrip()
}

func (p *process) Contents(_ context.Context, keys []Key) ([]Config, error) {
	all := make([]Config, len(keys))
	for i, k := range keys {
		if p.tracker.IsHeld(k) {
			all[i] = Config{Key: k, Stored: p.configs[k], Content: p.configs[k]}
		}
	}
	return all, p.roundTrip()
}

func (p *process) List(_ context.Context, own *Checksums) (*Listing, error) {
	return p.tracker.ListDifferences(own), p.roundTrip()
}

func (p *process) Served(_ context.Context, keys []Key) ([]Config, error) {
	all := make([]Config, len(keys))
	for i, k := range keys {
		all[i] = Config{Key: k, Stored: p.configs[k], Content: p.configs[k]}
	}
	return all, p.roundTrip()
}

// report tells the peers about a change, late or never. w is nil for a change that the node has only found.
func (p *process) report(k Key, w *Write) {
	for _, peer := range p.sim.nodes {
		if peer == p || !peer.tracker.IsFilled() || p.sim.oneIn(4) {
			continue
		}
		p.sim.spawn(func(ctx context.Context) {
			for !p.sim.oneIn(4) {
				p.sim.yield()
			}
			if w == nil {
				_ = peer.tracker.Look(ctx, Hints{k: Repeat}, true)
				return
			}
			received := *w
			if p.sim.trustsReports {
				received.Logged = peer.tracker.Served(k).MD5
			}
			if !peer.tracker.ApplyReported(&received) {
				_ = peer.tracker.Look(ctx, Hints{k: 0}, true)
			}
		})
	}
}

// write publishes a version, or deletes it if the content is empty.
func (p *process) write(ctx context.Context, r revision) {
	if p.tracker.IsFilled() && p.tryWrite(ctx, r, false) && p.tracker.Look(ctx, Hints{r.key: 0}, false) == nil {
		_ = p.sendRecords(ctx, func(k Key) bool { return k == r.key })
		p.tryWrite(ctx, r, true)
	}
}

func (p *process) tryWrite(ctx context.Context, r revision, isRetry bool) (needsRetry bool) {
	k, at := r.key, wholeSeconds(p.Now())
	defer p.Lock(k)()
	if p.roundTrip() != nil || p.seesDump {
		return false
	}
	tx, part, locked := p.sim.db.clone(), Main, []string{r.canary}
	if r.canary != "" {
		part = OneCanary
	} else if r.content == "" {
		part, locked = Whole, []string{"", beta}
	}
	if v := p.configs[k]; p.tracker.IsHeld(k) && !tx.configs[k].HasMain {
		tx.set(k, "", v.MD5, v.Modified)
		tx.set(k, beta, cmp.Or(tx.configs[k].md5Of(beta), v.md5Of(beta)), at)
	}
	for _, canary := range locked {
		if ok, _ := p.tracker.CheckWrite(ctx, tx, k, canary, tx.configs[k].md5Of(canary), isRetry); !ok {
			return true
		}
	}
	if (r.content == "" && tx.configs[k].md5Of(r.canary) == "") || p.sim.oneIn(20) {
		return false
	}
	replaced := tx.configs[k].MD5
	row := tx.write(k, r.canary, r.content, at)
	v := tx.configs[k]
	p.sim.db = tx
	p.sim.logf("node %d writes %v in row %v", p.number, r, row)
	if p.roundTrip() != nil { // the commit is not acknowledged
		return false
	}
	if part == OneCanary {
		v.Canaries = []Canary{{Name: beta, MD5: r.content}}
	}
	w := Write{Key: k, Part: part, Content: v, Written: v, Row: row}
	if part != OneCanary {
		w.Logged = replaced
	}
	p.tracker.Commit(new(w))
	p.report(k, &w)
	return false
}

func (p *process) sendRecords(ctx context.Context, match func(Key) bool) error {
	if p.roundTrip() != nil || p.seesDump {
		return errSimulated
	}
	db, records := p.sim.db, slices.DeleteFunc(slices.Clone(p.unsent), func(r Record) bool { return !match(r.Key) })
	outcomes, err := p.tracker.Resolve(ctx, db, records)
	for i, o := range outcomes {
		r := records[i]
		p.sim.logf("node %d resolves %s %v as %q (purged: %t, lost: %v)", p.number, r.Op, revision{r.Key, r.Canary, r.MD5}, o.Op, o.Purged, o.Lost)
		if o.Purged {
			r.MD5 = purgedMD5
		} else if r.FromDump {
			p.sent = append(p.sent, r)
		}
		if o.Op != "" {
			db.addRow(r.Key, Row{Op: o.Op, Canary: r.Canary, MD5: r.MD5, Direct: true}, wholeSeconds(p.Now()))
		}
		p.tracker.MarkSent(r.Key)
	}
	p.unsent = slices.DeleteFunc(p.unsent, func(r Record) bool { return match(r.Key) })
	return err
}

func (p *process) compareAll(ctx context.Context) error {
	d, err := connection{p}.read(ctx)
	if err != nil {
		return err
	}
	found := Hints{}
	for _, k := range p.sim.keys {
		if v := p.tracker.Served(k); !v.SameRow(d.configs[k]) || !v.sameContent(d.configs[k]) {
			found[k] = 0
		}
	}
	return p.tracker.Look(ctx, found, false)
}

func (p *process) poll(ctx context.Context) {
	d, err := connection{p}.read(ctx)
	if err != nil {
		return
	}
	if !p.tracker.IsFilled() {
		if p.compareAll(ctx) == nil && p.tracker.Review(ctx) == nil {
			p.tracker.MarkFilled(d.end(), true)
			p.cursor = d.end()
		}
		return
	}
	var rows []Entry
	h := d.describeHistory(p.cursor)
	for _, r := range d.history {
		if r.NID > h.Reached {
			rows = append(rows, Entry{r.Mark, r.key})
		}
	}
	if p.tracker.FollowHistory(ctx, After(d.end()), rows, !h.Intact) == nil {
		p.cursor = d.end()
	}
}

func (p *process) runTasks(ctx context.Context) {
	due := p.due
	clear(p.due[:])
	if due[SaveCheckpoint] && !p.isKilled {
		p.checkpoint = p.tracker.Checkpoint()
	}
	if p.tracker.LookAtRequested(ctx) != nil || (due[CompareAll] && p.compareAll(ctx) != nil) {
		p.Schedule(CompareAll)
	}
	if due[SendRecords] && !p.tracker.IsRewinding() && p.sendRecords(ctx, func(Key) bool { return true }) != nil {
		p.Schedule(SendRecords)
	}
}

// tick starts an iteration of each background loop that is idle.
func (p *process) tick() {
	loop := func(name string, fn func(context.Context)) {
		if !p.busy[name] && !p.isKilled {
			p.busy[name] = true
			p.sim.spawn(func(ctx context.Context) { fn(ctx); p.busy[name] = false })
		}
	}
	loop("poll", p.poll)
	loop("tasks", p.runTasks)
}

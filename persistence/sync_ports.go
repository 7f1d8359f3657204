package persistence

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

// trackedDatabase implements reconcile.Database.
type trackedDatabase struct{ *tracker }

// Snapshot implements reconcile.Database.
func (t trackedDatabase) Snapshot(ctx context.Context, read func(context.Context) error) error {
	if t.cache != nil && t.cache.isStarting.Load() { // no client is waiting yet, so the queue need not overflow
		_ = t.cache.flush(ctx, writeTimeout)
	}
	return t.db.external.snapshot(ctx, read)
}

// Configs implements reconcile.Database.
func (t trackedDatabase) Configs(ctx context.Context, keys []reconcile.Key) ([]reconcile.Config, error) {
	stored, err := t.db.readVersions(OnPrimary(ctx), configKeys(keys))
	if errors.Is(err, errBatchFull) {
		return nil, reconcile.ErrTooLarge
	}
	all := make([]reconcile.Config, len(keys))
	for i, k := range keys {
		all[i] = stored[ConfigKey(k)].toConfig(ConfigKey(k))
	}
	return all, err
}

// Digests implements reconcile.Database.
func (t trackedDatabase) Digests(ctx context.Context, keys []reconcile.Key) (map[reconcile.Key]reconcile.Version, error) {
	all := make(map[reconcile.Key]reconcile.Version, len(keys))
	if len(keys) == 0 {
		return all, nil
	}
	return all, t.db.external.snapshot(ctx, func(ctx context.Context) error {
		digests, err := t.db.Digests(ctx, configKeys(keys))
		for k, d := range digests {
			all[reconcile.Key(k)] = d.summary()
		}
		return err
	})
}

// Published implements reconcile.Database with one statement.
func (t trackedDatabase) Published(ctx context.Context, all []reconcile.Publish) (configs []reconcile.Config, _ error) {
	q, err := t.db.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	// Select each row by ID. If p.Replaced is set, the history must also have a row with that content, unless
	// the history row of the publish is missing too.
	var anyOf predicate
	for _, p := range all {
		cond, args := "c.id = ?", []any{p.ID}
		if p.Replaced != "" {
			row := predicateOf(q.layout.matchKey("h.", ConfigKey(p.Key))).with(q.layout.mainVersionRows()).
				and("h.op_type <> 'I' AND h.md5 = ? AND "+q.layout.between("h.nid"), p.Replaced, p.First, p.HistoryID)
			cond += " AND (EXISTS (SELECT 1 FROM his_config_info h" + row.where() + ") OR NOT EXISTS (SELECT 1 FROM his_config_info WHERE nid = ?))"
			args = append(append(args, row.args...), p.HistoryID)
		}
		anyOf.conds, anyOf.args = append(anyOf.conds, cond), append(anyOf.args, args...)
	}
	rows, err := q.mainVersions(ctx, "("+strings.Join(anyOf.conds, " OR ")+")", anyOf.args, new(int))
	if errors.Is(err, errBatchFull) { // the tracker then reads these configs in smaller batches
		return nil, nil
	}
	for i := range rows {
		configs = append(configs, versions{Main: new(rows[i])}.toConfig(rows[i].ConfigKey))
	}
	return configs, err
}

// Rows implements reconcile.Database.
func (t trackedDatabase) Rows(ctx context.Context, keys []reconcile.Key, p reconcile.Position, verify bool) (map[reconcile.Key][]reconcile.Row, error) {
	q, err := t.db.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	return historyReader{q}.Rows(OnPrimary(ctx), keys, p, verify)
}

// KeysOf implements reconcile.Database.
func (t trackedDatabase) KeysOf(ctx context.Context, ids []int64) (all []reconcile.Key, _ error) {
	keys, err := t.db.KeysByIDs(WithoutFallback(OnPrimary(ctx)), ids)
	for _, k := range keys {
		all = append(all, reconcile.Key(k))
	}
	return all, err
}

// CompareNames implements reconcile.Database.
func (t trackedDatabase) CompareNames(ctx context.Context, found reconcile.Hints) error {
	return t.compare(OnPrimary(ctx), allRanges()[:1], true, found) // main versions, names only
}

// trackedNode implements reconcile.Node. The content of a change is a versions value, or the *Event of
// a local write.
type trackedNode struct{ *tracker }

func eventOf(c *reconcile.Change) *Event {
	if e, ok := c.Content.(*Event); ok {
		return e
	}
	v, _ := c.Content.(versions)
	e := &Event{Kind: ConfigChanged, Cause: Reloaded, Key: ConfigKey(c.Key), Main: v.Main, Grays: v.Grays}
	if c.Found {
		e.Cause = Found
	}
	switch c.Part {
	case reconcile.Main:
		e.Kind = MainChanged
	case reconcile.Metadata:
		e.Kind, e.Main = MetadataChanged, &ConfigInfo{ID: parkedID(e.Key, "")}
	case reconcile.Nothing:
		e.Kind, e.Main = MetadataChanged, &ConfigInfo{}
	default:
	}
	return e
}

// Now implements reconcile.Node.
func (trackedNode) Now() time.Time { return time.Now() }

// ParkedID implements reconcile.Node.
func (trackedNode) ParkedID(k reconcile.Key) int64 { return parkedID(ConfigKey(k), "") }

// Lock implements reconcile.Node.
func (t trackedNode) Lock(k reconcile.Key) func() {
	return t.db.external.writeLocks.acquire(ConfigKey(k))
}

// Emit implements reconcile.Node.
func (t trackedNode) Emit(c reconcile.Change) { t.db.feed.emit(eventOf(&c)) }

// Lacks implements reconcile.Node.
func (t trackedNode) Lacks(k reconcile.Key) bool {
	return t.cache != nil && t.cache.lacks(ConfigKey(k))
}

// HeldContent implements reconcile.Node.
func (t trackedNode) HeldContent(ctx context.Context, k reconcile.Key) reconcile.Content {
	if v, _ := t.heldVersions(ctx, ConfigKey(k)); v.Main != nil {
		return v
	}
	return nil
}

// Store implements reconcile.Node.
func (t trackedNode) Store(c reconcile.Change) bool {
	e := eventOf(&c)
	t.touch(e)
	return t.cache != nil && t.cache.addEvent(e, c.Records)
}

// StoreTable implements reconcile.Node.
func (t trackedNode) StoreTable(name string, rows [][]string) {
	if t.cache != nil {
		t.cache.addTable(mirrorTable{name, columnsOfSmallTable(name), rows})
	}
}

// Schedule implements reconcile.Node.
func (t trackedNode) Schedule(task reconcile.Task) {
	switch task {
	case reconcile.LookAtRequested:
		t.wakeSync.notify()
	case reconcile.CompareAll:
		t.requestAll()
	case reconcile.SendRecords:
		t.wakeRecorder.notify()
	case reconcile.ReopenRecords:
		t.cache.addOp(reopenRecords{})
	case reconcile.SaveCheckpoint:
		t.checkpoint()
	}
}

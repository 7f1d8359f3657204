package persistence

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// cachePageSize is the number of rows per query during a full sync.
	mirrorPage = 1000
	// cachePollInterval is how often changes by other nodes are copied to the cache.
	followEvery = 30 * time.Second
	// fullSyncInterval is how often all rows are compared, to repair missed changes.
	compareEvery = 10 * time.Minute
)

// readCache is a local SQLite copy of an external database, excluding history and capacity. During
// an outage, it serves reads and allows the server to start.
type mirror struct {
	db  *DB // the cache file
	src *DB // the external database

	kick chan struct{}

	mu    sync.Mutex // guards the fields below
	dirty map[ConfigKey]bool
	small bool // one of smallTables may have changed
	all   bool // the next sync must compare all rows
	held  held // content that the cache file does not have yet
}

func openMirror(path string, src *DB) (*mirror, error) {
	db, err := OpenFile(path, Options{Log: src.log, Replayed: true, Keys: src.ring}) // the next sync restores lost commits
	if err != nil {
		return nil, err
	}
	m := &mirror{db: db, src: src, kick: make(chan struct{}, 1), dirty: map[ConfigKey]bool{}, all: true}
	src.ObserveRestore(m.compareAll)
	return m, nil
}

// isUnfilled reports whether the cache has never completed a full sync, and therefore cannot be
// served.
func (m *mirror) empty(ctx context.Context) bool {
	at, err := m.db.MovedAt(ctx)
	return err != nil || at.IsZero()
}

// markFilled records that a full sync has completed. It reuses the column pharos_meta.moved.
func (m *mirror) complete(ctx context.Context) error {
	first := m.empty(ctx)
	if _, err := m.db.Apply(ctx, markMoved{time.Now()}); err != nil {
		return err
	}
	if first {
		m.src.log.Info("created local copy of external database for use during outages", "file", m.db.file.path)
	}
	return nil
}

func (m *mirror) close() error { return m.db.Close() }

// recordWrite schedules the rows that a local op changed for the next sync.
func (m *mirror) changed(op Op, res Result) {
	m.mu.Lock()
	switch op := op.(type) {
	case PublishConfig:
		m.dirty[op.ConfigKey] = true
		m.held.put(op.ConfigKey, "", Text{MD5: op.MD5, Content: op.Content})
	case RemoveConfig:
		m.dirty[op.ConfigKey] = true
	case UpdateMetadata:
		m.dirty[op.ConfigKey] = true
	case PublishGray:
		m.dirty[op.ConfigKey] = true
		m.held.put(op.ConfigKey, op.Name, Text{MD5: op.MD5, Content: op.Content})
	case RemoveGray:
		m.dirty[op.ConfigKey] = true
	case RemoveConfigs:
		for _, k := range res.Keys {
			m.dirty[k] = true
		}
	case PurgeHistory, EnsureCapacity, UpdateCapacity, CorrectUsage, MergeAggregate:
	default:
		m.small = true
	}
	m.mu.Unlock()
	m.wake()
}

func (m *mirror) compareAll() {
	m.mu.Lock()
	m.all = true
	m.mu.Unlock()
	m.wake()
}

func (m *mirror) wake() {
	select {
	case m.kick <- struct{}{}:
	default:
	}
}

// run keeps the cache in sync until ctx is canceled.
func (m *mirror) run(ctx context.Context) {
	follow, compare := time.NewTicker(followEvery), time.NewTicker(compareEvery)
	defer follow.Stop()
	defer compare.Stop()
	since := time.Now()
	m.wake()
	for {
		var err error
		select {
		case <-ctx.Done():
			return
		case <-m.kick:
			err = m.catchUp(ctx)
		case <-compare.C:
			m.compareAll()
		case now := <-follow.C:
			// The windows overlap, because timestamps are whole seconds and come from the clocks of
			// several nodes.
			if err = m.follow(ctx, since.Add(-10*time.Second)); err == nil {
				since = now
			}
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, ErrUnavailable) {
			m.src.log.Warn("failed to update local copy of external database", "error", err)
		}
	}
}

// sync copies the rows that are marked as changed. If it fails, the next sync is a full sync.
func (m *mirror) catchUp(ctx context.Context) error {
	m.mu.Lock()
	dirty, small, all, held := m.dirty, m.small, m.all, m.held.mark()
	m.dirty, m.small, m.all = map[ConfigKey]bool{}, false, false
	m.mu.Unlock()
	var err error
	switch {
	case all:
		err = errors.Join(m.compareConfigs(ctx), m.compareGrays(ctx), m.mirrorSmall(ctx))
		if err == nil {
			err = m.complete(ctx)
		}
	default:
		if small {
			err = m.mirrorSmall(ctx)
		}
		for k := range dirty {
			if err == nil {
				err = m.mirrorOne(ctx, k)
			}
		}
	}
	m.mu.Lock()
	if err != nil {
		m.all = true // probably an outage; compare everything after it
	} else {
		m.held.forget(held)
	}
	m.mu.Unlock()
	return err
}

// pollChanges copies the rows that any node has changed since the given time.
func (m *mirror) follow(ctx context.Context, since time.Time) error {
	changed, err := m.src.ConfigsSince(ctx, since, maxRows)
	if err != nil {
		return err
	}
	grays, err := m.src.GraysSince(ctx, since, maxRows)
	if err != nil {
		return err
	}
	gone, err := m.src.RemovedSince(ctx, since, 0, maxRows)
	if err != nil {
		return err
	}
	keys := map[ConfigKey]bool{}
	for _, r := range changed {
		keys[r.ConfigKey] = true
	}
	for _, r := range grays {
		keys[r.ConfigKey] = true
	}
	for _, r := range gone {
		keys[r.ConfigKey] = true
	}
	for k := range keys {
		if err := m.mirrorOne(ctx, k); err != nil {
			return err
		}
	}
	return m.mirrorSmall(ctx)
}

// syncConfig copies one config and its canary versions.
func (m *mirror) mirrorOne(ctx context.Context, k ConfigKey) error {
	row, err := m.src.LiveConfig(ctx, k)
	if err != nil {
		return err
	}
	grays, err := m.src.LiveGrays(ctx, k)
	if err != nil {
		return err
	}
	op := mirrorRows{Keys: []ConfigKey{k}, GrayKeys: []ConfigKey{k}, Grays: grays}
	if row != nil {
		op.Configs = []ConfigInfo{*row}
	}
	_, err = m.db.Apply(ctx, op)
	return err
}

// smallTables lists the tables that are replaced as a whole when they differ from the cache.
//
//nolint:gochecknoglobals // a table
var smallTables = []struct{ table, cols string }{
	{"tenant_info", "id, kp, tenant_id, tenant_name, tenant_desc, create_source, gmt_create, gmt_modified"},
	{"users", "username, password, enabled"},
	{"roles", "username, role"},
	{"permissions", "role, resource, action"},
	{"pharos_revocations", "username, issued_before"},
	{endedSessions, "id, username, kept, issued_before, expires"},
	{preferences, "username, name, value"},
	{policies, "tenant_id, policy"},
}

func (m *mirror) mirrorSmall(ctx context.Context) error {
	src, err := m.src.source(live)
	if err != nil {
		return err
	}
	dst, err := m.db.source(live)
	if err != nil {
		return err
	}
	for _, t := range smallTables {
		if strings.HasPrefix(t.table, "pharos_") && !src.lay.owns(t.table) {
			continue
		}
		op := mirrorTable{Table: t.table, Columns: t.cols}
		if op.Rows, err = rawRows(ctx, src, t.table, t.cols); err != nil {
			return err
		}
		have, err := rawRows(ctx, dst, t.table, t.cols)
		if err != nil {
			return err
		}
		if slices.EqualFunc(op.Rows, have, slices.Equal) {
			continue
		}
		if _, err := m.db.Apply(ctx, op); err != nil {
			return err
		}
	}
	return nil
}

// readTableAsStrings returns all rows of a table as strings, with nullMarker for NULL. It sorts
// them in Go, because collations differ between databases.
func rawRows(ctx context.Context, s source, table, cols string) (all [][]string, _ error) {
	err := s.values(ctx, strings.Split(cols, ", "), table, func(row []any) error {
		texts := make([]string, len(row))
		for i, v := range row {
			if texts[i] = null; v != nil {
				texts[i] = fmt.Sprint(v)
			}
		}
		all = append(all, texts)
		return nil
	})
	slices.SortFunc(all, slices.Compare)
	return all, s.lay.translate(err)
}

// nullMarker represents NULL in the result of readTableAsStrings.
const null = "\x00"

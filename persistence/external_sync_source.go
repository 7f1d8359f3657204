package persistence

import (
	"context"
	"errors"
	"log/slog"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

// Source is the access of a [Tracker] to an external database. It runs the SQL, and makes no decisions.
type Source struct {
	DB        *External // usable once Open has connected
	Log       *slog.Logger
	LocalCopy *LocalCopy // nil without a local copy

	db      *DB
	options ExternalOptions
}

// NewSource prepares an external database and opens its local copy, without connecting. The caller must call
// [Source.Open].
func NewSource(o ExternalOptions) (*Source, error) {
	e, err := newExternalDB(o, false)
	if err != nil {
		return nil, err
	}
	return &Source{DB: &External{e.db}, Log: e.db.log, LocalCopy: e.cache, db: e.db, options: o}, nil
}

// Open connects to the database, and starts t, which maintains state. It releases the database if it fails.
func (s *Source) Open(ctx context.Context, t Tracker, state *reconcile.Tracker) error {
	s.db.external.tracker = &tracking{Tracker: t, state: state, db: s.db, cache: s.LocalCopy}
	return s.db.external.open(ctx, s.options)
}

// Name changes if the settings select other rows.
func (s *Source) Name() string {
	e := s.db.external
	return e.sources[0].name + " " + e.sources[0].layoutSetting + e.layoutSetting
}

// Outage returns ErrUnavailable, wrapped with its cause, while the database has no primary, and otherwise nil.
func (s *Source) Outage() error {
	if s.db.external.primary.Load() == nil {
		return s.db.external.unavailableError()
	}
	return nil
}

// Lock blocks this node's writes to a config until release is called.
func (s *Source) Lock(k ConfigKey) (release func()) { return s.db.external.writeLocks.acquire(k) }

// Emit passes an event to the watchers.
func (s *Source) Emit(e *Event) { s.db.feed.emit(e) }

// EmitTables tells the watchers that the given small tables were reloaded.
func (s *Source) EmitTables(names []string) { s.db.feed.emitTables(names, Reloaded, nil) }

// Snapshot implements reconcile.Database.
func (s *Source) Snapshot(ctx context.Context, read func(context.Context) error) error {
	return s.db.external.snapshot(ctx, read)
}

// Configs implements reconcile.Database.
func (s *Source) Configs(ctx context.Context, keys []reconcile.Key) ([]reconcile.Config, error) {
	stored, err := s.db.readVersions(OnPrimary(ctx), configKeys(keys))
	if errors.Is(err, errBatchFull) {
		return nil, reconcile.ErrTooLarge
	}
	all := make([]reconcile.Config, len(keys))
	for i, k := range keys {
		all[i] = stored[ConfigKey(k)].ToConfig(ConfigKey(k))
	}
	return all, err
}

// Digests implements reconcile.Database.
func (s *Source) Digests(ctx context.Context, keys []reconcile.Key) (map[reconcile.Key]reconcile.Version, error) {
	all := make(map[reconcile.Key]reconcile.Version, len(keys))
	if len(keys) == 0 {
		return all, nil
	}
	return all, s.db.external.snapshot(ctx, func(ctx context.Context) error {
		digests, err := s.db.Digests(ctx, configKeys(keys))
		for k, d := range digests {
			all[reconcile.Key(k)] = d.summary()
		}
		return err
	})
}

// Rows implements reconcile.Database.
func (s *Source) Rows(ctx context.Context, keys []reconcile.Key, p reconcile.Position, verify bool) (map[reconcile.Key][]reconcile.Row, error) {
	q, err := s.db.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	return historyReader{q}.Rows(OnPrimary(ctx), keys, p, verify)
}

// KeysOf implements reconcile.Database.
func (s *Source) KeysOf(ctx context.Context, ids []int64) (all []reconcile.Key, _ error) {
	keys, err := s.db.KeysByIDs(WithoutFallback(OnPrimary(ctx)), ids)
	for _, k := range keys {
		all = append(all, reconcile.Key(k))
	}
	return all, err
}

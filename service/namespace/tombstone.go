package namespace

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/internal/tables"
)

const (
	tombstoneKind = "deleted namespace"
	maxTombstones = 20_000
	// syncTimeout limits the wait for the tombstones that other nodes have written.
	syncTimeout = 3 * time.Second
)

// tombstone records that a namespace was deleted. Permissions and history refer to a namespace by
// ID and outlive it, so that the namespace can be restored. The tombstone prevents a new namespace
// with the same ID from inheriting those permissions and that history.
type tombstone struct {
	Deleted int64        `json:"deleted,omitempty"` // Unix ms of the last deletion; 0 once the ID is reused
	Grants  []auth.Grant `json:"grants,omitempty"`  // the permissions on the namespace when it was deleted
	// RevokeAll is set if Grants may be incomplete, because the namespace had an owner, who can
	// grant more permissions after the deletion, or because an earlier release deleted the
	// namespace.
	RevokeAll bool `json:"revokeAll,omitempty"`

	// Start is where the history of the latest namespace with this ID begins.
	Start persistence.HistoryStart `json:"start,omitzero"`
}

// Tombstones tracks the IDs of deleted namespaces. A nil Tombstones tracks none.
type Tombstones struct {
	o     TombstoneOptions
	table tables.Table[tombstone]
	log   *slog.Logger
}

// TombstoneOptions are the dependencies of Tombstones.
type TombstoneOptions struct {
	Store records.Store
	Rows  *persistence.DB // the database that holds the config history
	Auth  *auth.Service
}

// OpenTombstones loads the tombstones.
func OpenTombstones(ctx context.Context, o TombstoneOptions) (*Tombstones, error) {
	kind := records.Kind{Name: tombstoneKind, Plural: "deleted namespaces", Total: maxTombstones, Resource: "console/namespaces"}
	table, err := records.Open(ctx, o.Store, kind, records.Hooks[tombstone]{})
	return &Tombstones{o: o, table: table, log: o.Store.Log}, err
}

// HistoryStart returns where the history of a namespace begins. It is zero unless the namespace
// was created under the ID of a deleted one.
func (t *Tombstones) HistoryStart(id string) (start persistence.HistoryStart) {
	if t != nil {
		if ts := t.table.Get(id); ts != nil {
			start = ts.Start
		}
	}
	return start
}

// HistoryStartIn returns where the history of a namespace begins according to a backup. The result
// is zero unless the namespace was created under the ID of a deleted one.
func HistoryStartIn(ctx context.Context, backup *persistence.DB, id string) (persistence.HistoryStart, error) {
	var ts tombstone
	revisions, err := backup.DocumentHistory(ctx, tombstoneKind, id)
	if len(revisions) > 0 && revisions[0].Body != "" {
		err = json.Unmarshal([]byte(revisions[0].Body), &ts)
	}
	return ts.Start, err
}

// CheckNotDeleted returns an error if a namespace was deleted and does not exist again. It accepts
// an ID that was never created, because Nacos clients can use any ID.
func (t *Tombstones) CheckNotDeleted(ctx context.Context, id string) error {
	if t == nil || t.table.Get(id) == nil {
		return nil
	}
	if row, err := t.o.Rows.Tenant(ctx, id); row != nil || err != nil {
		return storageError(err)
	}
	return service.Errorf(service.BadParam, "the namespace %s was deleted; create it again, or use another namespace", id).
		Because("namespace_deleted", "name", id)
}

// recordDeletion writes the tombstone of a namespace that is about to be deleted.
func (t *Tombstones) recordDeletion(ctx context.Context, id string) error {
	if t == nil {
		return nil
	}
	t.o.Auth.Fresh(ctx, 0)
	grants, owned := t.o.Auth.NamespaceGrants(id)
	return t.put(ctx, id, &tombstone{Deleted: time.Now().UnixMilli(), Grants: grants, RevokeAll: owned, Start: t.HistoryStart(id)})
}

// put stores a tombstone. It records no event, because the change history already has the deletion
// or creation.
func (t *Tombstones) put(ctx context.Context, id string, ts *tombstone) error {
	ctx = audit.With(ctx, nil)
	if t.table.Get(id) == nil && t.table.Len() >= maxTombstones {
		if err := t.evict(ctx); err != nil {
			return err
		}
	}
	return t.table.Update(ctx, id, func(*tombstone) (*tombstone, error) { return ts, nil })
}

// evict removes the oldest tombstone, preferring tombstones that have no grants and do not mark a
// reused ID.
func (t *Tombstones) evict(ctx context.Context) error {
	importance := func(ts *tombstone) int {
		if len(ts.Grants) > 0 || ts.Start.Time != 0 {
			return 1
		}
		return 0
	}
	var id string
	var oldest records.Record[tombstone]
	for k, r := range t.table.Records {
		if oldest.Value == nil || cmp.Or(importance(r.Value)-importance(oldest.Value), cmp.Compare(r.Modified, oldest.Modified)) < 0 {
			id, oldest = k.Name, r
		}
	}
	t.log.Warn("too many deleted namespaces; forgetting the oldest", "namespace", id, "limit", maxTombstones)
	if err := t.table.Remove(ctx, id); !service.Is(err, service.NotFound) { // another node may have removed it already
		return err
	}
	return nil
}

// prepareReuse runs before a namespace is created. If the ID was used before, prepareReuse revokes
// the old permissions and starts a new history. It is safe to retry after a failure. lastDeleted
// returns the time of the last deletion according to the change history.
func (t *Tombstones) prepareReuse(ctx context.Context, id string, lastDeleted func(id string) time.Time) error {
	t.o.Auth.Fresh(ctx, 0)
	grants, _ := t.o.Auth.NamespaceGrants(id)
	// Ignore a failed wait for other nodes' tombstones if the ID has no permissions and no history, so that
	// creating an unused ID in an external database needs no quorum.
	if err := t.waitCurrent(ctx); err != nil && (len(grants) > 0 || t.mayHaveHistory(ctx, id)) {
		return storageError(err)
	}
	old := t.find(id, lastDeleted(id))
	if old == nil {
		return nil
	}
	if err := t.revoke(ctx, id, old, grants); err != nil {
		return err
	}
	start, err := t.o.Rows.StartHistory(ctx, id, time.Now())
	if err != nil {
		return storageError(err)
	}
	return t.put(ctx, id, &tombstone{Start: start})
}

// mayHaveHistory reports false only if the config history certainly has no row of a namespace.
func (t *Tombstones) mayHaveHistory(ctx context.Context, id string) bool {
	rows, stop, err := t.o.Rows.SearchHistory(ctx, persistence.HistoryFilter{Tenant: &id}, 1)
	return err != nil || len(rows) > 0 || stop.NID != 0
}

func (t *Tombstones) waitCurrent(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	return t.o.Store.Current(ctx)
}

// find returns the tombstone of id, or nil if no deletion of the ID is known. loggedAt is the time
// of the last deletion in the change history. Earlier releases wrote no tombstones, so find
// synthesizes one if no stored tombstone covers that deletion.
func (t *Tombstones) find(id string, loggedAt time.Time) *tombstone {
	ts := t.table.Get(id)
	// The stored tombstone covers the logged deletion if the ID was reused after it, or if the tombstone was
	// written at most a minute before it. A tombstone is written shortly before its deletion is logged.
	if loggedAt.IsZero() || (ts != nil && loggedAt.UnixMilli() <= max(ts.Start.Time, ts.Deleted+time.Minute.Milliseconds())) {
		return ts
	}
	return &tombstone{Deleted: loggedAt.UnixMilli(), RevokeAll: true}
}

// revoke removes the permissions and token scopes of a deleted namespace. Unless old.RevokeAll is
// set, it retains permissions granted after the deletion, which are meant for the new namespace.
func (t *Tombstones) revoke(ctx context.Context, id string, old *tombstone, grants []auth.Grant) error {
	for _, g := range grants {
		if !old.RevokeAll && !slices.Contains(old.Grants, g) {
			continue
		}
		if err := t.o.Auth.RemovePermission(ctx, g.Role, g.Resource, g.Action); err != nil {
			return err
		}
		t.log.Warn("revoked permission on deleted namespace because its ID is being reused",
			"namespace", id, "role", g.Role, "resource", g.Resource, "action", g.Action)
	}
	return t.o.Auth.RemoveNamespaceScopes(ctx, id, time.UnixMilli(old.Deleted))
}

// TrackDeletions makes the service record deletions in t and isolate new namespaces from deleted
// ones. lastDeleted returns the time of a namespace's last deletion in the change history, or the
// zero time. TrackDeletions must be called before the first write. New cannot take t and
// lastDeleted, because the change history depends on this Service.
func (s *Service) TrackDeletions(t *Tombstones, lastDeleted func(id string) time.Time) {
	s.tombstones, s.lastDeleted = t, lastDeleted
}

// prepareReuse revokes the permissions and hides the history of a deleted namespace whose ID op
// reuses. It does nothing if deletions are not tracked, the ID is "public", or op is going to be
// rejected.
func (s *Service) prepareReuse(ctx context.Context, op persistence.CreateTenant) error {
	if tooLong, _ := persistence.TooLong(op); s.tombstones == nil || tooLong != "" || op.ID == service.PublicNamespace {
		return nil
	}
	if exists, err := s.Exists(ctx, op.ID); exists || err != nil {
		return err
	}
	return s.tombstones.prepareReuse(ctx, op.ID, s.lastDeleted)
}

// VisibleHistory returns where the history of a namespace begins for a viewer. Only administrators
// see the history of a deleted namespace that had the same ID.
func (s *Service) VisibleHistory(viewer auth.Viewer, id string) persistence.HistoryStart {
	if s == nil || viewer.Admin() {
		return persistence.HistoryStart{}
	}
	return s.tombstones.HistoryStart(id)
}

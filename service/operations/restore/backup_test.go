package restore_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store/storetest"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/backup"
	"github.com/pharos-registry/pharos/service/operations/restore"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// withBackups returns the restore service and the backup service of the first node.
func withBackups(t *testing.T, c *st.Cluster, write storetest.Commit) (*restore.Service, *backup.Service) {
	t.Helper()
	o, _ := options(c, 0, c.DB, write)
	o.Naming = true
	o.Backups = backup.New(backup.Options{Embedded: o.Embedded, Rows: o.Embedded, Store: backup.Directory(t.TempDir()), Temp: t.TempDir(), Log: slog.New(slog.DiscardHandler)})
	t.Cleanup(func() { st.Must(t, o.Backups.Close()) })
	return restore.New(o), o.Backups
}

func persistent(r *naming.Registration) { r.Ephemeral = false }

func TestRestoreFromABackup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, ctx := st.New(t, 1), t.Context()
		m, backups := withBackups(t, c, c.DB.Apply)
		c.Start()
		n, orders := c.Nodes[0], st.Service("shop", "orders")
		_, err := c.DB.Apply(ctx, persistence.CreateTenant{ID: "shop", Name: "Shop", Time: time.Now()})
		st.Must(t, err)
		for _, k := range []config.Key{st.Config("shop", "edited"), st.Config("shop", "removed"), st.Config("", "elsewhere")} {
			n.Publish(k, "good")
		}
		st.Must(t, n.Naming.CreateService(ctx, &naming.Spec{Key: orders, Threshold: 0.5}))
		n.Register(orders, "10.1.0.1", persistent)
		f, err := backups.Create(ctx)
		st.Must(t, err)

		for _, k := range []config.Key{st.Config("shop", "edited"), st.Config("shop", "new"), st.Config("", "elsewhere")} {
			n.Publish(k, "bad")
		}
		st.Must(t, n.Config.Remove(ctx, st.Config("shop", "removed"), "", config.Author{}))
		n.Register(orders, "10.1.0.1", persistent, st.Disabled)
		q := restore.Query{Tenant: "shop", Backup: f.Name}
		st.Equal(t, "since then", view(t, m, q), "edited:changed, new:added, removed:deleted, orders:same, orders:changed")
		seen, err := m.View(ctx, &q)
		st.Must(t, err)

		listener := n.Listen(st.Config("shop", "edited"), "10.2.0.1")
		mustRestore := func(r restore.Request, done int) {
			t.Helper()
			out, err := m.Restore(ctx, &r)
			st.Must(t, err)
			st.Equal(t, "restored", out, restore.Restored{Done: done, Skipped: []string{}})
		}
		one := q
		one.Name = "edited"
		mustRestore(restore.Request{Query: one, Prune: true}, 1)
		st.Equal(t, "notifications", listener.Notified, 1)
		_, err = m.Restore(ctx, &restore.Request{Query: q, Expect: seen.Digest})
		st.Refused(t, "a restore of what was seen before that", err, service.Conflict)
		mustRestore(restore.Request{Query: q}, 2)
		st.Equal(t, "without pruning", view(t, m, q), "edited:same, new:added, removed:same, orders:same, orders:same")
		mustRestore(restore.Request{Query: q, Prune: true}, 1)
		mustRestore(restore.Request{Query: q, Prune: true}, 0)
		st.Equal(t, "clients get the instance", n.Naming.View(orders).Instances[0].Enabled, true)
		st.Equal(t, "another namespace", view(t, m, restore.Query{Backup: f.Name}), "elsewhere:changed")

		_, err = m.Restore(ctx, &restore.Request{Tenant: "other", Backup: f.Name, Prune: true})
		st.Refused(t, "a namespace that the backup lacks", err, service.NotFound)
	})
}

func TestRestoreOfSelectedItemsConflictsOnlyIfTheyChanged(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		expect             string // the items whose digests are sent, or "list"
		published, deleted string // after the preview
		conflict           bool
	}{
		"another config changed":             {expect: "removed same added", published: "other"},
		"another config was deleted":         {expect: "removed same added", deleted: "other"},
		"a deleted config was published":     {expect: "removed same added", published: "removed", conflict: true},
		"an unchanged config changed":        {expect: "removed same added", published: "same", conflict: true},
		"an added config changed":            {expect: "removed same added", published: "added", conflict: true},
		"an added config was deleted":        {expect: "removed same added", deleted: "added", conflict: true},
		"the digest of an item is missing":   {expect: "removed same other", conflict: true},
		"list digest and no change":          {expect: "list"},
		"list digest and a selected changed": {expect: "list", published: "removed", conflict: true},
		"list digest and another changed":    {expect: "list", published: "other", conflict: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c, ctx := st.New(t, 1), t.Context()
				m, backups := withBackups(t, c, c.DB.Apply)
				c.Start()
				n := c.Nodes[0]
				for _, id := range []string{"removed", "same", "other"} {
					n.Publish(st.Config("", id), "good")
				}
				f, err := backups.Create(ctx)
				st.Must(t, err)
				st.Must(t, n.Config.Remove(ctx, st.Config("", "removed"), "", config.Author{}))
				n.Publish(st.Config("", "added"), "new")
				q := restore.Query{Backup: f.Name}
				seen, err := m.View(ctx, &q)
				st.Must(t, err)
				digests := map[string]string{"list": seen.Digest}
				var selected []restore.Key
				for _, e := range seen.Entries {
					digests[e.Name] = e.Digest
					if e.Name != "other" {
						selected = append(selected, e.Key)
					}
				}
				var expect []string
				for id := range strings.FieldsSeq(x.expect) {
					expect = append(expect, digests[id])
				}
				if x.published != "" {
					n.Publish(st.Config("", x.published), "later")
				}
				if x.deleted != "" {
					st.Must(t, n.Config.Remove(ctx, st.Config("", x.deleted), "", config.Author{}))
				}

				before := view(t, m, q)
				out, err := m.RestoreChosen(ctx, &restore.Request{Query: q, Prune: true, Expect: strings.Join(expect, ",")}, selected)
				if x.conflict {
					st.Refused(t, "the restore", err, service.Conflict)
					st.Equal(t, "the items", view(t, m, q), before)
					return
				}
				st.Must(t, err)
				st.Equal(t, "restored", out, restore.Restored{Done: 2, Skipped: []string{}})
			})
		})
	}
}

// If a node is unresponsive, the leader completes that node's restore, possibly while the node
// still runs it.
func TestConcurrentRestoreByTwoNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, ctx := st.New(t, 1), t.Context()
		m, backups := withBackups(t, c, func(ctx context.Context, op persistence.Op) (persistence.Result, error) {
			if _, creates := op.(persistence.CreateTenant); creates {
				_, _ = c.DB.Apply(ctx, op) // simulate the other node
			}
			return c.DB.Apply(ctx, op)
		})
		c.Start()
		_, err := c.DB.Apply(ctx, persistence.CreateTenant{ID: "shop", Name: "Shop", Time: time.Now()})
		st.Must(t, err)
		f, err := backups.Create(ctx)
		st.Must(t, err)
		_, err = c.DB.Apply(ctx, persistence.RemoveTenant{ID: "shop"})
		st.Must(t, err)
		out, err := m.Restore(ctx, &restore.Request{Tenant: "shop", Backup: f.Name})
		st.Must(t, err)
		st.Equal(t, "restored", out, restore.Restored{Done: 1, Skipped: []string{}})
	})
}

func TestRejectsInvalidQueries(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := st.New(t, 1)
		m, _ := withBackups(t, c, c.DB.Apply)
		for what, q := range map[string]restore.Query{
			"neither a backup nor a time": {},
			"both":                        {Backup: "a.zip", At: time.Now()},
			"the future":                  {At: time.Now().Add(time.Hour)},
			"before the history":          {At: time.Now().Add(-25 * time.Hour)},
			"a path":                      {Backup: "../a.zip"},
		} {
			_, err := m.View(t.Context(), &q)
			st.Refused(t, what, err, service.BadParam)
		}
		_, err := m.View(t.Context(), &restore.Query{Backup: "gone.zip"})
		st.Refused(t, "a missing backup", err, service.NotFound)
	})
}

package node

import (
	"context"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/console/changes"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
)

func newNamespaces(store *dataStore, c *clusterPart, registry *naming.Service, configs *config.Service, objectives *sla.Service) *namespace.Service {
	// A service counts if it has instances, or a definition that outlives them.
	countServices := func(id string) int { return registry.Sum(naming.Scope{Namespace: id}).Kept }
	configs.CountServicesWith(countServices)
	namespaces := namespace.New(store.Main, countServices)
	if store.mainDB == store.embeddedDB {
		namespaces.Keep(store.embeddedDB, configs.CountOf)
	}
	namespaces.BeforeRemoval(func(ctx context.Context, id string) error { return clearNamespace(ctx, store, c, objectives, id) })
	return namespaces
}

// clearNamespace removes the records of a deleted namespace and stops measuring the availability of
// its services. That data is in the embedded database, even if an external database is configured.
func clearNamespace(ctx context.Context, store *dataStore, c *clusterPart, objectives *sla.Service, id string) error {
	err := store.Embedded.Current(ctx)
	if err == nil {
		err = store.records.RemoveNamespace(ctx, id)
	}
	for _, k := range objectives.Measured(id) {
		if err == nil {
			key := persistence.ServiceKey{Namespace: id, Group: k.Group, Name: k.Service}
			_, err = store.Embedded.Write(ctx, persistence.RemoveService{ServiceKey: key, ByHand: true})
		}
	}
	return service.Stored(err)
}

type deletedNameDeps struct {
	namespaces   *namespace.Service
	tombstones   *namespace.Tombstones
	history      *changes.Service
	auth         *auth.Service
	approvalGate *changerequest.Gate
	intentions   *intention.Gate
}

// guardDeletedNames prevents a new namespace or user from inheriting the history or approvals of a
// deleted one with the same name, and a token from losing the name that intentions know it by. It also
// tells the guard of access changes who can approve.
func guardDeletedNames(d deletedNameDeps) {
	d.namespaces.TrackDeletions(d.tombstones, d.history.NamespaceDeleted)
	d.auth.SetUserHooks(auth.UserHooks{
		Deleting: func(ctx context.Context, name string) error {
			return d.approvalGate.RetireApprover(ctx, name, time.Time{})
		},
		Creating: func(ctx context.Context, name string) error {
			if deleted := d.history.UserDeleted(name); !deleted.IsZero() { // possibly deleted by an earlier release
				return d.approvalGate.RetireApprover(ctx, name, deleted)
			}
			return nil
		},
		Moving:          d.intentions.CheckRename,
		WithoutApprover: d.approvalGate.WithoutApprover,
	})
}

package changes

import (
	"context"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/namespace"
)

// predatesNamespace reports whether e belongs to a deleted namespace whose ID has been reused, and
// the viewer may not see the deleted namespace's history. It returns false for config changes,
// which the config service filters itself.
func (s *Service) predatesNamespace(viewer auth.Viewer, e *Event, id string) bool {
	start := s.o.Namespaces.VisibleHistory(viewer, id).Time
	return start != 0 && e.At <= start && e.Release == ""
}

// historyContext returns the context in which the viewer reads config history. For an
// administrator, that context gives access to the full history.
func historyContext(ctx context.Context, viewer auth.Viewer) context.Context {
	if viewer.Admin() {
		return config.WithFullHistory(ctx)
	}
	return ctx
}

// GuardDeletedNames prevents a new namespace or user from inheriting the history or approvals of a
// deleted one with the same name, and a token from losing the name that intentions know it by. It also
// tells the guard of access changes who can approve.
func (s *Service) GuardDeletedNames(tombstones *namespace.Tombstones, approvals *changerequest.Gate, intentions *intention.Gate) {
	s.o.Namespaces.TrackDeletions(tombstones, s.namespaceDeleted)
	s.o.Auth.SetUserHooks(auth.UserHooks{
		Deleting: func(ctx context.Context, name string) error {
			return approvals.RetireApprover(ctx, name, time.Time{})
		},
		Creating: func(ctx context.Context, name string) error {
			if deleted := s.userDeleted(name); !deleted.IsZero() { // possibly deleted by an earlier release
				return approvals.RetireApprover(ctx, name, deleted)
			}
			return nil
		},
		Moving:          intentions.CheckRename,
		WithoutApprover: approvals.WithoutApprover,
	})
}

// namespaceDeleted returns when a namespace was last deleted, or the zero time if this node has no such event.
func (s *Service) namespaceDeleted(id string) time.Time {
	return s.lastDeletion(newSubject(kindNamespace, id, "", "", ""))
}

// userDeleted returns when a user was last deleted, or the zero time if this node has no such event.
func (s *Service) userDeleted(name string) time.Time {
	return s.lastDeletion(newSubject(kindUser, "", "", name, ""))
}

func (s *Service) lastDeletion(x Subject) (last time.Time) {
	for _, e := range s.log.find(func(e *Event) bool { return e.Action == actionDelete && e.Subject == x }) {
		if at := time.UnixMilli(e.At); at.After(last) {
			last = at
		}
	}
	return last
}

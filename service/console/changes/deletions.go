package changes

import (
	"context"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
)

// predatesNamespace reports whether e belongs to a deleted namespace whose ID has been reused, and
// the viewer may not see the deleted namespace's history. It returns false for config changes,
// which the config service filters itself.
func (s *Service) predatesNamespace(viewer auth.Viewer, e *Event, namespace string) bool {
	start := s.o.Namespaces.VisibleHistory(viewer, namespace).Time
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

// NamespaceDeleted returns when a namespace was last deleted, or the zero time if this node has no such event.
func (s *Service) NamespaceDeleted(id string) time.Time {
	return s.lastDeletion(newSubject(kindNamespace, id, "", "", ""))
}

// UserDeleted returns when a user was last deleted, or the zero time if this node has no such event.
func (s *Service) UserDeleted(name string) time.Time {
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

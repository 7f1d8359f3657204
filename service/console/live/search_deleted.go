package live

import (
	"context"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

const (
	maxDeletionsSearched = 500 // number of recent deletions that are searched
	// deletionsTTL limits the reuse of a list, because the history also changes without a deletion.
	deletionsTTL     = time.Minute
	deletionsTimeout = 10 * time.Second
)

// deletionList is one read of the recent deletions, which all searches share until a config is deleted.
type deletionList struct {
	namespace string // "" means all
	expires   time.Time

	once    sync.Once // sets the following fields
	rows    []config.HistoryRow
	partial bool
	err     error
}

// recentDeletions returns the recent deletions, including those that the caller may not see.
func (m *Monitor) recentDeletions(ctx context.Context, tenant *string) *deletionList {
	namespace := ""
	if tenant != nil {
		namespace = service.NamespaceID(*tenant)
	}
	l := m.deletions.Load()
	if l == nil || l.namespace != namespace || time.Now().After(l.expires) {
		l = &deletionList{namespace: namespace, expires: time.Now().Add(deletionsTTL)}
		m.deletions.Store(l)
	}
	l.once.Do(func() {
		// The next keystroke cancels this request, but needs the same rows.
		ctx, cancel := context.WithTimeout(config.WithFullHistory(context.WithoutCancel(ctx)), deletionsTimeout)
		defer cancel()
		l.rows, l.partial, l.err = m.o.Config.RecentHistory(ctx, config.HistoryFilter{Tenant: tenant, Removals: true}, maxDeletionsSearched)
		if l.err != nil {
			m.deletions.CompareAndSwap(l, nil)
		}
	})
	return l
}

// searchDeleted searches recently deleted configs that have not been recreated, if the query
// includes that kind of hit.
func (m *Monitor) searchDeleted(ctx context.Context, f *hitCollector) error {
	if m.o.Config == nil || !f.includesKind(hitDeleted) {
		return nil
	}
	l, seen := m.recentDeletions(ctx, f.Namespace), map[config.Key]bool{}
	f.partial = l.partial
	for i := range l.rows {
		k := l.rows[i].ConfigKey
		if seen[k] || m.o.Config.HistoryStart(ctx, k.Tenant).Excludes(&l.rows[i]) {
			continue
		}
		seen[k] = true
		if m.o.Config.MD5(k, "") == "" && f.viewer.Sees(config.Resource(k)) {
			f.addIfMatches(Hit{Kind: hitDeleted, Namespace: service.NamespaceID(k.Tenant), Group: k.Group, Name: k.DataID}, k.DataID, k.Group)
		}
	}
	return l.err
}

package dbsync

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/tracker"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
)

const (
	resolveTimeout   = 10 * time.Second // for the writes of one request, so that no client or proxy times out
	listenersTimeout = 5 * time.Second
	listenersBatch   = 5000 // configs per request to the peers
)

// Resolver previews and applies an operator's decisions about data that an external database has
// lost. No decision needs an approval: a write-back changes nothing for clients, and accepting the
// database only does what the end of the hold would do.
type Resolver struct {
	Follower  *Follower // nil with embedded storage, where nothing is ever missing
	Listeners *listeners.Service
	Writable  func() error // returns an error if this node must not write configs
}

// MissingReport is the preview of every decision.
type MissingReport struct {
	Held MissingData `json:"held"` // vanished from the database, but still served
	Lost MissingData `json:"lost"` // the configs whose last change a restore or a failover has undone

	Until     time.Time `json:"until,omitzero"` // when the hold expires
	Restoring bool      `json:"restoring"`      // the hold looks like a completed restore, and is about to end
}

// MissingData is the data that a decision applies to.
type MissingData struct {
	Configs           []MissingConfig `json:"configs"`           // most listeners first
	Tables            []string        `json:"tables"`            // the emptied tables of accounts and namespaces
	MissingNamespaces []string        `json:"missingNamespaces"` // the namespaces of Configs that neither exist nor are held
	Listeners         int             `json:"listeners"`         // the sum over Configs
	Incomplete        bool            `json:"incomplete"`        // a node has not reported its listeners
	Digest            string          `json:"digest"`            // identifies Configs and Tables
}

// MissingConfig is a config and the number of clients that listen to it.
type MissingConfig struct {
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	DataID    string `json:"dataId"`
	Listeners int    `json:"listeners"`
}

// Resolved is the result of a decision. Its counts include configs and tables.
type Resolved struct {
	Done      int    `json:"done"`
	Remaining int    `json:"remaining"`        // not yet written back
	Digest    string `json:"digest,omitempty"` // identifies the remaining data for the next request
}

// selection holds the names of missing data.
type selection struct {
	configs []config.Key
	tables  []string
}

func (s selection) size() int { return len(s.configs) + len(s.tables) }

// digest is the same on every node, whatever the order of the configs.
func (s selection) digest() string {
	names := slices.Clone(s.tables)
	for _, k := range s.configs {
		names = append(names, fmt.Sprintf("%q%q%q", k.Tenant, k.Group, k.DataID))
	}
	slices.Sort(names)
	return fmt.Sprintf("%.16x", sha256.Sum256(fmt.Append(nil, names)))
}

func intersect[T comparable](a, b []T) []T {
	inB := make(map[T]bool, len(b))
	for _, x := range b {
		inB[x] = true
	}
	return slices.DeleteFunc(slices.Clone(a), func(x T) bool { return !inB[x] })
}

func (r *Resolver) missing(ctx context.Context) (persistence.Missing, error) {
	if r.Follower == nil {
		return persistence.Missing{}, nil
	}
	m, err := r.Follower.Missing(ctx)
	return m, service.Stored(err)
}

// Report returns the missing data of the whole cluster.
func (r *Resolver) Report(ctx context.Context) (*MissingReport, error) {
	m, err := r.missing(ctx)
	if err != nil {
		return nil, err
	}
	exists := map[string]bool{"": true}
	if len(m.Configs)+len(m.Lost) > 0 {
		tenants, err := r.Follower.o.DB.Tenants(ctx)
		if err != nil {
			return nil, service.Stored(err)
		}
		for _, t := range tenants {
			exists[t.ID] = true
		}
	}
	ctx, cancel := context.WithTimeout(ctx, listenersTimeout)
	defer cancel()
	return &MissingReport{
		Held: r.describe(ctx, selection{m.Configs, m.Tables}, exists), Lost: r.describe(ctx, selection{configs: m.Lost}, exists),
		Until: m.Until.UTC().Truncate(time.Second), Restoring: m.Restoring,
	}, nil
}

func (r *Resolver) describe(ctx context.Context, s selection, namespaceExists map[string]bool) MissingData {
	d := MissingData{Configs: []MissingConfig{}, Tables: append([]string{}, s.tables...), MissingNamespaces: []string{}, Digest: s.digest()}
	for keys := range slices.Chunk(s.configs, listenersBatch) {
		counts, nodes := r.Listeners.CountConnected(ctx, keys)
		d.Incomplete = d.Incomplete || slices.ContainsFunc(nodes, func(n peers.Answer) bool { return !n.OK })
		for _, k := range keys {
			d.Configs = append(d.Configs, MissingConfig{service.NamespaceID(k.Tenant), k.Group, k.DataID, counts[k]})
			d.Listeners += counts[k]
			if !namespaceExists[k.Tenant] {
				d.MissingNamespaces = append(d.MissingNamespaces, k.Tenant)
			}
		}
	}
	slices.Sort(d.MissingNamespaces)
	d.MissingNamespaces = slices.Compact(d.MissingNamespaces)
	slices.SortStableFunc(d.Configs, func(a, b MissingConfig) int { return cmp.Compare(b.Listeners, a.Listeners) })
	return d
}

// Accept ends the hold whose digest is expect, and moves its configs to the recycle bin.
func (r *Resolver) Accept(ctx context.Context, expect string, by config.Author) (Resolved, error) {
	return r.resolve(ctx, tracker.AcceptDatabase, expect, by)
}

// WriteBack stores the held data whose digest is expect. A large write-back returns before it is
// complete; repeat it with the digest of the result.
func (r *Resolver) WriteBack(ctx context.Context, expect string, by config.Author) (Resolved, error) {
	return r.resolve(ctx, tracker.WriteBack, expect, by)
}

// Dismiss stops reporting the lost changes whose digest is expect.
func (r *Resolver) Dismiss(ctx context.Context, expect string, by config.Author) (Resolved, error) {
	return r.resolve(ctx, tracker.DismissLosses, expect, by)
}

func (r *Resolver) resolve(ctx context.Context, decision tracker.Resolution, expect string, by config.Author) (Resolved, error) {
	if err := r.Writable(); err != nil {
		return Resolved{}, err
	}
	m, err := r.missing(ctx)
	s := selection{m.Configs, m.Tables}
	if decision == tracker.DismissLosses {
		s = selection{configs: m.Lost}
	}
	switch {
	case err != nil:
		return Resolved{}, err
	case s.digest() != expect:
		return Resolved{}, service.Errorf(service.Conflict, "the missing data has changed since the preview; review it and try again").Keyed("missing_changed")
	case s.size() == 0:
		return Resolved{}, nil
	}
	writer := persistence.Writer{SrcIP: by.IP, Note: "Written back to the database"}
	if by.User != "" {
		writer.SrcUser = &by.User
	}
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), resolveTimeout)
	defer cancel()
	if err := r.Follower.Resolve(limited, decision, writer); err != nil && limited.Err() == nil {
		return Resolved{}, r.explainFailure(err)
	}
	if decision != tracker.WriteBack { // the nodes complete it in the background
		return Resolved{Done: s.size()}, nil
	}
	return r.writeBackProgress(s, m.Until)
}

// explainFailure names a config that is still held, because the database's error names none.
func (r *Resolver) explainFailure(err error) error {
	err = service.Stored(err)
	held := r.Follower.o.DB.Missing().Configs
	if len(held) == 0 || service.Is(err, service.Unavailable) {
		return err
	}
	return service.Wrap(service.Conflict, err, fmt.Sprintf("%s; configs that are still held: %d, starting with %s/%s/%s",
		service.Text(err), len(held), service.NamespaceID(held[0].Tenant), held[0].Group, held[0].DataID))
}

// writeBackProgress returns how much of s has been written back, in a hold that expires at until.
func (r *Resolver) writeBackProgress(s selection, until time.Time) (Resolved, error) {
	m := r.Follower.o.DB.Missing()
	rest := selection{intersect(s.configs, m.Configs), intersect(s.tables, m.Tables)}
	switch {
	case time.Now().After(until):
		return Resolved{}, service.Errorf(service.Conflict, "the hold expired during the write-back; restore any remaining configs under Changes in the console").
			Because("hold_expired")
	case rest.size() == s.size():
		return Resolved{}, service.Errorf(service.Unavailable, "the database stored none of the held data in time; check the database and try again")
	}
	return Resolved{Done: s.size() - rest.size(), Remaining: rest.size(), Digest: rest.digest()}, nil
}

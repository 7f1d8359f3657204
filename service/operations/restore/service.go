// Package restore implements point-in-time restore. It compares a namespace with an earlier
// state and restores that state. The earlier state comes from a backup or, for configs, from the
// config history.
package restore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/operations/backup"
)

// Options configures a Service.
type Options struct {
	Backups        *backup.Service
	Config         *config.Service // must have a journal
	Embedded, Rows *store.Store    // the embedded and the config database; identical unless the latter is external
	Records        *records.Registry
	Rollouts       *rollout.Service // checks and previews service rollouts; may be nil

	Configs, Naming            bool // which modules are enabled
	RetentionDays, HistoryKeep int  // history retention limits: days, and rows per config
}

// Service previews and performs point-in-time restores.
type Service struct {
	o Options
}

// New returns a Service. It must be called before the node serves requests.
func New(o Options) *Service {
	s := &Service{o: o}
	s.o.Config.Finish(extraKind, config.Finisher{Before: s.finisher(true), After: s.finisher(false), Locks: recordLocks, Divide: divideSteps})
	s.o.Config.Adopt("restore", s.resumeLegacyPlan)
	return s
}

// Query identifies a past state of a namespace by either a backup or a time.
type Query struct {
	Tenant      string
	Backup      string
	At          time.Time
	Group, Name string // filter configs and services; empty matches all

	// Start is where the namespace's history begins for the caller. Earlier states belong to a
	// deleted namespace with the same ID, and are denied.
	Start persistence.HistoryStart
}

// Values of Entry.Since, which describe how an item has changed since the past state.
const (
	statusSame    = "same"
	statusChanged = "changed"
	statusDeleted = "deleted"
	statusAdded   = "added"
	statusUnknown = "unknown"
)

// Entry is an item that exists in the past state, the present state, or both.
type Entry struct {
	Key

	Since  string `json:"since" enum:"added,changed,deleted,same,unknown"` // change status: same, changed, deleted, added or unknown
	Digest string `json:"digest"`                                          // hash of both versions of the item; used by RestoreChosen

	// SelfPublished marks an added config that applications publish by themselves. A restore deletes
	// such a config only if the caller names it.
	SelfPublished bool `json:"selfPublished,omitempty"`
}

// View compares a past state of a namespace with the present.
type View struct {
	Entries []Entry `json:"entries"`
	Digest  string  `json:"digest"` // hash of all differences; used by Restore
}

// comparison holds the past and present state of the selected items.
type comparison struct {
	pastState, presentState state
	pastDB                  *persistence.DB // the database that holds the config content of the past state
	tenant                  string
	named                   bool // the query selects items by name
}

// withComparison calls fn with the comparison that q describes. The comparison is valid only during
// the call.
func (s *Service) withComparison(ctx context.Context, q *Query, fn func(*comparison) error) error {
	if err := s.checkQuery(ctx, q); err != nil {
		return err
	}
	with := func(past *persistence.DB) error {
		if err := q.checkStart(ctx, past); err != nil {
			return err
		}
		c, err := s.loadComparison(ctx, q, past)
		if err != nil {
			return err
		}
		if q.Tenant != "" && len(c.pastState) == 0 { // with Request.Prune, the wrong backup would empty the namespace
			return service.Errorf(service.NotFound, "nothing is known of the namespace %s at that time", q.Tenant).Because("nothing_at_time")
		}
		c.removeUnselected(q)
		return fn(c)
	}
	if q.Backup == "" {
		return service.Stored(with(s.o.Rows.DB))
	}
	return service.Stored(s.o.Backups.Read(ctx, q.Backup, with))
}

// checkStart denies a time or a backup from before the namespace was created under a reused ID.
func (q *Query) checkStart(ctx context.Context, past *persistence.DB) error {
	if q.Start.Time == 0 {
		return nil
	}
	tooEarly := q.At.UnixMilli() < q.Start.Time
	if q.Backup != "" {
		start, err := namespace.HistoryStartIn(ctx, past, q.Tenant)
		if err != nil {
			return err
		}
		tooEarly = start.Time != q.Start.Time
	}
	if tooEarly {
		return service.Errorf(service.Forbidden, "namespace %s was created at %s, and only an administrator can read the deleted namespace that had this ID; choose a later time or backup",
			q.Tenant, time.UnixMilli(q.Start.Time).UTC().Format(time.RFC3339)).Because("namespace_recreated", "name", q.Tenant)
	}
	return nil
}

func (s *Service) checkQuery(ctx context.Context, q *Query) error {
	switch {
	case q.At.IsZero() == (q.Backup == ""):
		return service.Errorf(service.BadParam, "specify either a backup or a time, but not both")
	case q.Backup != "":
	case !s.o.Configs:
		return service.Errorf(service.BadParam, "point-in-time restore requires config history, but configs are disabled on this server; specify a backup instead").
			Because("module_disabled")
	case time.Until(q.At) > time.Minute:
		return service.Errorf(service.BadParam, "the requested time is in the future").Because("time_in_future").At("at")
	case q.At.Before(time.Now().AddDate(0, 0, -s.o.RetentionDays)):
		return service.Errorf(service.BadParam, "history is retained for only %d days; specify a backup to restore an earlier state", s.o.RetentionDays).
			Because("history_expired", "days", s.o.RetentionDays).At("at")
	}
	return s.o.Embedded.Current(ctx)
}

func (s *Service) loadComparison(ctx context.Context, q *Query, past *persistence.DB) (c *comparison, err error) {
	c = &comparison{pastDB: past, tenant: q.Tenant, named: q.Name != ""}
	if c.presentState, err = s.readState(ctx, s.o.Embedded.DB, s.o.Rows.DB, q.Tenant); err != nil {
		return nil, err
	}
	if q.Backup != "" {
		c.pastState, err = s.readState(ctx, past, past, q.Tenant)
		return c, err
	}
	maps.DeleteFunc(c.presentState, func(k Key, _ item) bool { return k.Kind != kindConfig && k.Kind != kindNamespace })
	c.pastState = maps.Clone(c.presentState)
	rules, err := s.o.Embedded.DB.Retentions(ctx)
	if err != nil {
		return nil, err
	}
	rules = append(rules, persistence.Retention{Days: s.o.RetentionDays, Keep: s.o.HistoryKeep})
	return c, c.pastState.rewind(ctx, persistence.Scope{DB: past, Tenant: q.Tenant}, q.At, rules, q.Start)
}

// removeUnselected removes the items that q does not select. If the namespace still exists, it also
// removes the items for the namespace itself and its policy, so that a restore never lifts a
// protection.
func (c *comparison) removeUnselected(q *Query) {
	exists := c.presentState[Key{Kind: kindNamespace, Name: q.Tenant}].row != nil
	isExcluded := func(k Key, _ item) bool {
		if k.Kind == kindNamespace || k.Kind == kindPolicy {
			return exists
		}
		return (q.Group != "" && k.Group != q.Group) || (q.Name != "" && k.Name != q.Name)
	}
	maps.DeleteFunc(c.pastState, isExcluded)
	maps.DeleteFunc(c.presentState, isExcluded)
}

func (c *comparison) statusOf(k Key) string {
	switch then, now := c.pastState[k], c.presentState[k]; {
	case then.unknown:
		return statusUnknown
	case then.digest == now.digest && now.held: // a restore stores the config again
		return statusDeleted
	case then.digest == now.digest:
		return statusSame
	case now.row == nil:
		return statusDeleted
	case then.row != nil, k.Kind == kindOverride && c.pastState[Key{kindInstance, k.Group, k.Name, k.Part}].row != nil:
		return statusChanged // a new override counts as a change to its instance
	}
	return statusAdded
}

// digestOf returns a hash that identifies what restoring item k would do. It covers the past and
// present version of the item, and whether the restore recreates the namespace.
func (c *comparison) digestOf(k Key) string {
	recreated := c.pastState[Key{Kind: kindNamespace, Name: c.tenant}]
	return digest(fmt.Sprintln(k, c.pastState[k].digest, c.presentState[k].digest, recreated.digest))
}

func (c *comparison) view() View {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(c.pastState)), maps.Keys(c.presentState))
	slices.SortFunc(keys, compareKeys)
	entries := []Entry{}
	var differences strings.Builder
	for _, k := range slices.Compact(keys) {
		entries = append(entries, Entry{k, c.statusOf(k), c.digestOf(k), c.isSpared(k)})
		if c.statusOf(k) != statusSame {
			fmt.Fprintln(&differences, k, c.pastState[k].digest, c.presentState[k].digest)
		}
	}
	return View{entries, digest(differences.String())}
}

// isSpared reports whether k is an added config that applications publish by themselves, or a canary
// version of one, and the query does not name it. Running applications would not publish it again.
func (c *comparison) isSpared(k Key) bool {
	isConfig := k.Kind == kindConfig || k.Kind == kindGray
	return isConfig && !c.named && c.statusOf(Key{Kind: kindConfig, Group: k.Group, Name: k.Name}) == statusAdded &&
		config.SelfPublisher(config.Key{Group: k.Group, DataID: k.Name}) != ""
}

// View lists the selected items of a namespace and how each has changed.
func (s *Service) View(ctx context.Context, q *Query) (v View, err error) {
	err = s.withComparison(ctx, q, func(c *comparison) error {
		v = c.view()
		return nil
	})
	return v, err
}

// Namespace is a namespace in a backup.
type Namespace struct {
	ID   string `json:"namespaceId"`
	Name string `json:"name"`
}

// Namespaces lists the namespaces in a backup, starting with the default namespace.
func (s *Service) Namespaces(ctx context.Context, backupName string) ([]Namespace, error) {
	public := service.NamespaceID("")
	all := []Namespace{{public, public}}
	err := s.o.Backups.Read(ctx, backupName, func(db *persistence.DB) error {
		tenants, err := db.Tenants(ctx)
		for _, t := range tenants {
			if service.NamespaceID(t.ID) != public {
				all = append(all, Namespace{t.ID, t.Name})
			}
		}
		return err
	})
	return all, service.Stored(err)
}

// Version is the state of an item at one point in time.
type Version struct {
	Attributes string `json:"attributes"`
	Content    string `json:"content"`
	Type       string `json:"type"` // config type, such as yaml
}

// Versions holds the past and present version of an item. A version is nil if the item is absent at
// that time.
type Versions struct {
	Past    *Version `json:"past"`
	Present *Version `json:"present"`
}

// Item returns both versions of the item identified by kind, part, and the group and name in q.
// Config content is passed through maskContent before it is returned.
func (s *Service) Item(ctx context.Context, q *Query, kind, part string, maskContent func(config.Key, string) string) (v Versions, err error) {
	version := func(it item, db *persistence.DB) (out *Version, _ error) {
		content, err := it.content(ctx, db)
		if it.row != nil {
			out = &Version{Attributes: shownAttributes(it.row), Content: maskContent(config.Key{Tenant: q.Tenant, Group: q.Group, DataID: q.Name}, content)}
		}
		if c, ok := it.row.(*persistence.ConfigInfo); ok {
			out.Type = derefString(c.Type)
		}
		return out, err
	}
	err = s.withComparison(ctx, q, func(c *comparison) (err error) {
		k := Key{kind, q.Group, q.Name, part}
		if c.pastState[k].unknown {
			return service.Errorf(service.NotFound, "the history of %s does not go back to the requested time; specify a backup instead", q.Name).
				Because("history_too_short", "name", q.Name).At("at")
		}
		if v.Past, err = version(c.pastState[k], c.pastDB); err == nil {
			v.Present, err = version(c.presentState[k], s.o.Rows.DB)
		}
		return err
	})
	return v, err
}

package transfer

import (
	"cmp"
	"context"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
)

// MaxOrigin limits the name of a server, in bytes.
const MaxOrigin = 100

// Server reads and writes this server's records. It excludes services and instances, for which the
// Nacos API is sufficient.
type Server struct {
	Store    *store.Store           // stores configs, namespaces and users
	Embedded *store.Store           // stores Records
	Gate     func(config.Key) error // rejects a config that requires approval, before its history is written
	Config   *config.Service        // Config and Naming are nil if disabled
	Naming   *naming.Service
	Spaces   *namespace.Service // the namespace service
	Auth     *auth.Service
	Records  *records.Registry

	Identity func(context.Context) (persistence.Identity, error) // identifies this server's data stores; may be nil
}

func (s *Server) rows() Rows { return Rows{DB: s.Store.DB} }

// Namespaces lists the namespaces that are declared or in use.
func (s *Server) Namespaces(ctx context.Context) ([]string, error) {
	stored, err := s.rows().Namespaces(ctx)
	all := map[string]bool{"": true}
	for _, id := range stored {
		all[id] = true
	}
	if s.Naming != nil {
		s.Naming.Views(func(k naming.Key) bool {
			all[k.Namespace] = true
			return false
		})
	}
	delete(all, service.NamespaceID(""))
	return slices.Sorted(maps.Keys(all)), service.Stored(err)
}

// Listing holds the keys and stamps of a server's records, and their checksum.
type Listing struct {
	Sum     string  `json:"sum"`     // the checksum of Entries
	Entries []Entry `json:"entries"` // omitted if the caller already has this checksum

	Identity persistence.Identity `json:"identity,omitzero"` // identifies the stores that hold the records
}

// List lists all namespaces, accounts and configs. Configs are read from memory. Listing.Entries is
// omitted if the checksum equals knownChecksum.
func (s *Server) List(ctx context.Context, knownChecksum string) (l Listing, err error) {
	if err := s.ensureCurrent(ctx); err != nil {
		return l, err
	}
	if l.Entries, err = s.rows().listNamespacesAndAccounts(ctx); err != nil {
		return l, service.Stored(err)
	}
	if s.Identity != nil {
		if l.Identity, err = s.Identity(ctx); err != nil {
			return l, err
		}
	}
	if s.Config != nil {
		l.Entries = appendConfigs(l.Entries, s.Config.Cache())
	}
	l.setChecksum(knownChecksum)
	return l, nil
}

// setChecksum sets l.Sum, and drops the entries if it equals knownChecksum.
func (l *Listing) setChecksum(knownChecksum string) {
	var sum uint64 // addition makes the sum independent of order
	for _, e := range l.Entries {
		h := fnv.New64a()
		_, _ = h.Write([]byte(e.String() + e.Stamp)) // a hash write never fails
		sum += h.Sum64()
	}
	l.Sum = strconv.FormatUint(sum, 16)
	if l.Sum == knownChecksum {
		l.Entries = nil
	}
}

func appendConfigs(all []Entry, cache *config.Cache) []Entry {
	for k := range maps.Collect(cache.Digests) { // includes configs that have only rollouts
		it := cache.Get(k)
		if it != nil && it.Formal != nil {
			all = append(all, Entry{ConfigKey(k), Sum(it.Formal)})
		}
		for _, g := range it.Grays() {
			all = append(all, Entry{ConfigKey(k).As(Gray, g.Name), Sum(g)})
		}
	}
	return all
}

// ensureCurrent waits until the writes of other nodes are visible. It fails if reads could be
// stale, because there is no leader or the database is unreachable.
func (s *Server) ensureCurrent(ctx context.Context) error {
	if !s.Store.HasBarrier() {
		_, err := s.Store.DB.LastHistory(ctx)
		return service.Stored(err)
	}
	return s.Store.Current(ctx)
}

func (s *Server) checkKey(k Key) error {
	switch {
	case k.Kind.IsConfig() && s.Config == nil:
		return service.Errorf(service.BadParam, "configs are disabled on this server; check the nacos.functionMode setting")
	case k.Namespace == service.NamespaceID(""):
		return service.Errorf(service.BadParam, "namespace ID public is reserved for the default namespace; on the source server, move that namespace's data to the default namespace first")
	case k.Kind.IsConfig():
		return s.Config.CheckKey(k.configKey())
	case k.Kind == Governing && s.portableTable(k.Part) != nil, k.Kind == Namespace && strings.TrimSpace(k.Namespace) != "", k.Kind == User && k.Name != "",
		k.Kind == Role && k.Name != "" && k.Part != "", k.Kind == Permission && k.Group != "" && k.Name != "":
		return nil
	}
	return service.Errorf(service.BadParam, "invalid key; specify a supported kind (namespace, config, gray, record, user, role or permission) and all of its key fields")
}

// Get reads a record. The read reflects every write that the cluster has acknowledged. A user's
// password hash is omitted.
func (s *Server) Get(ctx context.Context, k Key) (Record, error) {
	if err := cmp.Or(s.checkKey(k), s.ensureCurrent(ctx)); err != nil {
		return nil, err
	}
	if k.Kind == Governing {
		return s.getRecord(ctx, k)
	}
	r, err := s.rows().Get(ctx, k)
	delete(r, "hash")
	return r, service.Stored(err)
}

// History reads the newest versions of a config.
func (s *Server) History(ctx context.Context, k Key) ([]Version, error) {
	if err := cmp.Or(s.checkKey(k.As(Config, "")), s.ensureCurrent(ctx)); err != nil {
		return nil, err
	}
	all, err := s.rows().History(ctx, k)
	return s.withoutDeletedNamespace(ctx, k, all), service.Stored(err)
}

// withoutDeletedNamespace drops the versions from a deleted namespace that had the same ID. The other server could
// not tell them apart.
func (s *Server) withoutDeletedNamespace(ctx context.Context, k Key, all []Version) []Version {
	start := s.Config.HistoryStart(ctx, k.Namespace)
	return slices.DeleteFunc(all, func(v Version) bool { return start.Excludes(&v) })
}

// checkChange validates the key and the origin of a change.
func (s *Server) checkChange(c *Change) error {
	if err := s.checkKey(c.Key); err != nil {
		return err
	}
	if c.Origin == "" || len(c.Origin) > MaxOrigin {
		return service.Errorf(service.BadParam, "origin must be 1 to %d bytes long", MaxOrigin)
	}
	return nil
}

// Put applies a change. Configs, rollouts and Governing records are written with compare-and-set.
func (s *Server) Put(ctx context.Context, c Change, author config.Author) error {
	k, r := c.Key, c.Record
	if err := s.checkChange(&c); err != nil {
		return err
	}
	author.Note = persistence.ArrivalNote + c.Origin
	switch {
	case k.Kind == Config:
		rejections, err := s.PutConfigs(ctx, []Change{c}, author)
		if err != nil {
			return err
		}
		return rejections[0]
	case k.Kind == Governing:
		return s.putRecord(ctx, c, author.User)
	case r == nil:
		return s.applyDeletion(ctx, c, author)
	case k.Kind == Gray:
		return s.publishGray(ctx, &c, author)
	case k.Kind == Namespace && c.Expect == "":
		return s.Spaces.Create(ctx, k.Namespace, r["namespaceName"], new(r["namespaceDesc"]))
	case k.Kind == Namespace:
		return s.Spaces.Update(ctx, k.Namespace, r["namespaceName"], new(r["namespaceDesc"]))
	case k.Kind == User:
		return auth.Importer{To: s.Auth}.Row(ctx, persistence.User{Name: k.Name, Password: r["hash"], Disabled: r["disabled"] != ""}, c.Expect != "")
	case k.Kind == Role:
		return auth.Importer{To: s.Auth}.Role(ctx, k.Name, k.Part)
	}
	return auth.Importer{To: s.Auth}.Permission(ctx, k.Group, k.Name, k.Part)
}

func (s *Server) applyDeletion(ctx context.Context, c Change, author config.Author) error {
	switch k := c.Key; k.Kind {
	case Gray:
		return s.Config.RemoveGray(ctx, k.configKey(), k.Part, c.Expect, author)
	case Namespace:
		return s.Spaces.Remove(ctx, k.Namespace)
	case User:
		return s.Auth.RemoveUser(ctx, k.Name)
	case Role:
		return s.Auth.RemoveRole(ctx, k.Name, k.Part)
	default:
		return s.Auth.RemovePermission(ctx, k.Group, k.Name, k.Part)
	}
}

// asPublish returns the publish of a config or a canary version, without metadata.
func (c *Change) asPublish(author config.Author) config.Publish {
	return config.Publish{
		Key: c.Key.configKey(), Content: c.Record["content"], EncryptedKey: c.Record["encryptedDataKey"],
		CASMD5: c.Expect, Absent: c.Expect == "", Present: c.Expect != "", By: author,
	}
}

func (s *Server) publishGray(ctx context.Context, c *Change, author config.Author) error {
	rule, err := persistence.ParseGrayRule(c.Record["rule"])
	if err != nil {
		return service.Errorf(service.BadParam, "rule must be JSON with type, version, expr and priority")
	}
	return s.Config.PublishGray(ctx, c.asPublish(author), c.Key.Part, rule)
}

package namespace

import (
	"context"
	"errors"
	"strings"
	"time"
	"uuid"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
)

// Namespace types, as defined by the Nacos 2.x API.
const (
	TypePublic = 0
	TypeCustom = 2
)

// displayedQuota is the config count limit that consoles display for a namespace. It is not enforced.
const displayedQuota = 200

// maxIDLength limits a namespace ID, in characters.
const maxIDLength = 128

// Namespace is a namespace with its number of configs.
type Namespace struct {
	ID      string
	Name    string
	Desc    *string // nil if never set
	Quota   int
	Configs int64
	Type    int
}

// Service creates, lists, updates and deletes namespaces.
type Service struct {
	store         *store.Store
	countServices func(id string) int
	records       records.Store
	beforeRemoval func(ctx context.Context, id string) error
	cache         *cache // nil without Options.CountConfigs

	tombstones  *Tombstones // records deleted namespaces; nil unless TrackDeletions was called
	lastDeleted func(id string) time.Time
}

// Options configures a Service.
type Options struct {
	Store         *store.Store        // the main database
	CountServices func(id string) int // returns the number of services in a namespace

	// CountConfigs enables caching of the namespace list, and supplies the config counts when it knows them,
	// so that no rows are counted. Set it only if no other application writes to Store.
	CountConfigs func(id string) (n int64, known bool)

	// Records holds the records that are removed with their namespace. They are in the embedded database,
	// even if an external database is configured. The zero value means that there are none.
	Records records.Store
	// BeforeRemoval deletes a namespace's other data before the namespace is removed. If it fails, the
	// namespace is not removed. It may be nil.
	BeforeRemoval func(ctx context.Context, id string) error
}

// New returns a Service.
func New(o Options) *Service {
	s := &Service{store: o.Store, countServices: o.CountServices, records: o.Records, beforeRemoval: o.BeforeRemoval}
	if o.CountConfigs != nil {
		s.cache = newCache(o.Store.DB, o.CountConfigs)
	}
	return s
}

// List returns the public namespace, followed by the others in database order.
func (s *Service) List(ctx context.Context) ([]Namespace, error) {
	all, err := s.Named(ctx)
	if err != nil {
		return nil, err
	}
	count, err := s.configCounter(ctx)
	if err != nil {
		return nil, storageError(err)
	}
	for i := range all {
		all[i].Configs = count(all[i].ID)
	}
	return all, nil
}

// Named returns the public namespace, followed by the others in database order. It omits the config
// counts, which require a full scan in an external database.
func (s *Service) Named(ctx context.Context) ([]Namespace, error) {
	rows, err := s.tenants(ctx)
	if err != nil {
		return nil, storageError(err)
	}
	all := make([]Namespace, 0, len(rows)+1)
	all = append(all, publicNamespace(0))
	for i := range rows {
		all = append(all, customNamespace(&rows[i], 0))
	}
	return all, nil
}

func customNamespace(r *persistence.Tenant, configs int64) Namespace {
	return Namespace{ID: r.ID, Name: r.Name, Desc: r.Desc, Quota: displayedQuota, Configs: configs, Type: TypeCustom}
}

func publicNamespace(configs int64) Namespace {
	desc := "Default Namespace"
	return Namespace{Name: "public", Desc: &desc, Quota: displayedQuota, Configs: configs, Type: TypePublic}
}

// Get returns one namespace. A blank ID selects the public namespace. As in Nacos 2.5, the ID
// "public" is not an alias for that namespace.
func (s *Service) Get(ctx context.Context, id string) (Namespace, error) {
	n, err := s.get(ctx, id)
	if service.Is(err, service.NamespaceMissing) && s.store.HasBarrier() && s.store.Current(ctx) == nil { // another node may have just created it
		return s.get(ctx, id)
	}
	return n, err
}

func (s *Service) get(ctx context.Context, id string) (Namespace, error) {
	trimmed := strings.TrimSpace(id)
	configs, err := s.countConfigs(ctx, trimmed)
	if err != nil {
		return Namespace{}, storageError(err)
	}
	if trimmed == "" {
		return publicNamespace(configs), nil
	}
	r, err := s.store.DB.Tenant(ctx, trimmed)
	switch {
	case err != nil:
		return Namespace{}, storageError(err)
	case r == nil:
		return Namespace{}, service.Errorf(service.NamespaceMissing, "namespaceId [ %s ] not exist", id).Because("namespace_missing")
	}
	return customNamespace(r, configs), nil
}

// Exists reports whether a custom namespace with the given ID exists.
func (s *Service) Exists(ctx context.Context, id string) (bool, error) {
	if strings.TrimSpace(id) == "" {
		return false, nil
	}
	_, err := s.Get(ctx, id)
	if service.Is(err, service.NamespaceMissing) {
		return false, nil
	}
	return err == nil, err
}

// Create creates a namespace. A blank ID is replaced with a random UUID. If a namespace with the
// same ID was deleted earlier, its permissions are revoked and its history becomes visible only to
// administrators.
func (s *Service) Create(ctx context.Context, id, name string, desc *string) error {
	return s.create(ctx, id, name, desc, false)
}

// Restore creates a namespace that inherits the permissions, token scopes and history of the
// deleted namespace with the same ID. A blank ID is replaced with a random UUID.
func (s *Service) Restore(ctx context.Context, id, name string, desc *string) error {
	return s.create(ctx, id, name, desc, true)
}

func (s *Service) create(ctx context.Context, id, name string, desc *string, inherit bool) error {
	id = strings.TrimSpace(id)
	switch {
	case id == "":
		id, inherit = uuid.NewV4().String(), true // no deleted namespace can have had this ID, so skip prepareReuse
	case !isValidID(id):
		return service.Errorf(service.NamespaceInvalid, "namespaceId [%s] mismatch the pattern", id).
			Because("characters", "allowed", "_ -").At("namespaceId")
	case len(id) > maxIDLength:
		return service.Errorf(service.NamespaceInvalid, "too long namespaceId, over %d", maxIDLength).
			Because("too_long", "limit", maxIDLength).At("namespaceId")
	}
	if err := checkName(name); err != nil {
		return err
	}
	op := persistence.CreateTenant{ID: id, Name: name, Desc: desc, Time: time.Now()}
	if !inherit {
		if err := s.prepareReuse(ctx, op); err != nil {
			return err
		}
	}
	_, err := s.store.Write(ctx, op)
	if errors.Is(err, persistence.ErrExists) {
		return service.Errorf(service.NamespaceInvalid, "the namespaceId is existed, namespaceId: %s", id).Because("exists", "name", id).At("namespaceId")
	}
	return storageError(err)
}

// Update changes the name and description. As in Nacos, updating a missing namespace is not an
// error.
func (s *Service) Update(ctx context.Context, id, name string, desc *string) error {
	if err := checkName(name); err != nil {
		return err
	}
	_, err := s.store.Write(ctx, persistence.UpdateTenant{ID: id, Name: name, Desc: desc, Time: time.Now()})
	return storageError(err)
}

// Remove deletes an empty namespace. It rejects a nonempty one with service.Conflict, because its
// content would still be served but be invisible in the console. Removing a namespace that does not
// exist is not an error.
func (s *Service) Remove(ctx context.Context, id string) error {
	if err := s.prepareRemoval(ctx, id); err != nil {
		return err
	}
	_, err := s.store.Write(ctx, persistence.RemoveTenant{ID: id})
	return storageError(err)
}

// prepareRemoval checks that a namespace is empty, removes its other data, and writes the
// tombstone. It does nothing for a missing namespace or the public namespace, and only checks
// emptiness for a custom namespace with the ID "public".
func (s *Service) prepareRemoval(ctx context.Context, id string) error {
	if err := s.store.Current(ctx); err != nil {
		return storageError(err)
	}
	n, err := s.get(ctx, id)
	switch {
	case service.Is(err, service.NamespaceMissing), err == nil && n.Type == TypePublic: // there is nothing to remove
		return nil
	case err != nil:
		return err
	}
	if n.Configs, err = s.store.DB.CountOf(ctx, n.ID); err != nil { // the cached count omits unreadable configs
		return storageError(err)
	}
	if services := s.countServices(n.ID); n.Configs > 0 || services > 0 {
		return service.Errorf(service.Conflict, "namespace %s still contains %d configs and %d services; delete them first", id, n.Configs, services).
			Because("namespace_not_empty", "configs", n.Configs, "services", services)
	}
	if n.ID == service.PublicNamespace { // a row with this ID does not own the records of the default namespace
		return nil
	}
	if err := s.removeData(ctx, n.ID); err != nil {
		return service.Stored(err)
	}
	return s.tombstones.recordDeletion(ctx, n.ID)
}

// removeData removes the records of a namespace, and then runs Options.BeforeRemoval.
func (s *Service) removeData(ctx context.Context, id string) error {
	if s.records.Registry != nil {
		if err := s.records.Current(ctx); err != nil {
			return err
		}
		if err := s.records.Registry.RemoveNamespace(ctx, id); err != nil {
			return err
		}
	}
	if s.beforeRemoval == nil {
		return nil
	}
	return s.beforeRemoval(ctx, id)
}

func checkName(name string) error {
	const msg = "namespaceName [%s] contains illegal char"
	switch {
	case strings.TrimSpace(name) == "":
		return service.Errorf(service.NamespaceInvalid, msg, name).Because("required").At("namespaceName")
	case strings.ContainsAny(name, "@#$%^&*"):
		return service.Errorf(service.NamespaceInvalid, msg, name).
			Because("forbidden_characters", "characters", "@ # $ % ^ & *").At("namespaceName")
	}
	return nil
}

// isValidID reports whether id contains only ASCII letters, digits, '_' and '-'.
func isValidID(id string) bool {
	for _, c := range id {
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '_', c == '-':
		default:
			return false
		}
	}
	return true
}

// storageError converts a database error to a service error, with a specific message for a name or
// description that the database cannot store. It returns nil if err is nil.
func storageError(err error) error {
	if errors.Is(err, persistence.ErrValue) {
		if why := persistence.Explanation(err); why != "" {
			return service.Wrap(service.NamespaceInvalid, err, why).Because("database_rejected", "cause", why)
		}
		return service.Errorf(service.NamespaceInvalid, "namespaceName or namespaceDesc is too long or contains characters that the database cannot store, such as emoji").
			Because("not_storable")
	}
	return service.Stored(err)
}

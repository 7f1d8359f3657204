package restore

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/naming"
)

// Built-in item kinds. kindGray is a canary version (Nacos: gray). Each portable record kind is an
// item kind too.
const (
	kindNamespace = "namespace"
	kindPolicy    = "policy"
	kindConfig    = "config"
	kindGray      = "gray"
	kindService   = "service"
	kindCluster   = "cluster"
	kindInstance  = "instance"
	kindOverride  = "override"
)

// recordKinds returns the record kinds that a restore covers.
func (s *Service) recordKinds() (all []*records.Kind) {
	for _, t := range s.o.Records.Tables() {
		if t.Kind().Portable {
			all = append(all, t.Kind())
		}
	}
	for _, name := range []string{"card", "intentions", "objective"} {
		if s.o.Records == nil { // default kinds for callers that do not set Options.Records
			all = append(all, &records.Kind{Name: name, Of: records.OfService, History: 20})
		}
	}
	return all
}

// record is a document with its kind.
type record struct {
	persistence.Document
	kind *records.Kind
}

// Key identifies an item within a namespace.
type Key struct {
	Kind  string `json:"kind"`
	Group string `json:"groupName"`
	Name  string `json:"name"` // data ID or service name
	Part  string `json:"part"` // canary version name, cluster name or instance address
}

// String returns a human-readable form of the key.
func (k Key) String() string {
	return strings.TrimSpace(k.Kind + " " + strings.TrimPrefix(k.Group+"/"+k.Name, "/") + " " + k.Part)
}

// compareKeys orders each item after its dependencies. An override precedes its instance, so that a
// disabled instance never receives traffic.
func compareKeys(a, b Key) int {
	order := []string{kindInstance, kindOverride, kindCluster, kindService, kindGray, kindConfig, kindPolicy, kindNamespace}
	return cmp.Or(slices.Index(order, b.Kind)-slices.Index(order, a.Kind),
		cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Part, b.Part))
}

// item wraps a database row. The zero value represents an absent item.
type item struct {
	row     any
	digest  string // hash of the attributes and content
	nid     int64  // ID of the history row that holds the content; 0 if the live row holds it
	unknown bool   // the history does not reach back far enough
	held    bool   // the config is served, but has vanished from the database
}

// state holds the items of a namespace at one point in time.
type state map[Key]item

func newItem(row any) item { return item{row: row, digest: digest(attributes(row))} }

func digest(text string) string { return fmt.Sprintf("%.16x", sha256.Sum256([]byte(text))) }

// attributes formats the compared fields of row as human-readable lines. Timestamps, authors and
// health are not compared.
func attributes(row any) string {
	switch r := row.(type) {
	case *persistence.Tenant:
		return formatFields("name", r.Name, "description", derefString(r.Desc))
	case *persistence.Policy:
		return formatFields("policy", r.Policy)
	case *persistence.ConfigInfo:
		return formatFields("md5", r.MD5, "type", derefString(r.Type), "application", r.AppName, "tags", derefString(r.Tags), "description", derefString(r.Desc),
			"use", derefString(r.Use), "effect", derefString(r.Effect), "schema", derefString(r.Schema))
	case *persistence.Gray:
		rule, _ := persistence.ParseGrayRule(r.Rule) // an invalid rule is reported when it is restored
		return formatFields("md5", r.MD5, "application", r.AppName, "rule", rule.Type+" "+rule.Expr, "priority", rule.Priority)
	case *persistence.Service:
		return formatFields("protectThreshold", r.Threshold, "metadata", r.Metadata, "selector", r.Selector)
	case *persistence.Cluster:
		return formatFields("healthChecker", r.Checker, "checkPort", r.CheckPort, "useInstancePort", r.UseInstancePort, "metadata", r.Metadata)
	case *persistence.Instance:
		return formatFields("cluster", r.Cluster, "weight", r.Weight, "enabled", r.Enabled, "metadata", r.Metadata)
	case *persistence.ServiceOverlay:
		return formatFields("cluster", r.Cluster, "weight", derefString(r.Weight), "enabled", derefString(r.Enabled), "metadata", r.Metadata)
	case *record:
		b, _ := json.MarshalIndent(json.RawMessage(r.Body), "", "  ")
		return cmp.Or(string(b), r.Body) + "\n"
	}
	return ""
}

// shownAttributes is like attributes, but masks the secrets of a health check.
func shownAttributes(row any) string {
	if c, ok := row.(*persistence.Cluster); ok {
		masked := *c
		masked.Checker = naming.MaskChecker(c.Checker)
		row = &masked
	}
	return attributes(row)
}

// formatFields formats name-value pairs, one per line. It omits blank values and trims spaces,
// which the history does not preserve.
func formatFields(pairs ...any) string {
	var b strings.Builder
	for pair := range slices.Chunk(pairs, 2) {
		if v := strings.TrimSpace(fmt.Sprint(pair[1])); v != "" {
			fmt.Fprintf(&b, "%s: %s\n", pair[0], v)
		}
	}
	return b.String()
}

func derefString[T any](p *T) string {
	if p == nil {
		return ""
	}
	return fmt.Sprint(*p)
}

func configKey(k persistence.ConfigKey) Key {
	return Key{Kind: kindConfig, Group: k.Group, Name: k.DataID}
}

// readState reads the state of a namespace from the given databases.
func (s *Service) readState(ctx context.Context, embedded, rows *persistence.DB, tenant string) (state, error) {
	st, id := state{}, service.NamespaceID(tenant)
	err := st.addNamespace(ctx, rows, tenant)
	if err == nil && s.o.Configs {
		err = st.addConfigs(ctx, rows, tenant)
	}
	if err == nil && s.o.Naming {
		err = cmp.Or(st.addServices(ctx, embedded, id), st.addRecords(ctx, embedded, id, s.recordKinds()))
	}
	return st, err
}

func (st state) addNamespace(ctx context.Context, db *persistence.DB, tenant string) error {
	t, err := db.Tenant(ctx, tenant)
	if t == nil {
		return err
	}
	st[Key{Kind: kindNamespace, Name: tenant}] = newItem(t)
	all, err := db.Policies(ctx)
	for _, p := range all {
		if p.Tenant == tenant {
			st[Key{Kind: kindPolicy, Name: tenant}] = newItem(&p)
		}
	}
	return err
}

func (st state) addConfigs(ctx context.Context, db *persistence.DB, tenant string) error {
	if err := db.Sync(ctx, persistence.SyncScope{Modified: true}); err != nil { // rows may have just vanished
		return err
	}
	configs, grays, err := persistence.Scope{DB: db, Tenant: tenant}.Configs(ctx)
	if err != nil {
		return err
	}
	for i := range configs {
		st[configKey(configs[i].ConfigKey)] = newItem(&configs[i])
	}
	for _, g := range grays {
		st[Key{kindGray, g.Group, g.DataID, g.Name}] = newItem(&g)
	}
	return st.addHeld(ctx, db, tenant)
}

func (st state) addServices(ctx context.Context, db *persistence.DB, namespace string) error {
	all, err := db.Naming(ctx)
	add := func(kind string, k persistence.ServiceKey, part string, row any) {
		if k.Namespace == namespace {
			st[Key{kind, k.Group, k.Name, part}] = newItem(row)
		}
	}
	for _, r := range all.Services {
		add(kindService, r.ServiceKey, "", &r)
	}
	for _, r := range all.Clusters {
		add(kindCluster, r.ServiceKey, r.Cluster, &r)
	}
	for _, r := range all.Instances {
		add(kindInstance, r.ServiceKey, net.JoinHostPort(r.IP, strconv.Itoa(int(r.Port))), &r)
	}
	for _, r := range all.Overlays { // skip overrides of ephemeral instances, which expire with them
		address := net.JoinHostPort(r.IP, strconv.Itoa(int(r.Port)))
		if in, ok := st[Key{kindInstance, r.Group, r.Name, address}].row.(*persistence.Instance); ok && in.Cluster == r.Cluster {
			add(kindOverride, r.ServiceKey, address, &r)
		}
	}
	return err
}

func (st state) addRecords(ctx context.Context, db *persistence.DB, namespace string, kinds []*records.Kind) error {
	for _, kind := range kinds {
		all, err := db.Documents(ctx, kind.Name)
		if err != nil {
			return err
		}
		for _, d := range all {
			if k := kind.Parse(d.Key); k.Namespace == namespace {
				st[Key{Kind: kind.Name, Group: k.Group, Name: k.Name}] = newItem(&record{d, kind})
			}
		}
	}
	return nil
}

// itemBefore returns the config as it was before the update or deletion h.
func itemBefore(ctx context.Context, db *persistence.DB, h *persistence.History) (item, error) {
	var ext map[string]*string
	_ = json.Unmarshal([]byte(derefString(h.ExtInfo)), &ext) // the content is still usable without the attributes
	c := &persistence.ConfigInfo{
		Type: ext["type"], Tags: ext["config_tags"], Desc: ext["c_desc"], Use: ext["c_use"], Effect: ext["effect"], Schema: ext["c_schema"],
	}
	if ext == nil { // Nacos before 2.5 records no attributes, so use the current ones
		now, err := db.Config(ctx, h.ConfigKey)
		if err != nil {
			return item{}, err
		}
		c = cmp.Or(now, c)
	}
	c.ConfigKey, c.MD5, c.AppName, c.EncryptedDataKey, c.Content = h.ConfigKey, h.MD5, h.AppName, h.EncryptedDataKey, ""
	it := newItem(c)
	it.nid = h.NID
	return it, nil
}

// content reads the content of a config's main or canary version. It returns "" for other items.
func (it item) content(ctx context.Context, db *persistence.DB) (string, error) {
	errModified := service.Errorf(service.Conflict, "a config was modified while it was being read; try again").Because("busy")
	if it.nid != 0 {
		h, err := db.History(ctx, it.nid)
		if h == nil {
			return "", cmp.Or[error](err, errModified)
		}
		return h.Content, decryptError(h.DataID, h.Err)
	}
	switch r := it.row.(type) {
	case *persistence.ConfigInfo:
		c, err := db.Config(ctx, r.ConfigKey)
		if c == nil || c.MD5 != r.MD5 {
			return "", cmp.Or[error](err, errModified)
		}
		return c.Content, decryptError(c.DataID, c.Err)
	case *persistence.Gray:
		g, err := db.Gray(ctx, r.ConfigKey, r.Name)
		if g == nil {
			return "", cmp.Or[error](err, errModified)
		}
		return g.Content, decryptError(g.DataID, g.Err)
	}
	return "", nil
}

func decryptError(name string, err error) error {
	if err == nil {
		return nil
	}
	return service.Wrap(service.BadParam, err, name+" cannot be decrypted; add its encryption key to pharos.config.encryption.old-keys").
		Because("encryption_key_missing")
}

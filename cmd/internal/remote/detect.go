package remote

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service/operations/replication"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// useDatabaseHint is the suffix of the API limitations that do not apply when reading from the
// database.
const useDatabaseHint = " (use --from-db to include them)"

const undeclaredNamespacesLimit = "services and instances in namespaces that were never created, unless --namespace lists those namespaces"

// detect identifies the server's product and version by probing its endpoints, and fills in side.
func detect(ctx context.Context, a *apiClient, side *replication.Side) error {
	type state struct {
		Version  string
		Function string `json:"function_mode"`
	}
	n := &nacosClient{apiClient: a, registry: &registryClient{apiClient: a}}
	// Assume a Nacos server with the v3 API until a probe shows otherwise.
	side.Source, side.Put = n, n.Put
	side.Registry = n.registry
	a.v3 = true
	s, err := get[state](ctx, a, "/v3/admin/core/state", nil)
	if isNoEndpoint(err) {
		a.v3 = false
		s, err = get[state](ctx, a, "/v1/console/server/state", nil)
	}
	if isNoEndpoint(err) {
		return detectRNacos(ctx, a, side)
	} else if err != nil {
		return err
	}
	switch s.Function {
	case "config":
		side.Kinds = slices.DeleteFunc(side.Kinds, transfer.Kind.IsNaming)
		side.Registry = nil
	case "naming":
		side.Kinds = slices.DeleteFunc(side.Kinds, transfer.Kind.IsConfig)
	}
	p := &pharosClient{apiClient: a, registry: n.registry}
	if _, err := p.Namespaces(ctx); !isNoEndpoint(err) { // only Pharos has the transfer endpoints
		side.Source, side.Put = p, p.Put
		side.Batches = p
		side.Product = "Pharos"
		side.Pharos = true
		a.isPharos = true
		side.Identity = p.identity
		side.Limits = []string{"DNS zones, policies and other Pharos-only data (use a backup to copy them, or --records for catalog entries, intentions and objectives)"}
		side.Kinds = append(side.Kinds, transfer.Governing)
		return err
	}
	side.Product = "Nacos " + s.Version
	side.BetaOnly = true
	n.atLeastV25 = a.v3 || !textutil.IsOlderVersion(s.Version, "2.5")
	side.Limits = []string{"config rollouts (Nacos gray releases) other than beta releases" + useDatabaseHint, "configs in namespaces that were never created and that --namespace does not list" + useDatabaseHint}
	if strings.HasPrefix(s.Version, "3.") {
		side.Limits = append(side.Limits, uncountedAILimit)
	}
	side.NoTOML = s.Version != "" && textutil.IsOlderVersion(s.Version, "2.3")
	if side.Registry != nil {
		side.Count = n.registry.countInstances
		side.Limits = append(side.Limits, undeclaredNamespacesLimit)
	}
	if a.v3 {
		side.Lacks = []string{"use", "effect", "schema"}
		side.Limits = append(side.Limits, "the config fields use, effect and schema")
	}
	users, err := n.listAccounts(ctx, transfer.Key{Kind: transfer.User})
	if errors.Is(err, replication.ErrDown) {
		return err
	}
	hasBcryptHash := func(u account) bool { return strings.HasPrefix(u.Password, "$2") }
	if err != nil || (len(users) > 0 && !slices.ContainsFunc(users, hasBcryptHash)) {
		side.Kinds = slices.DeleteFunc(side.Kinds, transfer.Kind.IsAccount)
		side.Limits = append(side.Limits, "users, roles and permissions: the server does not return password hashes to this user"+useDatabaseHint)
	}
	return nil
}

func detectRNacos(ctx context.Context, a *apiClient, side *replication.Side) error {
	if _, err := a.call(ctx, http.MethodGet, "/health", nil, nil); isNoEndpoint(err) {
		return errors.New("not a Nacos, r-nacos or Pharos server; check that the address uses the client port and includes the context path, such as /nacos")
	} else if err != nil {
		return err
	}
	a.isRNacos = true
	side.Product = "r-nacos"
	side.Beat = 3 * time.Second // r-nacos ignores per-instance timeouts
	side.Kinds = []transfer.Kind{transfer.Namespace, transfer.Config}
	side.Lacks = []string{"namespaceDesc", "type", "appName", "desc", "config_tags", "use", "effect", "schema"}
	side.Limits = []string{"config history, types and descriptions; users; service settings; and persistent instances: the r-nacos API does not fully expose them", undeclaredNamespacesLimit}
	return nil
}

package remote

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

func formatFloat(f float64) string { return strconv.FormatFloat(f, 'f', -1, 64) }

func encodeMap[T any](m map[string]T) string {
	if len(m) == 0 {
		return ""
	}
	return transfer.JSON(m)
}

// record converts the instance to a migration record. It omits the health status, which
// persistentRecord adds for clusters without a health check.
func (h *host) record() transfer.Record {
	return transfer.Record{"weight": formatFloat(h.Weight), "enabled": strconv.FormatBool(h.Enabled), "metadata": encodeMap(h.Metadata)}
}

// list returns the persistent instances, and keys for the service and cluster settings that may
// exist. It returns nothing unless kinds includes transfer.Persistent.
func (r *registryClient) list(ctx context.Context, namespaces []string, kinds []transfer.Kind) (out []transfer.Entry, _ error) {
	if !slices.Contains(kinds, transfer.Persistent) {
		return nil, nil
	}
	for _, id := range namespaces {
		all, err := r.fetchCatalog(ctx, id)
		if err != nil {
			return nil, err
		}
		for k, hosts := range all {
			out = append(out, transfer.Entry{Key: k})
			for _, h := range slices.DeleteFunc(hosts, func(h host) bool { return h.Ephemeral }) {
				out = append(out, transfer.Entry{Key: k.As(transfer.Cluster, h.ClusterName)}, transfer.Entry{Key: h.key(k), Stamp: transfer.Sum([]any{h.record(), h.Healthy})})
			}
		}
	}
	return out, nil
}

type serviceSettings struct {
	ProtectThreshold float64
	Metadata         map[string]string
	Selector         struct{ Type, Expression string }
}

// record converts the settings to a migration record. It returns nil if they all have their default
// values.
func (s *serviceSettings) record() transfer.Record {
	r := transfer.Record{"protectThreshold": formatFloat(s.ProtectThreshold), "metadata": encodeMap(s.Metadata)}
	if s.Selector.Expression != "" {
		r["selector"] = encodeMap(map[string]string{"type": s.Selector.Type, "expression": s.Selector.Expression})
	} else if s.ProtectThreshold == 0 && len(s.Metadata) == 0 {
		return nil
	}
	return r
}

// clusterSettings holds the settings of a service's cluster, under both the v1 and v3 field names.
type clusterSettings struct {
	Name                                     string
	HealthChecker                            map[string]any
	Metadata                                 map[string]string
	DefaultCheckPort, HealthyCheckPort       int
	UseIPPort4Check, UseInstancePortForCheck bool
}

// record converts the settings to a migration record. It returns nil if they all have their default
// values.
func (c *clusterSettings) record() transfer.Record {
	if c == nil {
		return nil
	}
	usesInstancePort := c.UseIPPort4Check || c.UseInstancePortForCheck
	if usesInstancePort && c.HealthChecker["type"] == "TCP" && len(c.Metadata) == 0 {
		return nil
	}
	maps.DeleteFunc(c.HealthChecker, func(_ string, v any) bool { return v == nil || v == "" })
	return transfer.Record{
		"healthChecker": encodeMap(c.HealthChecker), "metadata": encodeMap(c.Metadata),
		"checkPort": strconv.Itoa(max(c.DefaultCheckPort, c.HealthyCheckPort)), "useInstancePort4Check": strconv.FormatBool(usesInstancePort),
	}
}

const serviceV3 = "/v3/admin/ns/service"

// get reads a persistent instance, or the settings of a service or cluster. The record is nil if
// the instance does not exist or the settings are the defaults.
func (r *registryClient) get(ctx context.Context, k transfer.Key) (transfer.Record, error) {
	if k.Kind == transfer.Persistent {
		hosts, err := r.listHosts(ctx, k)
		if i := slices.IndexFunc(hosts, func(h host) bool { return h.key(k) == k }); i >= 0 {
			return r.persistentRecord(ctx, k, &hosts[i])
		}
		return nil, err
	}
	a, err := get[struct {
		serviceSettings

		ClusterMap map[string]*clusterSettings
		Service    serviceSettings // Service and Clusters are set only by the v1 API
		Clusters   []clusterSettings
	}](ctx, r.apiClient, r.byVersion("/v1/ns/catalog/service", serviceV3), r.params(k))
	if isNotFound(err) {
		err = nil
	}
	switch i := slices.IndexFunc(a.Clusters, func(c clusterSettings) bool { return c.Name == k.Part }); {
	case k.Kind == transfer.Service && r.v3:
		return a.record(), err
	case k.Kind == transfer.Service:
		return a.Service.record(), err
	case i >= 0:
		return a.Clusters[i].record(), err
	}
	return a.ClusterMap[k.Part].record(), err
}

// persistentRecord returns the record of a persistent instance. In a cluster without a health
// check, the health status is set manually, so the record includes it.
func (r *registryClient) persistentRecord(ctx context.Context, k transfer.Key, h *host) (transfer.Record, error) {
	cluster, err := r.get(ctx, k.As(transfer.Cluster, h.ClusterName))
	if err != nil {
		return nil, err
	}
	var checker struct{ Type string }
	_ = json.Unmarshal([]byte(cluster["healthChecker"]), &checker) // the default checker has no record
	out := h.record()
	if checker.Type == "NONE" {
		out["healthy"] = strconv.FormatBool(h.Healthy || h.Valid)
	}
	return out, nil
}

// putPersistent registers a persistent instance. If the instance already exists (c.Expect is not empty), it
// also updates the instance, and sets its health status if the record has one.
func (r *registryClient) putPersistent(ctx context.Context, c transfer.Change) error {
	if err := r.writeInstance(ctx, http.MethodPost, c.Key, c.Record); err != nil || c.Expect == "" {
		return err
	}
	// Also update the instance, because operator overrides would mask the registered values.
	if err := r.writeInstance(ctx, http.MethodPut, c.Key, c.Record); err != nil || c.Record["healthy"] == "" {
		return err
	}
	p := setParams(r.params(c.Key), map[string]string{"healthy": c.Record["healthy"]})
	return r.write(ctx, http.MethodPut, r.byVersion("/v1/ns/health/instance", "/v3/admin/ns/health/instance"), p, nil)
}

// put writes a persistent instance or, on Pharos, service or cluster settings.
func (r *registryClient) put(ctx context.Context, c transfer.Change) error {
	if !c.Key.Kind.IsSetting() {
		if c.Record == nil {
			return r.writeInstance(ctx, http.MethodDelete, c.Key, nil)
		}
		return r.putPersistent(ctx, c)
	}
	// Create the service before updating its settings. A conflict means that it already exists.
	if err := r.write(ctx, http.MethodPost, serviceV3, r.params(c.Key), nil); err != nil && !errors.Is(err, client.ErrConflict) {
		return err
	}
	return r.write(ctx, http.MethodPut, "/v3/admin/ns/"+string(c.Key.Kind), setParams(r.params(c.Key), c.Record), nil)
}

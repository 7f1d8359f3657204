package remote

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/replication"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// registryClient reads and writes a server's services and instances. It reads from the catalog
// endpoints, which, unlike client lookups, are not affected by selectors and protection thresholds.
type registryClient struct {
	*apiClient

	kindsByNamespace sync.Map // namespace → hostKinds
}

// hostKinds records which hosts of the last v1 listing of a namespace are ephemeral.
type hostKinds struct {
	ephemeral map[transfer.Key]bool
	expires   time.Time
}

// hostKindsTTL limits the use of hostKinds, because an address can be registered again as the other
// kind between two listings.
const hostKindsTTL = time.Minute

// host is a service instance as the Nacos API returns it. It is healthy if Healthy or Valid is set,
// because responses use either name.
type host struct {
	IP, ClusterName                    string
	Port                               int
	Weight                             float64
	Healthy, Valid, Enabled, Ephemeral bool
	Metadata                           map[string]string
}

func (h *host) key(serviceKey transfer.Key) transfer.Key {
	kind := transfer.Persistent
	if h.Ephemeral {
		kind = transfer.Ephemeral
	}
	return serviceKey.As(kind, h.ClusterName+"/"+net.JoinHostPort(h.IP, strconv.Itoa(h.Port)))
}

// keyWithoutKind identifies h regardless of whether it is ephemeral. serviceKey may also be the key of
// any instance of the service.
func (h *host) keyWithoutKind(serviceKey transfer.Key) transfer.Key {
	k := h.key(serviceKey)
	k.Kind = ""
	return k
}

// serviceParams returns the parameters that identify the service of k. If k.Part names an instance, as in
// "cluster/ip:port", they also identify that instance.
func serviceParams(k transfer.Key) url.Values {
	cluster, address, _ := strings.Cut(k.Part, "/")
	p := url.Values{"namespaceId": {service.NamespaceID(k.Namespace)}, "groupName": {k.Group}, "serviceName": {k.Name}, "clusterName": {cluster}}
	if ip, port, err := net.SplitHostPort(address); err == nil {
		setParams(p, map[string]string{"ip": ip, "port": port, "ephemeral": strconv.FormatBool(k.Kind == transfer.Ephemeral)})
	}
	return p
}

// params is like serviceParams, but uses "group@@name" as the service name for the v1 API.
func (r *registryClient) params(k transfer.Key) url.Values {
	return setParams(serviceParams(k), map[string]string{"serviceName": r.byVersion(k.Group+"@@"+k.Name, k.Name)})
}

func singlePageParams(p url.Values) url.Values {
	return setParams(p, map[string]string{"pageNo": "1", "pageSize": "1000000"})
}

// listHosts lists the instances of the service and cluster that k identifies.
func (r *registryClient) listHosts(ctx context.Context, k transfer.Key) (all []host, err error) {
	if r.v3 {
		all, err = get[[]host](ctx, r.apiClient, "/v3/admin/ns/instance/list", r.params(k))
	} else {
		var a struct{ List []host }
		a, err = get[struct{ List []host }](ctx, r.apiClient, "/v1/ns/catalog/instances", singlePageParams(r.params(k)))
		all = a.List
	}
	if isNotFound(err) {
		return nil, nil
	} else if all == nil {
		return nil, cmp.Or(err, errEmptyResponse)
	}
	return all, err
}

// catalog maps the services of a namespace to their instances.
type catalog map[transfer.Key][]host

func (r *registryClient) fetchCatalog(ctx context.Context, namespace string) (_ catalog, err error) {
	type row struct {
		ServiceName, GroupName string
		ClusterMap             map[string]struct{ Hosts []host }
	}
	var rows []row
	p := url.Values{"namespaceId": {service.NamespaceID(namespace)}, "withInstances": {"true"}}
	switch {
	case namespace == service.PublicNamespace:
		// For services, "public" and "" are the same namespace; only configs distinguish them. The call
		// for "" returns these services, so the call for "public" returns none, to avoid duplicates.
	case r.isRNacos:
		return r.fetchCatalogRNacos(ctx, namespace, p)
	case r.v3:
		rows, err = listAll[row](ctx, r.apiClient, "/v3/admin/ns/service/list", p)
	default:
		rows, err = get[[]row](ctx, r.apiClient, "/v1/ns/catalog/services", singlePageParams(p))
	}
	all := catalog{}
	for _, s := range rows {
		k := transfer.Key{Kind: transfer.Service, Namespace: namespace, Group: s.GroupName, Name: s.ServiceName}
		all[k] = nil
		for name, c := range s.ClusterMap {
			for _, h := range c.Hosts {
				h.ClusterName = name
				all[k] = append(all[k], h)
			}
		}
	}
	if err != nil || r.v3 {
		return all, err
	}
	return all, r.resolveEphemeral(ctx, namespace, all)
}

// resolveEphemeral sets the Ephemeral field of each host in all, and drops the hosts that have
// disappeared since the catalog was read. The v1 API reports the field only in the instance list of
// a cluster. To save requests, that list is fetched only for hosts that are new since the last
// call, and for all hosts once per hostKindsTTL.
func (r *registryClient) resolveEphemeral(ctx context.Context, namespace string, all catalog) error {
	stored, _ := r.kindsByNamespace.Load(namespace)
	previous, _ := stored.(hostKinds)
	if time.Now().After(previous.expires) {
		previous = hostKinds{expires: time.Now().Add(hostKindsTTL)}
	}
	current := map[transfer.Key]bool{}
	for k, hosts := range all {
		all[k] = nil
		for _, h := range hosts {
			hostKey := h.keyWithoutKind(k) // h.Ephemeral is not known yet
			if ephemeral, ok := previous.ephemeral[hostKey]; ok {
				current[hostKey] = ephemeral
			} else if err := r.fetchEphemeral(ctx, hostKey, current); err != nil {
				return err
			}
			if ephemeral, ok := current[hostKey]; ok {
				h.Ephemeral = ephemeral
				all[k] = append(all[k], h)
			}
		}
	}
	r.kindsByNamespace.Store(namespace, hostKinds{current, previous.expires})
	return nil
}

// fetchEphemeral adds all hosts in the cluster of hostKey to ephemeral, unless hostKey is already there.
func (r *registryClient) fetchEphemeral(ctx context.Context, hostKey transfer.Key, ephemeral map[transfer.Key]bool) error {
	if _, known := ephemeral[hostKey]; known {
		return nil
	}
	hosts, err := r.listHosts(ctx, hostKey)
	for _, h := range hosts {
		ephemeral[h.keyWithoutKind(hostKey)] = h.Ephemeral
	}
	return err
}

func (r *registryClient) fetchCatalogRNacos(ctx context.Context, namespace string, p url.Values) (catalog, error) {
	type row struct{ Name, GroupName string }
	a, err := get[struct{ ServiceList []row }](ctx, r.apiClient, "/v1/ns/catalog/services", singlePageParams(p))
	if err != nil || a.ServiceList == nil {
		return nil, cmp.Or(err, errEmptyResponse)
	}
	all := catalog{}
	for _, s := range a.ServiceList {
		k := transfer.Key{Kind: transfer.Service, Namespace: namespace, Group: s.GroupName, Name: s.Name}
		if all[k], err = r.listHosts(ctx, k); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (r *registryClient) Instances(ctx context.Context, namespace string) (out []replication.Instance, _ error) {
	all, err := r.fetchCatalog(ctx, namespace)
	for k, hosts := range all {
		for _, h := range hosts {
			out = append(out, replication.Instance{Key: h.key(k), Weight: h.Weight, Healthy: h.Healthy || h.Valid, Enabled: h.Enabled, Metadata: h.Metadata})
		}
	}
	return out, err
}

// countInstances returns how many instances the server has in all namespaces.
func (r *registryClient) countInstances(ctx context.Context) (int, error) {
	a, err := get[struct{ InstanceCount int }](ctx, r.apiClient, r.byVersion("/v1/ns/operator/metrics", "/v3/admin/ns/ops/metrics"), url.Values{"onlyStatus": {"false"}})
	return a.InstanceCount, err
}

const instanceV1 = "/v1/ns/instance"

// writeInstance registers, updates or removes an instance, depending on method. Ephemeral instances
// use the client endpoints, which keeps mirrored instances out of the audit log.
func (r *registryClient) writeInstance(ctx context.Context, method string, k transfer.Key, fields transfer.Record) error {
	path := "/v3/admin/ns/instance"
	if k.Kind == transfer.Ephemeral {
		path = "/v3/client/ns/instance"
	}
	return r.write(ctx, method, r.byVersion(instanceV1, path), setParams(r.params(k), fields), nil)
}

func (r *registryClient) Register(ctx context.Context, in replication.Instance) error {
	return r.writeInstance(ctx, http.MethodPost, in.Key, (&host{Weight: in.Weight, Enabled: true, Metadata: in.Metadata}).record())
}

// Deregister removes an instance. It sends the origin metadata, so that Pharos removes the instance
// only if it is a mirrored copy.
func (r *registryClient) Deregister(ctx context.Context, in replication.Instance) error {
	mark := map[string]string{naming.MetaOrigin: in.Metadata[naming.MetaOrigin]}
	return r.writeInstance(ctx, http.MethodDelete, in.Key, transfer.Record{"metadata": transfer.JSON(mark)})
}

// Renew keeps a mirrored instance alive. On r-nacos and Pharos, it registers the instance again, because
// a heartbeat would recreate an expired instance without the metadata that marks it as a mirrored copy.
func (r *registryClient) Renew(ctx context.Context, in replication.Instance) error {
	if r.isRNacos || r.isPharos {
		return r.Register(ctx, in)
	}
	_, err := r.call(ctx, r.byVersion(http.MethodPut, http.MethodPost), r.byVersion(instanceV1+"/beat", "/v3/client/ns/instance"),
		setParams(r.params(in.Key), map[string]string{"heartBeat": "true"}), nil)
	return err
}

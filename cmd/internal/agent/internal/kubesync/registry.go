package kubesync

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	maxConcurrentCalls = 4
	scanPageSize       = 50
)

var errNotPharos = errors.New("the response is not from a Pharos server; check the address, its context path (/nacos) and any proxy")

// registry reads and writes instances. It reads from the catalog endpoints, which include disabled
// instances and are not affected by selectors or intentions.
type registry struct {
	o     *Options
	slots chan struct{} // workers take turns per request, so a large service cannot block the others
}

func newRegistry(o *Options) *registry {
	return &registry{o: o, slots: make(chan struct{}, maxConcurrentCalls)}
}

type instance struct {
	IP       string
	Port     uint16
	Healthy  bool
	Enabled  bool
	Weight   float64
	Metadata map[string]string
}

// namespace returns the Kubernetes namespace of a synced instance.
func (in instance) namespace() string {
	namespace, _, _ := strings.Cut(in.Metadata[metaSource], "/")
	return namespace
}

// spec returns the listed state of an instance, which includes any override of its metadata.
func (in instance) spec() spec {
	metadata := maps.Clone(in.Metadata)
	delete(metadata, metaPod)
	delete(metadata, naming.MetaSyncCurrent)
	return spec{namespace: in.namespace(), metadata: encode(metadata), pod: in.Metadata[metaPod], ready: in.Healthy}
}

func (r *registry) owns(in instance) bool { return in.Metadata[naming.MetaOrigin] == r.o.origin() }

func (r *registry) call(ctx context.Context, method, path string, params url.Values) ([]byte, error) {
	r.slots <- struct{}{}
	defer func() { <-r.slots }()
	params.Set("namespaceId", r.o.Namespace)
	params.Set("groupName", r.o.Group)
	return r.o.Call(ctx, method, path, params)
}

// list returns a service's instances that this sync created, and the addresses of all others.
func (r *registry) list(ctx context.Context, service string) (own map[netip.AddrPort]instance, foreign map[netip.AddrPort]bool, _ error) {
	b, err := r.call(ctx, http.MethodGet, "/v2/ns/catalog/instances", url.Values{"serviceName": {r.o.Group + "@@" + service}, "pageNo": {"1"}, "pageSize": {"1000000"}})
	if err != nil {
		return nil, nil, err
	}
	var response struct {
		Data struct {
			Count     *int
			Instances []instance
		}
	}
	if json.Unmarshal(b, &response) != nil || response.Data.Count == nil {
		return nil, nil, errNotPharos
	}
	own, foreign = map[netip.AddrPort]instance{}, map[netip.AddrPort]bool{}
	for _, in := range response.Data.Instances {
		ip, _ := netip.ParseAddr(strings.Trim(in.IP, "[]")) // some SDKs put IPv6 addresses in brackets
		if at := netip.AddrPortFrom(ip, in.Port); ip.IsValid() && r.owns(in) {
			own[at] = in
		} else {
			foreign[at] = true
		}
	}
	return own, foreign, nil
}

// register adds or renews an instance. current says whether the service's plan is up to date.
func (r *registry) register(ctx context.Context, service string, at netip.AddrPort, s spec, current bool) error {
	metadata := map[string]string{naming.MetaSyncCurrent: strconv.FormatBool(current)}
	if err := json.Unmarshal([]byte(s.metadata), &metadata); err != nil {
		return err
	}
	if s.pod != "" {
		metadata[metaPod] = s.pod
	}
	return r.write(ctx, http.MethodPost, service, at, url.Values{"metadata": {encode(metadata)}, "healthy": {strconv.FormatBool(s.ready)}})
}

// deregister sends the origin, so that the server removes the instance only if it is still a mirror.
func (r *registry) deregister(ctx context.Context, service string, at netip.AddrPort) error {
	return r.write(ctx, http.MethodDelete, service, at, url.Values{"metadata": {encode(map[string]string{naming.MetaOrigin: r.o.origin()})}})
}

func (r *registry) write(ctx context.Context, method, service string, at netip.AddrPort, params url.Values) error {
	maps.Copy(params, url.Values{
		"serviceName": {service}, "clusterName": {r.o.Cluster}, "ephemeral": {"true"},
		"ip": {at.Addr().String()}, "port": {strconv.Itoa(int(at.Port()))},
	})
	b, err := r.call(ctx, method, "/v1/ns/instance", params)
	if err == nil && string(b) != "ok" {
		return errNotPharos
	}
	return err
}

// scan periodically sends the names of the services that have instances of this sync, until ctx is
// canceled. It finds the Services that were deleted while the agent was down, and those that cannot
// be listed because the API server is down.
func (r *registry) scan(ctx context.Context, found chan<- string) {
	report := r.o.NewReporter("find synced instances")
	for page := 1; ctx.Err() == nil; {
		switch count, err := r.scanPage(ctx, page, found); {
		case !report(ctx, err):
			sleep.For(ctx, checkInterval)
		case count == scanPageSize:
			page++
		default:
			page = 1
			sleep.For(ctx, scanInterval)
		}
	}
}

func (r *registry) scanPage(ctx context.Context, page int, found chan<- string) (count int, _ error) {
	b, err := r.call(ctx, http.MethodGet, "/v1/ns/catalog/services", url.Values{
		"withInstances": {"true"}, "groupNameParam": {regexp.QuoteMeta(r.o.Group)}, "pageNo": {strconv.Itoa(page)}, "pageSize": {strconv.Itoa(scanPageSize)},
	})
	if err != nil {
		return 0, err
	}
	var services []struct {
		ServiceName, GroupName string
		ClusterMap             map[string]struct{ Hosts []instance }
	}
	if json.Unmarshal(b, &services) != nil {
		return 0, errNotPharos
	}
	for _, s := range services {
		for _, cluster := range s.ClusterMap {
			if s.GroupName == r.o.Group && slices.ContainsFunc(cluster.Hosts, r.owns) {
				send(ctx, found, s.ServiceName)
			}
		}
	}
	return len(services), nil
}

package kubesync

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	metaSource        = "pharos.source" // metadata key for the Service's NAMESPACE/NAME
	metaPod           = "pharos.pod"    // metadata key for the pod's UID
	maxUIDLength      = 36
	maxMetadataLength = 1024 // the server's default limit for all keys and values
)

// spec is the wanted state of one instance.
type spec struct {
	namespace string // the Kubernetes namespace
	metadata  string // as JSON, without the keys that registry.register adds
	pod       string // the pod's UID, or "" if unknown
	ready     bool
}

// target is the wanted state of one service in the registry. It is immutable once planned.
type target struct {
	selected  bool                    // a selected Service has this name
	instances map[netip.AddrPort]spec // includes the endpoints that may become ready
	portless  map[netip.Addr]bool     // ready endpoints that lack the selected port
	unlisted  []string                // Kubernetes namespaces whose state is still unknown
}

// retains reports whether an existing instance must stay because its wanted state is unknown. For
// example, a port is renamed in the Service before it is renamed in the EndpointSlices.
func (t *target) retains(at netip.AddrPort, namespace string) bool {
	return t.portless[at.Addr()] || slices.Contains(t.unlisted, namespace) || slices.Contains(t.unlisted, AllNamespaces)
}

func (t *target) equal(o *target) bool {
	return t.selected == o.selected && maps.Equal(t.instances, o.instances) && maps.Equal(t.portless, o.portless) && slices.Equal(t.unlisted, o.unlisted)
}

// problem is a mistake in a Service that its owner should fix.
type problem struct{ service, reason string }

// plan is the wanted state of all services.
type plan struct {
	origin   string
	targets  map[string]target // by service name
	unlisted []string          // Kubernetes namespaces whose objects have not been listed yet
	empty    []string          // Kubernetes namespaces without a selected Service, which may not exist
	problems map[problem]bool
}

func newPlan(origin string, sources []source) *plan {
	p := &plan{origin: origin, targets: map[string]target{}, problems: map[problem]bool{}}
	for _, src := range sources {
		services, allSlices, pods := src.services.snapshot(), src.slices.snapshot(), src.pods.snapshot()
		if services == nil || allSlices == nil || pods == nil {
			p.unlisted = append(p.unlisted, src.namespace)
			continue
		}
		if len(services) == 0 {
			p.empty = append(p.empty, src.namespace)
			continue
		}
		// The keys are sorted, so that the same object always wins if an address appears twice.
		slicesOf := map[string][]*object{}
		for _, key := range slices.Sorted(maps.Keys(allSlices)) {
			slice := allSlices[key]
			owner := slice.Metadata.Namespace + "/" + slice.Metadata.Labels.decode()["kubernetes.io/service-name"]
			slicesOf[owner] = append(slicesOf[owner], slice)
		}
		for _, key := range slices.Sorted(maps.Keys(services)) {
			p.addService(services[key], slicesOf[key], pods)
		}
	}
	return p
}

func (p *plan) target(name string) *target {
	t := p.targets[name]
	t.unlisted = p.unlisted
	return &t
}

func (p *plan) addService(service *object, endpointSlices []*object, pods map[string]*object) {
	name := cmp.Or(strings.TrimSpace(service.Metadata.Annotations.Service), service.Metadata.Name)
	if legal.ServiceName(name) != nil {
		p.problems[problem{service.key(), "the annotation pharos.service is ignored; use up to 512 characters, without spaces, @@ or Chinese characters"}] = true
		name = service.Metadata.Name
	}
	if !p.targets[name].selected {
		p.targets[name] = target{selected: true, instances: map[netip.AddrPort]spec{}, portless: map[netip.Addr]bool{}}
	}
	for _, slice := range endpointSlices {
		// A dual-stack Service lists each pod twice, so use only its primary family.
		if families := service.Spec.IPFamilies; len(families) == 0 || families[0] == slice.AddressType {
			p.addSlice(p.targets[name], service, slice, pods)
		}
	}
}

// addSlice adds the endpoints of one EndpointSlice to t.
func (p *plan) addSlice(t target, service, slice *object, pods map[string]*object) {
	number := selectPort(service, slice)
	lacksPort := number == 0
	encoded := map[labels]string{} // caches the instance metadata for each set of pod labels
	for _, e := range slice.Endpoints {
		ip, ready := e.address()
		at := netip.AddrPortFrom(ip, number)
		if !ip.IsValid() {
			continue
		}
		// An unready endpoint needs a port, and must not replace a ready endpoint at the same address.
		if !ready && (lacksPort || t.instances[at].ready) {
			continue
		}
		if lacksPort {
			p.problems[problem{service.key(), "some endpoints lack the selected port; set the annotation pharos.port to the name or number of a Service port"}] = true
			t.portless[ip] = true
			continue
		}
		var podLabels labels
		if pod := pods[slice.Metadata.Namespace+"/"+e.TargetRef.Name]; pod != nil && e.TargetRef.Kind == "Pod" {
			podLabels = pod.Metadata.Labels
		}
		if encoded[podLabels] == "" {
			encoded[podLabels] = p.buildMetadata(service, slice, podLabels)
		}
		uid := e.TargetRef.UID[:min(len(e.TargetRef.UID), maxUIDLength)]
		t.instances[at] = spec{namespace: service.Metadata.Namespace, metadata: encoded[podLabels], pod: uid, ready: ready}
	}
}

// address returns an invalid ip if the endpoint has no IP address, or will never be ready again.
func (e *endpoint) address() (ip netip.Addr, ready bool) {
	ready = e.Conditions.Ready == nil || *e.Conditions.Ready
	if len(e.Addresses) > 0 && (ready || !e.Conditions.Terminating) {
		ip, _ = netip.ParseAddr(e.Addresses[0])
	}
	return ip, ready
}

// selectPort returns the slice's port number for the annotated port of the Service, or else for its
// first TCP port. It returns 0 if there is no such port.
func selectPort(service, slice *object) uint16 {
	chosen := service.Metadata.Annotations.Port
	i := slices.IndexFunc(service.Spec.Ports, func(p port) bool {
		if chosen == "" {
			return p.Protocol == "TCP"
		}
		return chosen == p.Name || chosen == strconv.Itoa(int(p.Port))
	})
	for _, p := range slice.Ports {
		if i >= 0 && p.Name == service.Spec.Ports[i].Name {
			return p.Port
		}
	}
	return 0
}

// buildMetadata returns an instance's metadata as JSON. It omits the labels that do not fit, because
// the server would reject the whole instance.
func (p *plan) buildMetadata(service, slice *object, podLabels labels) string {
	lease := strconv.FormatInt(leaseDuration.Milliseconds(), 10)
	metadata := map[string]string{
		naming.MetaOrigin: p.origin, metaSource: service.key(),
		"preserved.heart.beat.timeout": lease, "preserved.ip.delete.timeout": lease,
	}
	// Reserve room for the keys that registry.register adds.
	room := maxMetadataLength - len(metaPod) - maxUIDLength - len(naming.MetaSyncCurrent+"false")
	for key, value := range metadata {
		room -= len(key) + len(value)
	}
	optional := map[string]string{}
	maps.Copy(optional, service.Metadata.Labels.decode())
	maps.Copy(optional, podLabels.decode())
	for _, named := range slice.Ports {
		if named.Name != "" {
			optional["port."+named.Name] = strconv.Itoa(int(named.Port))
		}
	}
	size := func(key string) int { return len(key) + len(optional[key]) }
	shortestFirst := func(a, b string) int { return cmp.Or(size(a)-size(b), cmp.Compare(a, b)) }
	for _, key := range slices.SortedFunc(maps.Keys(optional), shortestFirst) {
		switch {
		case strings.HasPrefix(key, "pharos.") || strings.HasPrefix(key, "preserved."): // these keys control the registry
		case size(key) > room:
			p.problems[problem{service.key(), "the longest labels are omitted, because metadata is limited to 1024 characters"}] = true
		default:
			metadata[key] = optional[key]
			room -= size(key)
		}
	}
	return encode(metadata)
}

func encode(metadata map[string]string) string {
	b, _ := json.Marshal(metadata) // strings always encode
	return string(b)
}

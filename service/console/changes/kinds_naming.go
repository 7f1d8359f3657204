package changes

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/naming"
)

func formatInstancePart(cluster, ip string, port uint16) string {
	return cluster + "/" + net.JoinHostPort(ip, strconv.Itoa(int(port)))
}

func parseInstancePart(part string) naming.At {
	i := strings.LastIndexByte(part, '/')
	ip, port, _ := net.SplitHostPort(part[i+1:])
	n, _ := strconv.ParseUint(port, 10, 16)
	return naming.At{IP: ip, Port: uint16(n), Cluster: part[:max(i, 0)]}
}

func (s *Service) findInstance(x *Subject) *naming.Instance {
	return s.o.Naming.FindUndrained(x.serviceKey(), parseInstancePart(x.Part))
}

// instanceState is the state of an instance as its callers see it, apart from an address drain.
type instanceState struct {
	Weight   float64           `json:"weight"`
	Enabled  bool              `json:"enabled"`
	Metadata map[string]string `json:"metadata,omitempty"`
}

func (s *Service) readInstance(_ context.Context, x *Subject) (v *instanceState, _ error) {
	if in := s.findInstance(x); in != nil {
		v = &instanceState{in.Weight, in.Enabled, in.Metadata.Map()}
	}
	return v, nil
}

// writeInstance restores an instance to the state v, or deregisters it if v is nil. An instance
// that it registers or deregisters is always persistent, because ephemeral instances have no create
// or delete events.
func (s *Service) writeInstance(ctx context.Context, x *Subject, v *instanceState) error {
	at, now := parseInstancePart(x.Part), s.findInstance(x)
	r := naming.Registration{Key: x.serviceKey(), IP: at.IP, Port: at.Port, Cluster: at.Cluster, Healthy: true, ShowID: true}
	if v == nil {
		return s.o.Naming.Deregister(ctx, &r)
	}
	metadata := "{}"
	if v.Metadata != nil {
		metadata = string(encode(&v.Metadata))
	}
	if now == nil {
		r.Weight, r.Enabled, r.Metadata = v.Weight, v.Enabled, metadata
		return s.o.Naming.Register(ctx, &r)
	}
	p := naming.Patch{Key: r.Key, IP: at.IP, Port: at.Port, Cluster: at.Cluster}
	if v.Weight != now.Weight { // unpatched fields continue to follow the client's registration
		p.Weight = &v.Weight
	}
	if v.Enabled != now.Enabled {
		p.Enabled = &v.Enabled
	}
	if !maps.Equal(v.Metadata, now.Metadata.Map()) {
		p.Metadata = &metadata
	}
	return s.o.Naming.Patch(ctx, &p)
}

type healthState struct {
	Healthy bool `json:"healthy"`
}

func (s *Service) readHealth(_ context.Context, x *Subject) (v *healthState, _ error) {
	if in := s.findInstance(x); in != nil {
		v = &healthState{in.Healthy}
	}
	return v, nil
}

func (s *Service) writeHealth(ctx context.Context, x *Subject, v *healthState) error {
	at := parseInstancePart(x.Part)
	return s.o.Naming.SetHealth(ctx, x.serviceKey(), at.IP, at.Port, v != nil && v.Healthy)
}

func (s *Subject) rowKey() persistence.ServiceKey {
	return persistence.ServiceKey{Namespace: s.Namespace, Group: s.Group, Name: s.Name}
}

type serviceSettings struct {
	Ephemeral bool    `json:"ephemeral"`
	Threshold float32 `json:"protectThreshold"`
	Metadata  string  `json:"metadata"`
	Selector  string  `json:"selector"`
}

func (s *Service) readService(ctx context.Context, x *Subject) (v *serviceSettings, _ error) {
	r, err := s.o.Store.DB.ServiceRow(ctx, x.rowKey())
	if r != nil {
		v = &serviceSettings{r.Ephemeral, r.Threshold, r.Metadata, r.Selector}
	}
	return v, err
}

func (s *Service) writeService(ctx context.Context, x *Subject, v *serviceSettings) error {
	if v == nil && len(s.o.Naming.View(x.serviceKey()).Instances) > 0 { // reset a service that has instances to the defaults; its clusters keep their settings
		v = &serviceSettings{Ephemeral: s.o.Naming.View(x.serviceKey()).Ephemeral, Metadata: "{}"}
	}
	if v == nil {
		return s.o.Naming.DeleteService(ctx, x.serviceKey())
	}
	_, err := s.o.Store.Write(ctx, persistence.PutService{
		ServiceKey: x.rowKey(), Ephemeral: v.Ephemeral, Threshold: v.Threshold, Metadata: v.Metadata, Selector: v.Selector,
	})
	return err
}

// withClusters returns the clusters of service x that have settings, followed by x. An undo runs in
// reverse order, so it restores the service first.
func (s *Service) withClusters(x Subject) (all []Subject) {
	if meta := s.o.Naming.View(x.serviceKey()).Meta; meta != nil {
		for _, name := range slices.Sorted(maps.Keys(meta.Clusters)) {
			all = append(all, newSubject(kindCluster, x.Namespace, x.Group, x.Name, name))
		}
	}
	return append(all, x)
}

type clusterSettings struct {
	CheckPort       int            `json:"checkPort"`
	UseInstancePort bool           `json:"useInstancePort"`
	Checker         map[string]any `json:"healthChecker"`
	Metadata        string         `json:"metadata"`
}

// readCluster returns a cluster's settings, with the health check's credentials masked.
func (s *Service) readCluster(ctx context.Context, x *Subject) (v *clusterSettings, _ error) {
	r, err := s.o.Store.DB.ClusterRow(ctx, x.rowKey(), x.Part)
	if r == nil {
		return v, err
	}
	v = &clusterSettings{CheckPort: r.CheckPort, UseInstancePort: r.UseInstancePort, Metadata: r.Metadata}
	err = json.Unmarshal([]byte(naming.MaskChecker(r.Checker)), &v.Checker)
	return v, err
}

func (s *Service) writeCluster(ctx context.Context, x *Subject, v *clusterSettings) error {
	return s.o.Naming.UpdateCluster(ctx, &naming.ClusterSpec{
		Key: x.serviceKey(), Cluster: x.Part, CheckPort: v.CheckPort, UseInstancePort: v.UseInstancePort, Checker: string(encode(&v.Checker)), Metadata: v.Metadata,
	})
}

type switchState struct {
	Value string `json:"value"`
}

// lookupSwitch returns the value of the naming switch x. It returns nil if no switch is listed
// under that name, or if the value is not a scalar.
func (s *Service) lookupSwitch(x *Subject) *switchState {
	var all map[string]json.RawMessage
	if json.Unmarshal(encode(s.o.Naming.Switches()), &all) != nil || len(all[x.Name]) == 0 || strings.ContainsAny(string(all[x.Name][:1]), "[{") {
		return nil
	}
	if string(all[x.Name]) == "null" { // never set
		return &switchState{}
	}
	return &switchState{strings.Trim(string(all[x.Name]), `"`)}
}

func (s *Service) readSwitch(_ context.Context, x *Subject) (*switchState, error) {
	return s.lookupSwitch(x), nil
}

func (s *Service) writeSwitch(ctx context.Context, x *Subject, v *switchState) error {
	return s.o.Naming.SetSwitch(ctx, cmp.Or(switchEntries[x.Name], x.Name), v.Value, false)
}

// switchEntries maps the listed name of a switch to the name that sets it, where the two differ.
//
//nolint:gochecknoglobals // read-only table
var switchEntries = map[string]string{
	"healthCheckEnabled": "check", "distroEnabled": "distro", "defaultPushCacheMillis": "pushCacheMillis", "checkTimes": "healthCheckTimes",
}

func switchJSONName(entry string) string {
	for name, e := range switchEntries {
		if e == entry {
			return name
		}
	}
	return entry
}

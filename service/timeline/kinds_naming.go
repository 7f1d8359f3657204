package timeline

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/mask"
	"github.com/pharos-registry/pharos/service/naming"
)

func partOf(cluster, ip string, port uint16) string {
	return cluster + "/" + net.JoinHostPort(ip, strconv.Itoa(int(port)))
}

func placeOf(part string) naming.At {
	i := strings.LastIndexByte(part, '/')
	ip, port, _ := net.SplitHostPort(part[i+1:])
	n, _ := strconv.ParseUint(port, 10, 16)
	return naming.At{IP: ip, Port: uint16(n), Cluster: part[:max(i, 0)]}
}

func (s *Service) find(x *Subject) *naming.Instance {
	at := placeOf(x.Part)
	in, _ := s.o.Naming.Find(x.service(), at.IP, at.Port, at.Cluster)
	return in
}

// instanceState is the state of an instance as its callers see it.
type instance struct {
	Weight   float64           `json:"weight"`
	Enabled  bool              `json:"enabled"`
	Metadata map[string]string `json:"metadata,omitempty"`
}

func (s *Service) readInstance(_ context.Context, x *Subject) (v *instance, _ error) {
	if in := s.find(x); in != nil {
		v = &instance{in.Weight, in.Enabled, in.Metadata.Map()}
	}
	return v, nil
}

// writeInstance restores the state of an instance. It registers and deregisters only persistent
// instances, because ephemeral instances have no create or delete events.
func (s *Service) writeInstance(ctx context.Context, x *Subject, v *instance) error {
	at, now := placeOf(x.Part), s.find(x)
	r := naming.Registration{Key: x.service(), IP: at.IP, Port: at.Port, Cluster: at.Cluster, Healthy: true, ShowID: true}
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

type health struct {
	Healthy bool `json:"healthy"`
}

func (s *Service) readHealth(_ context.Context, x *Subject) (v *health, _ error) {
	if in := s.find(x); in != nil {
		v = &health{in.Healthy}
	}
	return v, nil
}

func (s *Service) writeHealth(ctx context.Context, x *Subject, v *health) error {
	at := placeOf(x.Part)
	return s.o.Naming.SetHealth(ctx, x.service(), at.IP, at.Port, v != nil && v.Healthy)
}

func (s *Subject) row() persistence.ServiceKey {
	return persistence.ServiceKey{Namespace: s.Namespace, Group: s.Group, Name: s.Name}
}

type serviceSettings struct {
	Ephemeral bool    `json:"ephemeral"`
	Threshold float32 `json:"protectThreshold"`
	Metadata  string  `json:"metadata"`
	Selector  string  `json:"selector"`
}

func (s *Service) readService(ctx context.Context, x *Subject) (v *serviceSettings, _ error) {
	r, err := s.o.DB.ServiceRow(ctx, x.row())
	if r != nil {
		v = &serviceSettings{r.Ephemeral, r.Threshold, r.Metadata, r.Selector}
	}
	return v, err
}

func (s *Service) writeService(ctx context.Context, x *Subject, v *serviceSettings) error {
	if v == nil && len(s.o.Naming.View(x.service()).Instances) > 0 { // reset a service that has instances to the defaults; its clusters keep their settings
		v = &serviceSettings{Ephemeral: s.o.Naming.View(x.service()).Ephemeral, Metadata: "{}"}
	}
	if v == nil {
		return s.o.Naming.DeleteService(ctx, x.service())
	}
	_, err := s.o.Write(ctx, persistence.PutService{Service: persistence.Service{
		ServiceKey: x.row(), Ephemeral: v.Ephemeral, Threshold: v.Threshold, Metadata: v.Metadata, Selector: v.Selector,
	}})
	return err
}

type clusterSettings struct {
	CheckPort       int            `json:"checkPort"`
	UseInstancePort bool           `json:"useInstancePort"`
	Checker         map[string]any `json:"healthChecker"`
	Metadata        string         `json:"metadata"`
}

// readCluster returns a cluster's settings, with the health check's credentials masked.
func (s *Service) readCluster(ctx context.Context, x *Subject) (v *clusterSettings, _ error) {
	r, err := s.o.DB.ClusterRow(ctx, x.row(), x.Part)
	if r == nil {
		return v, err
	}
	v = &clusterSettings{CheckPort: r.CheckPort, UseInstancePort: r.UseInstancePort, Metadata: r.Metadata}
	err = json.Unmarshal([]byte(r.Checker), &v.Checker)
	for _, name := range []string{"pwd", "headers"} {
		if secret, _ := v.Checker[name].(string); secret != "" {
			v.Checker[name] = mask.Token
		}
	}
	return v, err
}

func (s *Service) writeCluster(ctx context.Context, x *Subject, v *clusterSettings) error {
	return s.o.Naming.UpdateCluster(ctx, &naming.ClusterSpec{
		Key: x.service(), Cluster: x.Part, CheckPort: v.CheckPort, UseInstancePort: v.UseInstancePort, Checker: string(encode(&v.Checker)), Metadata: v.Metadata,
	})
}

type setting struct {
	Value string `json:"value"`
}

// lookupSwitch returns the value of the naming switch x. It returns nil if no switch is listed
// under that name, or if the value is not a scalar.
func (s *Service) switchOf(x *Subject) *setting {
	var all map[string]json.RawMessage
	if json.Unmarshal(encode(s.o.Naming.Switches()), &all) != nil || len(all[x.Name]) == 0 || strings.ContainsAny(string(all[x.Name][:1]), "[{") {
		return nil
	}
	return &setting{strings.Trim(string(all[x.Name]), `"`)}
}

func (s *Service) readSwitch(_ context.Context, x *Subject) (*setting, error) {
	return s.switchOf(x), nil
}

func (s *Service) writeSwitch(ctx context.Context, x *Subject, v *setting) error {
	return s.o.Naming.SetSwitch(ctx, cmp.Or(switchEntries[x.Name], x.Name), v.Value, false)
}

// switchEntries maps the listed name of a switch to the name that sets it, where the two differ.
//
//nolint:gochecknoglobals // read-only table
var switchEntries = map[string]string{
	"healthCheckEnabled": "check", "distroEnabled": "distro", "defaultPushCacheMillis": "pushCacheMillis", "checkTimes": "healthCheckTimes",
}

func listedSwitch(entry string) string {
	for name, e := range switchEntries {
		if e == entry {
			return name
		}
	}
	return entry
}

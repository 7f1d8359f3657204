package rpc

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
)

// serviceName holds the request fields that identify a service. A nil field was omitted by the
// client.
type serviceName struct {
	Head

	Namespace Text  `json:"namespace"`
	Service   *Text `json:"serviceName"`
	Group     *Text `json:"groupName"`
}

// key returns the service key. The namespace defaults to the public one.
func (n *serviceName) key() naming.Key {
	ns := strings.TrimSpace(string(n.Namespace))
	if ns == "" {
		ns = naming.DefaultNamespace
	}
	return naming.Key{Namespace: ns, Group: derefText(n.Group), Service: derefText(n.Service)}
}

// requiredKey returns the service key, or an error if the service name or group is blank.
func (n *serviceName) requiredKey() (naming.Key, error) {
	k := n.key()
	for _, n := range []struct{ name, value string }{{"serviceName", k.Service}, {"groupName", k.Group}} {
		if strings.TrimSpace(n.value) == "" {
			return k, newThrownError(codeInternal, "Param '"+n.name+"' is illegal, "+n.name+" is blank")
		}
	}
	return k, nil
}

func (n *serviceName) resource() auth.Resource {
	k := n.key()
	return auth.Resource{Namespace: k.Namespace, Group: k.Group, Kind: "naming", Name: k.Service}
}

func (n *serviceName) check(*limits) error {
	k := n.key()
	if err := legal.NamespaceID(k.Namespace); err != nil {
		return err
	}
	if err := legal.ServiceName(k.Service); err != nil {
		return err
	}
	return legal.Group(k.Group)
}

// validateClusters validates a comma-separated list of cluster names.
func validateClusters(csv string) error {
	for c := range strings.SplitSeq(csv, ",") {
		if err := legal.Cluster(c); err != nil {
			return err
		}
	}
	return nil
}

// instanceRequest is an InstanceRequest or a PersistentInstanceRequest.
type instanceRequest struct {
	serviceName

	Type     Text      `json:"type"`
	Instance *instance `json:"instance"`
}

func (r *instanceRequest) check(l *limits) error {
	err := r.serviceName.check(l)
	if err == nil && r.Instance != nil {
		err = r.Instance.validate(l)
	}
	return err
}

// batchRequest is a BatchInstanceRequest.
type batchRequest struct {
	serviceName

	Type      Text       `json:"type"`
	Instances []instance `json:"instances"`
}

func (r *batchRequest) check(l *limits) error {
	err := r.serviceName.check(l)
	for i := 0; i < len(r.Instances) && err == nil; i++ {
		err = r.Instances[i].validate(l)
	}
	return err
}

// queryRequest is a ServiceQueryRequest.
type queryRequest struct {
	serviceName

	Cluster     Text `json:"cluster"`
	HealthyOnly Bool `json:"healthyOnly"`
}

func (r *queryRequest) check(l *limits) error {
	if err := r.serviceName.check(l); err != nil {
		return err
	}
	return validateClusters(string(r.Cluster))
}

// listRequest is a ServiceListRequest.
type listRequest struct {
	serviceName

	PageNo   Int `json:"pageNo"`
	PageSize Int `json:"pageSize"`
}

// resource returns the whole group, because a list request names no service.
func (r *listRequest) resource() auth.Resource {
	k := r.key()
	return auth.Resource{Namespace: k.Namespace, Group: k.Group, Kind: "naming"}
}

// subscribeRequest is a SubscribeServiceRequest.
type subscribeRequest struct {
	serviceName

	Subscribe Bool  `json:"subscribe"`
	Clusters  *Text `json:"clusters"`
}

func (r *subscribeRequest) check(l *limits) error {
	if err := r.serviceName.check(l); err != nil {
		return err
	}
	return validateClusters(derefText(r.Clusters))
}

// instance is the wire form of a service instance. SetDefaults supplies the values of omitted
// fields.
type instance struct {
	ID        Text            `json:"instanceId"`
	IP        Text            `json:"ip"`
	Port      Int             `json:"port"`
	Weight    Float           `json:"weight"`
	Healthy   Bool            `json:"healthy"`
	Enabled   Bool            `json:"enabled"`
	Ephemeral Bool            `json:"ephemeral"`
	Cluster   *Text           `json:"clusterName"`
	Service   Text            `json:"serviceName"`
	Metadata  map[string]Text `json:"metadata"`
}

// UnmarshalJSON implements json.Unmarshaler.
func (i *instance) UnmarshalJSON(b []byte) error {
	type plain instance
	i.SetDefaults()
	return json.Unmarshal(b, (*plain)(i))
}

// SetDefaults implements message.Defaulter.
func (i *instance) SetDefaults() {
	*i = instance{Weight: 1, Healthy: true, Enabled: true, Ephemeral: true}
}

func (i *instance) validate(l *limits) error {
	if err := legal.Cluster(derefText(i.Cluster)); err != nil {
		return err
	}
	if err := legal.IP(string(i.IP)); err != nil {
		return err
	}
	if i.Port < 0 || i.Port > 65535 {
		return legal.ErrPort
	}
	n := 0
	for k, v := range i.Metadata {
		n += legal.Length(k) + legal.Length(string(v))
	}
	if n > l.maxMetadata {
		return legal.Illegal("Metadata", legal.TooLong(l.maxMetadata))
	}
	return nil
}

// registration converts i to a registration for service k, made by user. It ignores i.Ephemeral and
// leaves the result's Ephemeral field false.
func (i *instance) registration(k naming.Key, user string) naming.Registration {
	r := naming.Registration{
		Key: k, IP: string(i.IP), Port: uint16(min(max(i.Port, 0), 65535)), Cluster: derefText(i.Cluster),
		Weight: float64(i.Weight), Healthy: bool(i.Healthy), Enabled: bool(i.Enabled),
		ShowID: true, ID: i.customID(k), AnyWeight: true, By: user,
	}
	if len(i.Metadata) > 0 {
		if b, err := json.Marshal(i.Metadata); err == nil { // a map of strings always encodes
			r.Metadata = string(b)
		}
	}
	return r
}

// customID returns the instanceId if it differs from the standard form, and "" otherwise. It
// differs if the client chose it, or because of a Nacos quirk: Nacos builds the ID before applying
// the default cluster name, and from the instance's own serviceName field rather than from k. The
// quirk does not apply if the metadata selects an ID generator.
func (i *instance) customID(k naming.Key) string {
	if i.ID != "" {
		return string(i.ID)
	}
	_, generated := i.Metadata["preserved.instance.id.generator"]
	nonstandard := i.Cluster == nil || *i.Cluster == "" || i.Service != "" && string(i.Service) != k.Grouped()
	if generated || !nonstandard {
		return ""
	}
	cluster, groupedName := "null", k.Grouped()
	if i.Cluster != nil {
		cluster = string(*i.Cluster)
	}
	if i.Service != "" {
		groupedName = string(i.Service)
	}
	return string(i.IP) + "#" + strconv.FormatInt(int64(i.Port), 10) + "#" + cluster + "#" + groupedName
}

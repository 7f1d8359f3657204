// Package wire converts the contents of gRPC messages, independently of any connection.
package wire

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/service/naming"
)

// Instance is the wire form of a service instance. SetDefaults supplies the values of omitted
// fields.
type Instance struct {
	ID        message.Text  `json:"instanceId"`
	IP        message.Text  `json:"ip"`
	Port      message.Int   `json:"port"`
	Weight    message.Float `json:"weight"`
	Healthy   message.Bool  `json:"healthy"`
	Enabled   message.Bool  `json:"enabled"`
	Ephemeral message.Bool  `json:"ephemeral"`
	Cluster   *message.Text `json:"clusterName"`
	Service   message.Text  `json:"serviceName"`
	Metadata  metadata      `json:"metadata"`
}

// UnmarshalJSON implements json.Unmarshaler.
func (i *Instance) UnmarshalJSON(b []byte) error {
	type plain Instance
	i.SetDefaults()
	return json.Unmarshal(b, (*plain)(i))
}

// SetDefaults implements message.Defaulter.
func (i *Instance) SetDefaults() {
	*i = Instance{Weight: 1, Healthy: true, Enabled: true, Ephemeral: true}
}

// Validate checks i against the Nacos limits. maxMetadata is in characters.
func (i *Instance) Validate(maxMetadata int) error {
	if err := legal.Cluster(i.clusterName()); err != nil {
		return err
	}
	if err := legal.IP(string(i.IP)); err != nil {
		return err
	}
	if i.Port < 0 || i.Port > 65535 {
		return legal.ErrPort
	}
	if i.Metadata.exceeds(maxMetadata) {
		return legal.TooLong("Metadata", maxMetadata)
	}
	return nil
}

// Registration converts i to a registration for service k, made by user. It ignores i.Ephemeral and
// leaves the result's Ephemeral field false.
func (i *Instance) Registration(k naming.Key, user string) naming.Registration {
	return naming.Registration{
		Key: k, IP: string(i.IP), Port: uint16(min(max(i.Port, 0), 65535)), Cluster: i.clusterName(),
		Weight: float64(i.Weight), Healthy: bool(i.Healthy), Enabled: bool(i.Enabled),
		ShowID: true, ID: i.customID(k), AnyWeight: true, By: user, Metadata: i.Metadata.encode(),
	}
}

// customID returns the instanceId if it differs from the standard form, and "" otherwise. It
// differs if the client chose it, or because of a Nacos quirk: Nacos builds the ID before applying
// the default cluster name, and from the instance's own serviceName field rather than from k. The
// quirk does not apply if the metadata selects an ID generator.
func (i *Instance) customID(k naming.Key) string {
	if i.ID != "" {
		return string(i.ID)
	}
	nonstandard := i.Cluster == nil || *i.Cluster == "" || (i.Service != "" && string(i.Service) != k.Grouped())
	if !nonstandard || i.Metadata.has("preserved.instance.id.generator") {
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

func (i *Instance) clusterName() string {
	if i.Cluster == nil {
		return ""
	}
	return string(*i.Cluster)
}

// ValidateClusters validates a comma-separated list of cluster names.
func ValidateClusters(csv string) error {
	for c := range strings.SplitSeq(csv, ",") {
		if err := legal.Cluster(c); err != nil {
			return err
		}
	}
	return nil
}

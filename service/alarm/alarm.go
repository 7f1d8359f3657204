// Package alarm watches services, configs, nodes and certificates, and notifies receivers.
//
// One node of a cluster acts: it opens and ends alarms and sends the messages. It is chosen without
// Raft, so that the loss of the leader can be reported, and the others copy its ledger, so that
// a successor repeats nothing. Delivery is at least once: each side of a partition has an acting
// node.
package alarm

import (
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// The conditions.
const (
	ServiceDown         = "service_down"
	ServiceShrunk       = "service_shrunk"
	ServiceFlapping     = "service_flapping"
	ConfigBehind        = "config_behind"
	NodeLagging         = "node_lagging"
	NoLeader            = "no_leader"
	CertificateExpiring = "certificate_expiring"
)

// Conditions returns all conditions, the most urgent first.
func Conditions() []string {
	return []string{NoLeader, ServiceDown, ServiceShrunk, NodeLagging, ServiceFlapping, ConfigBehind, CertificateExpiring}
}

// hold returns how long a condition has to last before it fires.
func hold(condition string) time.Duration {
	switch condition {
	case ServiceDown:
		return 10 * time.Second
	case ServiceShrunk, NoLeader:
		return time.Minute
	case ConfigBehind, NodeLagging: // longer than the restart of a node
		return 2 * time.Minute
	default:
		return 0
	}
}

// The states of an alarm.
const (
	Firing   = "firing"
	Resolved = "resolved"
	Dropped  = "dropped" // it ended without a recovery, as its service is out of use; nobody is told
)

// The kinds of subjects.
const (
	ofService = "service"
	ofConfig  = "config"
	ofNode    = "node"
)

// Cause is a condition of one subject.
type Cause struct {
	Condition string          `json:"condition"`
	Subject   service.Subject `json:"subject"`
}

func (c *Cause) key() naming.Key {
	return naming.Key{Namespace: c.Subject.Namespace, Group: c.Subject.Group, Service: c.Subject.Name}
}

func (c *Cause) resource() auth.Resource {
	switch s := c.Subject; s.Kind {
	case ofService:
		return c.key().Resource()
	case ofConfig:
		return config.Resource(config.Key{Tenant: config.Namespace(s.Namespace), Group: s.Group, DataID: s.Name})
	default:
		return auth.Resource{Fixed: "/v1/core/cluster"}
	}
}

// Facts are the details of a condition.
type Facts struct {
	Count   int64  `json:"count,omitempty"` // serving instances, or clients that are behind
	Usual   int64  `json:"usual,omitempty"`
	Detail  string `json:"detail,omitempty"`  // how a node lags, or the name of a certificate
	Expires int64  `json:"expires,omitempty"` // unix ms
}

// Finding is a condition that holds.
type Finding struct {
	Cause
	Facts

	Since int64 `json:"since"` // unix ms, as all times
}

// Alarm is a finding that has lasted.
type Alarm struct {
	ID    string `json:"id"`
	State string `json:"state"`
	Finding

	Owner    string `json:"owner,omitempty"`
	Team     string `json:"team,omitempty"`
	Fired    int64  `json:"fired"`
	Notified int64  `json:"notified,omitempty"` // when the first receiver took it
	Ended    int64  `json:"ended,omitempty"`
}

// View is an alarm in words.
type View struct {
	Alarm

	Summary  string `json:"summary"`
	Advice   string `json:"advice"`
	Silenced bool   `json:"silenced,omitempty"`
}

func age(at int64) time.Duration { return time.Since(time.UnixMilli(at)) }

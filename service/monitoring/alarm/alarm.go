// Package alarm detects problems and notifies receivers. It defines every alarm condition; the
// console's overview, the doctor and the metrics all report its results.
//
// One node of a cluster is active: it fires and resolves alarms and sends notifications. The active
// node is elected without Raft, so that it can report the loss of the leader. The other nodes
// replicate its alarm state, so that a successor does not repeat notifications. Delivery is at
// least once, because each side of a partition has an active node.
package alarm

import (
	"net/url"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
	"github.com/pharos-registry/pharos/service/naming"
)

// Alarm states.
const (
	Firing   = "firing"
	Resolved = "resolved"
	Dropped  = "dropped" // ended without recovery or notification, e.g. for a service no longer in use
)

// Subject kinds.
const (
	subjectService       = "service"
	subjectConfig        = "config"
	subjectNode          = "node"
	subjectDatabase      = "database"
	subjectChangeRequest = "draft"
	subjectSync          = "sync"
	subjectToken         = "token"
)

// Cause identifies a problem by its condition and its subject.
type Cause struct {
	Condition string          `json:"condition"`
	Subject   service.Subject `json:"subject"`
}

func (c *Cause) serviceKey() naming.Key {
	return naming.Key{Namespace: c.Subject.Namespace, Group: c.Subject.Group, Service: c.Subject.Name}
}

func (c *Cause) resource() auth.Resource {
	if c.Condition == "configs_vanished" || c.Condition == "changes_lost" { // like the audit log, these name configs of all namespaces
		return auth.Resource{Fixed: "console/audit"}
	}
	switch s := c.Subject; s.Kind {
	case subjectService:
		return c.serviceKey().Resource()
	case subjectSync: // the alarm can name any service in the group
		return naming.Key{Namespace: s.Namespace, Group: s.Group}.Resource()
	case subjectConfig:
		return config.Resource(config.Key{Tenant: config.Namespace(s.Namespace), Group: s.Group, DataID: s.Name})
	case subjectToken:
		return auth.Resource{Fixed: "console/users"}
	case subjectChangeRequest:
		return config.Resource(config.Key{Tenant: config.Namespace(s.Namespace)})
	default:
		return auth.Resource{Fixed: "/v1/core/cluster"}
	}
}

// Facts holds the condition-specific details of a finding.
type Facts struct {
	Count   int64  `json:"count,omitempty"`   // number of serving instances or outdated clients
	Usual   int64  `json:"usual,omitempty"`   // baseline number of serving instances
	Detail  string `json:"detail,omitempty"`  // the kind of node lag, or a certificate name
	Expires int64  `json:"expires,omitempty"` // when the certificate expires, in Unix ms
	Params  string `json:"params,omitempty"`  // other template parameters, encoded as a URL query
}

// Finding is a condition that currently holds for a subject.
type Finding struct {
	Cause
	Facts

	Since int64 `json:"since"` // when the condition began; Unix ms, like all timestamps in this package
}

// Found returns a new Finding. The pairs are alternating names and values of template parameters.
func Found(condition string, subject service.Subject, pairs ...string) Finding {
	params := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		params.Set(pair[0], oneLine(pair[1]))
	}
	return Finding{Cause: Cause{condition, subject}, Params: params.Encode()}
}

// Alarm is a finding that has lasted long enough to fire.
type Alarm struct {
	ID    string `json:"id"`
	State string `json:"state" enum:"dropped,firing,resolved"`
	Finding

	Owner    string `json:"owner,omitempty"`
	Team     string `json:"team,omitempty"`
	Fired    int64  `json:"fired"`
	Notified int64  `json:"notified,omitempty"` // time of the first successful notification
	Ended    int64  `json:"ended,omitempty"`
}

// View is an alarm with its localized title, summary and advice.
type View struct {
	Alarm

	Title    string `json:"title"`
	Severity string `json:"severity" enum:"error,note,warning"`
	Summary  string `json:"summary"`
	Advice   string `json:"advice"`
	Link     string `json:"link,omitempty"` // console URL; set only in notifications
	Silenced bool   `json:"silenced,omitempty"`

	NamespaceName string         `json:"namespaceName,omitempty"` // the display name, if it differs from the ID
	PossibleCause *PossibleCause `json:"possibleCause,omitempty"`
}

func age(at int64) time.Duration { return wallclock.Age(at) }

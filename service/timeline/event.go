// Package timeline has the changes that people and jobs make, each as one event: who, when, what,
// before and after, and whether it can be undone.
//
// A change of a config is its row of history, which is written with it, also by a Nacos on the same
// database. All other events are in a file on each node. A change that goes through the Raft log is
// recorded by every node that applies it, and any other change by the node that made it. The nodes
// fetch the events that they lack from each other.
package timeline

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// What an event has done to its subject.
const (
	created = "create"
	updated = "update"
	deleted = "delete"
	called  = "call" // it changed nothing that is stored: a login, a drain, a backup
)

// The kinds of subjects, besides those of records.
const (
	ofConfig     = "config"
	ofLabels     = "description" // and tags of a config, for which the history has no row
	ofSet        = "change set"
	ofInstance   = "instance"
	ofHealth     = "health"
	ofService    = "service"
	ofCluster    = "cluster"
	ofSwitch     = "switch"
	ofNamespace  = "namespace"
	ofProtection = "protection"
	ofZone       = "zone"
	ofUser       = "user"
	ofPassword   = "password"
	ofRole       = "role"
	ofPermission = "permission"
	ofLogin      = "login"
	ofServer     = "server"
)

// Subject is what an event is about.
type Subject struct {
	service.Subject

	Part string `json:"part,omitempty"` // a gray release, a cluster, or an instance as cluster/ip:port
}

// String returns the subject for people.
func (s Subject) String() string {
	return s.Kind + " " + strings.Join(slices.DeleteFunc([]string{s.Namespace, s.Group, s.Name, s.Part}, func(x string) bool { return x == "" }), "/")
}

func subject(kind, namespace, group, name, part string) Subject {
	return Subject{service.Subject{Kind: kind, Namespace: namespace, Group: group, Name: name}, part}
}

func (s *Subject) service() naming.Key {
	return naming.Key{Namespace: s.Namespace, Group: s.Group, Service: s.Name}
}

func (s *Subject) config() config.Key {
	return config.Key{Tenant: config.Namespace(s.Namespace), Group: s.Group, DataID: s.Name}
}

// Event is a change. It has no content of a config and no secret: it refers to the history.
type Event struct {
	ID      string  `json:"id"`
	At      int64   `json:"at"` // unix ms
	Subject Subject `json:"subject"`
	Action  string  `json:"action"`

	User    string            `json:"user,omitempty"`
	Address string            `json:"address,omitempty"`
	Job     string            `json:"job,omitempty"`  // which made it for the user
	Call    string            `json:"call,omitempty"` // or the route by which they did
	Params  map[string]string `json:"params,omitempty"`
	Note    string            `json:"note,omitempty"`
	Node    string            `json:"node,omitempty"`
	Act     string            `json:"act,omitempty"` // the same for the events of one call or job

	Before json.RawMessage `json:"before,omitempty"` // none: the subject did not exist
	After  json.RawMessage `json:"after,omitempty"`

	Release  string        `json:"nid,omitempty"` // the row of history of a config
	Approver string        `json:"approver,omitempty"`
	Configs  []config.Made `json:"configs,omitempty"` // of a change set
	Count    int           `json:"count,omitempty"`   // of these, which a list shortens

	Undoable  bool `json:"undoable"`
	Promoted  bool `json:"promoted,omitempty"`  // it removed a config rollout whose content had become the main version
	TimedStep bool `json:"timedStep,omitempty"` // a scheduled step of a rollout or plan

	// RoleNamespaces are the namespaces that a role had access to when its members changed.
	// They decide which owners see the event, and are never returned to callers.
	RoleNamespaces []string `json:"roleNamespaces,omitempty"`

	// Seq is set if ID comes from a log entry. It is the position of this copy of the event among the
	// events that its node has recorded, and is never returned to callers.
	Seq string `json:"seq,omitempty"`

	size int // of its JSON
}

// position returns the run of the node that recorded this copy of an event, and its number in that run.
func (e *Event) position() (run string, n uint64) { return numberOf(cmp.Or(e.Seq, e.ID)) }

// preferred orders the copies of one event, the preferred one first. Copies can differ in state that
// is not in the log, such as an ephemeral instance. The copy of the node that received the request wins.
func preferred(a, b *Event) int {
	rank := func(e *Event) string {
		if run, _ := e.position(); strings.HasPrefix(e.ID, run+"-") {
			return ""
		}
		return e.Seq
	}
	return strings.Compare(rank(a), rank(b))
}

func actionOf(before, after json.RawMessage) string {
	switch {
	case before == nil:
		return created
	case after == nil:
		return deleted
	}
	return updated
}

// newer orders events, the last one first.
func newer(a, b *Event) int { return cmp.Or(cmp.Compare(b.At, a.At), strings.Compare(b.ID, a.ID)) }

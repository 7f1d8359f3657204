// Package changes implements the change history. Each change that a user or a job makes is an
// event, which records the author, the time, the subject, the state before and after, and whether
// the change can be undone.
//
// The event for a config change is its row in the config history. That row is written together with
// the config, even by a Nacos server that shares the database. All other events, including canary
// changes that old Nacos tables cannot record, are stored in a file on each node. Every node
// records the changes that it applies from the Raft log, and any
// other change is recorded by the node that made it. Nodes fetch missing events from each other.
package changes

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
)

// The values of Event.Action.
const (
	actionCreate = "create"
	actionUpdate = "update"
	actionDelete = "delete"
	actionCall   = "call" // a request that changed no stored state, such as a login, drain or backup
)

// Subject kinds. The name of a record kind is also a valid subject kind.
const (
	kindConfig         = "config"
	kindConfigMetadata = "description" // a config's description and tags, whose edits have no config history row
	kindChangeSet      = "change set"
	kindInstance       = "instance"
	kindHealth         = "health"
	kindService        = "service"
	kindCluster        = "cluster"
	kindSwitch         = "switch"
	kindNamespace      = "namespace"
	kindProtection     = "protection"
	kindZone           = "zone"
	kindUser           = "user"
	kindPassword       = "password"
	kindRole           = "role"
	kindPermission     = "permission"
	kindLogin          = "login"
	kindServer         = "server"
)

// Subject identifies the object that an event changed.
type Subject struct {
	service.Subject

	Part string `json:"part,omitempty"` // a config rollout, a cluster name, or an instance as cluster/ip:port
}

// String returns the subject in human-readable form.
func (s Subject) String() string {
	return s.Kind + " " + strings.Join(slices.DeleteFunc([]string{s.Namespace, s.Group, s.Name, s.Part}, func(x string) bool { return x == "" }), "/")
}

func newSubject(kind, namespace, group, name, part string) Subject {
	return Subject{service.Subject{Kind: kind, Namespace: namespace, Group: group, Name: name}, part}
}

func (s *Subject) serviceKey() naming.Key {
	return naming.Key{Namespace: s.Namespace, Group: s.Group, Service: s.Name}
}

func (s *Subject) configKey() config.Key {
	return config.Key{Tenant: config.Namespace(s.Namespace), Group: s.Group, DataID: s.Name}
}

// Event is one entry in the change history. It never contains secrets or config content; for
// content, it refers to the config history.
type Event struct {
	ID      string  `json:"id"`
	At      int64   `json:"at"` // the time of the change, in Unix milliseconds
	Subject Subject `json:"subject"`
	Action  string  `json:"action" enum:"call,create,delete,update"`

	User    string            `json:"user,omitempty"`
	Address string            `json:"address,omitempty"`
	Job     string            `json:"job,omitempty"`  // the job that made the change on the user's behalf
	Call    string            `json:"call,omitempty"` // the endpoint that the user called, if no job made the change
	Params  map[string]string `json:"params,omitempty"`
	Note    string            `json:"note,omitempty"`
	Node    string            `json:"node,omitempty"`
	Act     string            `json:"act,omitempty"` // the operation ID, shared by all events of one request or job

	Before json.RawMessage `json:"before,omitempty"` // nil if the subject did not exist
	After  json.RawMessage `json:"after,omitempty"`

	Release  string        `json:"nid,omitempty"` // the ID of the config history row
	Approver string        `json:"approver,omitempty"`
	Configs  []config.Made `json:"configs,omitempty"` // the writes of a change set
	Count    int           `json:"count,omitempty"`   // the number of writes; Configs may be truncated

	// Attributes are the attributes that a publish changed, if it left the content as it was.
	Attributes []service.AttributeChange `json:"attributes,omitempty"`

	Undoable   bool `json:"undoable"`
	Promoted   bool `json:"promoted,omitempty"`   // the event removed a config rollout whose content had become the main version
	TimedStep  bool `json:"timedStep,omitempty"`  // a scheduled step of a rollout or plan
	Drain      bool `json:"drain,omitempty"`      // an address drain or its undo, which is not notified
	Protective bool `json:"protective,omitempty"` // Pharos stopped a rollout or restored traffic

	// Undoes has the IDs that an undo request named, if the event is that request's change set. It is
	// never returned to callers.
	Undoes []string `json:"undoes,omitempty"`

	// Unlisted hides the event from the change history. It is set when a change set undoes or promotes a
	// single config. The config's history row already shows that change, and the event only lets
	// notifications say that the change was an undo or a promotion.
	Unlisted bool `json:"unlisted,omitempty"`

	// RoleNamespaces are the namespaces that a role had access to when its members changed. The
	// owners of these namespaces can see the event. The field is never returned to callers.
	RoleNamespaces []string `json:"roleNamespaces,omitempty"`

	// Seq is set only if the event comes from a Raft log entry. Every node then records its own copy of
	// the event, and all copies share one ID. Seq identifies this node's copy, in the same format as ID.
	// It is never returned to callers.
	Seq string `json:"seq,omitempty"`

	size int // the length of the event's JSON encoding, in bytes
}

// position returns the run (one process lifetime of a node) that recorded this copy of the event,
// and the copy's sequence number in that run.
func (e *Event) position() (run string, n uint64) { return parseID(cmp.Or(e.Seq, e.ID)) }

// compareCopies orders the copies of one event, the preferred copy first. Each node records its own
// copy, and the copies can differ in state that is not in the Raft log, such as an ephemeral
// instance. The preferred copy is the one from the node that received the request.
func compareCopies(a, b *Event) int {
	rank := func(e *Event) string {
		// The ID starts with the run of the node that received the request.
		run, _ := e.position()
		if strings.HasPrefix(e.ID, run+"-") {
			return "" // sorts before every Seq
		}
		return e.Seq
	}
	return strings.Compare(rank(a), rank(b))
}

func actionOf(before, after json.RawMessage) string {
	switch {
	case before == nil:
		return actionCreate
	case after == nil:
		return actionDelete
	}
	return actionUpdate
}

// newestFirst orders events by descending time, and then by descending ID.
func newestFirst(a, b *Event) int {
	return cmp.Or(cmp.Compare(b.At, a.At), strings.Compare(b.ID, a.ID))
}

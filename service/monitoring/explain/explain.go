// Package explain describes why a client does or does not get an instance or a config version. The
// verdict comes from the same functions that serve clients; this package only describes it.
package explain

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/health"
)

// Options configures a Service.
type Options struct {
	Naming   *naming.Service
	Causes   *health.Causes
	Config   *config.Service
	Auth     *auth.Service
	Enforced bool // clients must authenticate
	Peers    *peers.Nodes

	Intentions *intention.Gate

	// Denials returns the recorded denials of the clients at an IP address. It may be nil.
	Denials func(ctx context.Context, ip string, viewer auth.Viewer) ([]clients.Denial, peers.Statuses)
}

// Service builds explanations.
type Service struct {
	o Options

	listenersQuery *peers.Query[listenersRequest, []listener]
	callerQuery    *peers.Query[callerRequest, naming.Caller]
}

// New returns a node's Service. It registers peer RPC handlers, so call it before the node starts
// serving.
func New(o Options) *Service {
	s := &Service{o: o}
	s.listenersQuery = peers.NewQuery(o.Peers, rpcListeners, s.localListeners)
	s.callerQuery = peers.NewQuery(o.Peers, rpcCaller, s.localCaller)
	return s
}

// Client identifies the client that a query is about. An empty field is unknown.
type Client struct {
	IP   string
	User string // the user or token that the client logs in with
}

// Explanation is a verdict with the steps that lead to it.
type Explanation struct {
	Gets    bool   `json:"gets"` // the verdict: the client receives the config or instance
	Summary string `json:"summary"`
	Steps   []Step `json:"steps" nullable:"true"`

	// Similar lists the services of the same name that have instances, if the requested service has none.
	Similar []service.Subject `json:"similar,omitempty"`
}

// Step is one evaluated rule or relevant fact.
type Step struct {
	Outcome string `json:"outcome" enum:"no,note,yes"` // "yes", "no" or "note"
	Reason  string `json:"reason"`                     // machine-readable code
	Subject string `json:"subject"`
	Text    string `json:"text"`
}

// Values of Step.Outcome.
const (
	outcomeYes  = "yes"
	outcomeNo   = "no"
	outcomeNote = "note"
)

// Limits on the items that an explanation lists.
const (
	maxInstances   = 200
	maxClients     = 20
	maxSuggestions = 5
)

// builder accumulates an Explanation in one language.
type builder struct {
	Explanation

	language string
}

// sprintf translates format into the builder's language, and then formats it with args.
func (b *builder) sprintf(format string, args ...any) string {
	if b.language == "zh" {
		format = cmp.Or(chineseTranslations[format], format)
	}
	return fmt.Sprintf(format, args...)
}

func (b *builder) add(outcome, reason, subject, format string, args ...any) {
	b.Steps = append(b.Steps, Step{outcome, reason, subject, b.sprintf(format, args...)})
}

// addMissingNodes adds a step for each node without a response, unless the node already has one. It
// reports whether all nodes responded.
func (b *builder) addMissingNodes(nodes peers.Statuses) (complete bool) {
	const reason = "node_silent"
	missing := nodes.Missing()
	for _, address := range missing {
		if !slices.ContainsFunc(b.Steps, func(s Step) bool { return s.Reason == reason && s.Subject == address }) {
			b.add(outcomeNote, reason, address, "did not respond, so its clients are unknown")
		}
	}
	return len(missing) == 0
}

// suggestNames adds a step that lists similar names, because a wrong namespace, group or letter
// case is the most common mistake.
func (b *builder) suggestNames(names []string) {
	if len(names) > 0 {
		b.add(outcomeNote, "elsewhere", b.sprintf("name"), "check the client's namespace, group and spelling; similar names: %s", strings.Join(names[:min(len(names), maxSuggestions)], ", "))
	}
}

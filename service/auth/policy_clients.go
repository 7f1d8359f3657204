package auth

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/maypok86/otter/v2"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth/internal/policy"
	"github.com/pharos-registry/pharos/service/base/peers"
)

// querySDKAccounts is the name of the peer query for the accounts that SDKs use.
const querySDKAccounts = "sdk-accounts"

// isInteractive reports whether a User-Agent identifies a browser or an interactive Pharos command.
func isInteractive(agent string) bool {
	prefixes := []string{"Mozilla/", "pharos login", "pharos doctor", "pharos token"}
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(agent, p) })
}

// NoteClient records that an SDK or a script has authenticated as user. agent is its User-Agent, if
// it has one. For a user who is already recorded, the cost is one lock-free lookup. An application needs
// no such record; see usedApplications.
func (s *Service) NoteClient(user, agent string) {
	name := policyName(user)
	if !s.policy.IsNoted(name) && !s.IsApplication(user) && !isInteractive(agent) && s.hasPassword(user) {
		s.policy.NoteUse(name)
	}
}

// NoteFailedLogin records that an SDK or a script has tried to log in as a local user. Unless
// authentication is enforced, such a client works with a wrong password, so no successful login
// reveals that it uses the account.
func (s *Service) NoteFailedLogin(user, agent string) {
	if s.hashOf(user) != "" {
		s.NoteClient(user, agent)
	}
}

// localSDKAccounts returns the accounts that SDKs use, as far as this node knows.
func (s *Service) localSDKAccounts(struct{}) []string {
	return append(slices.DeleteFunc(s.policy.Used(), func(name string) bool { return !s.hasPassword(name) }), s.usedApplications()...)
}

// usedApplications returns the applications that have logged in on this node, or have a recorded use.
func (s *Service) usedApplications() []string {
	loggedIn := map[string]bool{}
	for c := range s.uses.list(func(c Credential) bool { return s.IsApplication(c.User) }) {
		loggedIn[c.User] = true
	}
	return slices.DeleteFunc(s.applicationNames(), func(name string) bool {
		return !loggedIn[name] && s.requests.find(name) == nil && s.storedUses.get(name) == nil
	})
}

// sdkAccounts returns the sorted accounts that SDKs use on any node, and the nodes that did not respond.
func (s *Service) sdkAccounts(ctx context.Context) (names, unreachable []string) {
	responses, nodes := s.queries.sdkAccounts.All(ctx, struct{}{})
	names = peers.Concat(responses)
	slices.Sort(names)
	return slices.Compact(names), nodes.Missing()
}

// sourceAuditInterval is how often the login of one SDK or script is audited. SDKs log in every few minutes.
const sourceAuditInterval = 4 * time.Hour

type auditedSource struct {
	Source

	user string
}

func newAuditedSources() (service.Cache[auditedSource, struct{}], error) {
	const maxSources = 20_000
	return otter.New(&otter.Options[auditedSource, struct{}]{
		MaximumSize: maxSources, ExpiryCalculator: otter.ExpiryWriting[auditedSource, struct{}](sourceAuditInterval),
	})
}

// ShouldAuditLogin reports whether a successful login for an access token gets an audit record. Call
// it once per login. SDKs and scripts are limited to about one record per account per minute, and
// each of them to one per sourceAuditInterval.
func (s *Service) ShouldAuditLogin(user string, from Source) bool {
	name := policyName(Person(user))
	if s.policy.Rules() == (LoginRules{}) || s.policy.Type(name) == policy.Application {
		return false
	}
	if isInteractive(from.Client) {
		return true
	}
	if last, ok := s.auditedLogins.Load(name); ok && time.Since(last.(time.Time)) < time.Minute {
		return false
	}
	source := auditedSource{Source{Address: sourceText(from.Address), Client: sourceText(from.Client)}, strings.Clone(user)}
	if _, audited := s.auditedSources.GetIfPresent(source); audited && !isCommandLine(from.Client) {
		return false
	}
	s.auditedSources.Set(source, struct{}{})
	s.auditedLogins.Store(strings.Clone(name), time.Now())
	return true
}

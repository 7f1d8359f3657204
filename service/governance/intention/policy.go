// Package intention controls which callers may discover a service. It can also write the same
// policy into Sentinel and Dubbo rules, so that those clients reject the calls.
package intention

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/rules"
	"github.com/pharos-registry/pharos/service/naming"
)

// The values of Policy.Mode and Policy.Default.
const (
	Observe = "observe" // only records the callers that would be denied
	Enforce = "enforce"

	Allow = "allow"
	Deny  = "deny"
)

const (
	maxSources     = 100
	maxRuleTargets = 20
	maxNameBytes   = 200 // the maximum size of a name or list entry
)

// Policy holds the intentions of a service. Deny takes precedence over Allow, and both take
// precedence over Default.
type Policy struct {
	Mode    string  `json:"mode" enum:"enforce,observe"`
	Default string  `json:"default" enum:"allow,deny"`
	Allow   Sources `json:"allow"`
	Deny    Sources `json:"deny"`

	// The following fields select the client rules that are generated from an enforced policy.
	SentinelApp       string   `json:"sentinelApp,omitempty"`
	SentinelResources []string `json:"sentinelResources,omitempty"`
	Dubbo             []string `json:"dubbo,omitempty"` // the Dubbo rule targets: application names, or interface:version:group
}

func (p *Policy) denies(c naming.Caller) bool {
	address, _ := netip.ParseAddr(service.CanonicalIP(c.Address)) // an invalid address matches no network
	return p.Deny.match(c, address) || (p.Default == Deny && !p.Allow.match(c, address))
}

// Sources is a list of callers, each written as app:NAME, user:NAME or address:NETWORK.
type Sources struct {
	entries, apps, users []string
	networks             egress.Networks
}

func (s *Sources) match(c naming.Caller, address netip.Addr) bool {
	return s.hasUser(c.User) || slices.Contains(s.apps, c.App) || s.networks.Contains(address)
}

// hasUser reports whether the list names a user. A token also matches the user who created it.
func (s *Sources) hasUser(name string) bool {
	return slices.Contains(s.users, name) || slices.Contains(s.users, auth.Person(name))
}

func parseSources(texts []string) (s Sources, err error) {
	var networks []string
	for _, text := range texts {
		switch kind, name, _ := strings.Cut(text, ":"); {
		case kind == "app" && isValidName(name):
			s.apps = append(s.apps, name)
		case kind == "user" && name != "" && name == strings.TrimSpace(name):
			s.users = append(s.users, name)
		case kind == "address":
			networks = append(networks, name)
		default:
			return s, service.Errorf(service.BadParam, "invalid caller %q; use a value such as app:web, user:ann or address:10.0.0.0/8, without wildcards", text).
				Because("invalid_caller", "name", text)
		}
	}
	if s.networks, err = egress.Parse(networks); err != nil {
		return s, service.Errorf(service.BadParam, "%v; use an address such as 10.0.0.7 or a network such as 10.0.0.0/8", err).Because("not_network")
	}
	s.entries = texts
	return s, nil
}

// isValidName reports whether name is valid in a data ID and contains no Dubbo expression syntax.
func isValidName(name string) bool {
	return name != "" && len(name) <= maxNameBytes && !strings.ContainsFunc(name, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_.:", r)
	})
}

// MarshalJSON encodes the sources as an array of strings.
func (s Sources) MarshalJSON() ([]byte, error) { return json.Marshal(append([]string{}, s.entries...)) }

// UnmarshalJSON decodes and validates an array of strings.
func (s *Sources) UnmarshalJSON(b []byte) (err error) {
	var texts []string
	if err = json.Unmarshal(b, &texts); err == nil {
		*s, err = parseSources(texts)
	}
	return err
}

// Change maps names of policy fields, such as "mode" or "allow", to their new values. Fields that
// it omits are left unchanged. Lists are comma-separated.
type Change map[string]string

// Fields returns the valid keys of a Change.
func Fields() []string {
	return []string{"mode", "default", "allow", "deny", "sentinelApp", "sentinelResources", "dubbo"}
}

// applyTo returns a validated copy of old with the change applied. If old is nil, it starts from a
// policy in observe mode whose default is deny.
func (c Change) applyTo(old *Policy) (*Policy, error) {
	p := *cmp.Or(old, &Policy{Mode: Observe, Default: Deny})
	p.Mode, p.Default = cmp.Or(c["mode"], p.Mode), cmp.Or(c["default"], p.Default)
	if app, ok := c["sentinelApp"]; ok {
		p.SentinelApp = strings.TrimSpace(app)
	}
	return &p, cmp.Or(c.parseSourcesField("allow", &p.Allow), c.parseSourcesField("deny", &p.Deny),
		c.parseListField("sentinelResources", maxRuleTargets, &p.SentinelResources), c.parseListField("dubbo", maxRuleTargets, &p.Dubbo), p.validate())
}

func (c Change) parseSourcesField(field string, s *Sources) (err error) {
	if err = c.parseListField(field, maxSources, &s.entries); err == nil {
		*s, err = parseSources(s.entries)
	}
	return err
}

func (c Change) parseListField(field string, limit int, into *[]string) error {
	text, ok := c[field]
	if !ok {
		return nil
	}
	var all []string
	for item := range strings.SplitSeq(text, ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			all = append(all, item)
		}
	}
	all = slices.Compact(slices.Sorted(slices.Values(all)))
	if len(all) > limit || slices.ContainsFunc(all, func(s string) bool {
		return len(s) > maxNameBytes || !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl)
	}) {
		return service.Errorf(service.BadParam, "%s is limited to %d entries, and each entry must be a single line of at most %d bytes", field, limit, maxNameBytes).
			Because("list_too_large", "limit", limit, "bytes", maxNameBytes).At(field)
	}
	*into = all
	return nil
}

func (p *Policy) validate() error {
	switch {
	case p.Mode != Observe && p.Mode != Enforce:
		return service.Errorf(service.BadParam, "mode must be observe or enforce").Because("one_of", "values", "observe, enforce").At("mode")
	case p.Default != Allow && p.Default != Deny:
		return service.Errorf(service.BadParam, "default must be allow or deny").Because("one_of", "values", "allow, deny").At("default")
	case (p.SentinelApp != "" || len(p.SentinelResources) > 0) && (!isValidName(p.SentinelApp) || len(p.SentinelResources) == 0):
		return service.Errorf(service.BadParam, "sentinelApp and sentinelResources must be set together, and sentinelApp must be a valid application name").
			Because("sentinel_incomplete").At("sentinelApp")
	case slices.ContainsFunc(p.Dubbo, func(s string) bool {
		return !isValidName(s) || (strings.Contains(s, ":") && strings.Count(s, ":") != 2)
	}):
		return service.Errorf(service.BadParam, "each dubbo entry must be an application name or interface:version:group (with both colons)").
			Because("format", "example", "orders, interface:version:group").At("dubbo")
	case p.Default == Deny && len(p.clientAccess().Callers) == 0 && len(p.generatedRules("")) > 0:
		return service.Errorf(service.BadParam, "allow must include at least one application (app:NAME): Sentinel and Dubbo identify callers only by application, and treat an empty allow list as allowing all callers").
			Because("allow_needs_app").At("allow")
	}
	return nil
}

// clientAccess returns the part of a policy that Sentinel and Dubbo clients can enforce, which
// covers only application names.
func (p *Policy) clientAccess() rules.Access {
	a := rules.Access{Allow: p.Default == Deny, Callers: p.Deny.apps, Resources: p.SentinelResources}
	if a.Allow {
		a.Callers = slices.DeleteFunc(slices.Clone(p.Allow.apps), func(app string) bool { return slices.Contains(p.Deny.apps, app) })
	}
	return a
}

// generatedRules returns the access list that a policy writes to each rule config. It is empty if p
// is nil or not enforced.
func (p *Policy) generatedRules(tenant string) map[config.Key]rules.Access {
	all := map[config.Key]rules.Access{}
	if p == nil || p.Mode != Enforce {
		return all
	}
	if p.SentinelApp != "" {
		all[rules.SentinelAccess(tenant, p.SentinelApp)] = p.clientAccess()
	}
	for _, target := range p.Dubbo {
		all[rules.DubboAccess(tenant, target)] = p.clientAccess()
	}
	return all
}

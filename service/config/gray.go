package config

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
)

// Viewer holds the client attributes that determine which version of a config the client receives.
type Viewer struct {
	IP     string
	Tag    string
	Labels Labels
}

// GrayRule decides which clients read a canary version.
type GrayRule = persistence.GrayRule

// compiledRule is a GrayRule compiled for matching.
type compiledRule struct {
	betaTargets []string
	betaIPs     []string     // betaTargets, with IP addresses in their standard form
	selectors   *selectorSet // the selectors in betaTargets; nil if there are none
	tag         string
	labels      labelRule
	priority    int64
}

// compileRule compiles r. It reports false for an invalid or unknown rule, whose version no client
// receives.
func compileRule(r persistence.GrayRule) (compiledRule, bool) {
	switch r.Type {
	case "beta":
		targets := strings.Split(r.Expr, ",")
		ips := make([]string, len(targets))
		for i, target := range targets {
			ips[i] = service.CanonicalIP(target)
		}
		return compiledRule{betaTargets: targets, betaIPs: ips, priority: r.Priority}, true
	case "tag":
		return compiledRule{tag: r.Expr, priority: r.Priority}, true
	case "tagv2":
		labels, ok := parseLabelRule(r.Version, r.Expr)
		return compiledRule{labels: labels, priority: r.Priority}, ok
	default:
		return compiledRule{}, false
	}
}

// Limits on the name of a canary version (the column width, in characters) and on its rule (in
// bytes).
const (
	maxGrayNameLength = 50
	maxGrayRuleBytes  = 4096
)

// checkGray validates the name and rule of a canary version. Clients recognize beta and tag
// versions by name, so they must be named "beta" and "tag_" plus the tag.
func checkGray(name string, r GrayRule) error {
	if name == "" || !isValidName(name) || textutil.UTF16Length(name) > maxGrayNameLength {
		return badParamf("invalid grayName: must consist of 1 to %d letters, digits, underscores, hyphens, dots or colons", maxGrayNameLength)
	}
	if len(r.Expr)+len(r.Version) > maxGrayRuleBytes {
		return badParamf("grayRuleExp and grayVersion are limited to %d bytes in total", maxGrayRuleBytes)
	}
	if _, ok := compileRule(r); !ok {
		return badParamf("invalid gray rule: grayType must be beta, tag or tagv2; for tagv2, grayVersion 1.0.0 accepts one expression such as key=a,b and 1.1.0 accepts several joined by && or ||")
	}
	tag, tagged := strings.CutPrefix(name, persistence.TagPrefix)
	if (name == persistence.BetaName) != (r.Type == "beta") || tagged != (r.Type == "tag") || (tagged && tag != r.Expr) {
		return badParamf("invalid grayName: use beta for grayType beta, tag_ followed by the tag for grayType tag, and any other name for grayType tagv2")
	}
	return nil
}

// matches reports whether the rule selects the client. As in Nacos, addresses and tags are not
// trimmed. Any spelling of an IPv6 address matches.
func (r *compiledRule) matches(v Viewer) bool {
	if r.labels != nil {
		return r.labels.matches(v)
	}
	if r.betaTargets != nil {
		return (v.IP != "" && slices.Contains(r.betaIPs, service.CanonicalIP(v.IP))) || (r.selectors != nil && r.selectors.matches(v))
	}
	return v.Tag != "" && v.Tag == r.tag
}

// Trial simulates a rollout of k to betaIPs, or to tag if betaIPs is blank. The returned function
// reports whether the new rule matches a client, and whether the client would receive the new
// canary version. The two results differ if another matching rule takes precedence.
func (s *Service) Trial(k Key, tag, betaIPs string) func(Viewer) (named, sees bool) {
	name := GrayName(tag, betaIPs)
	stored := persistence.TagRule(strings.TrimSpace(tag))
	if name == persistence.BetaName {
		tidy, _ := normalizeTargetList(betaIPs) // normalize as PublishExpecting does
		stored = persistence.BetaRule(cmp.Or(tidy, betaIPs))
	}
	r, _ := s.compileFor(k, stored) // beta and tag rules always compile
	it := s.cache.Get(k).withGray(grayEntry{r, stored.String(), &Copy{Gray: name}})
	return func(v Viewer) (named, sees bool) {
		c := it.matchingGray(v)
		return r.matches(v), c != nil && c.Gray == name
	}
}

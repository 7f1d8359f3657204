package rollout

import (
	"net/url"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/naming"
)

// A finished rollout is not removed automatically, because it is what keeps traffic away from an old
// or rolled-back version that restarts. Instead, the rollout records the versions that it has seen
// in ServiceRollout.Baseline, and lets every other version serve beside the winning side. Each node decides
// that from the record and the instance alone, so an unreachable node cannot affect the decision.

// isFinished reports whether the rollout is promoted or rolled back.
func (x *ServiceRollout) isFinished() bool {
	return x.hasCanary() && x.Rise == nil && (x.Share == 0 || x.Share == fullShare)
}

// rolledBackSelector returns the selector of the instances that were rolled back, by this rollout
// or earlier ones. It returns "" if x is nil.
func (x *ServiceRollout) rolledBackSelector() string {
	switch {
	case x == nil:
		return ""
	case x.isFinished() && x.Share == 0:
		return joinSelectors(x.Out, x.Instances)
	default:
		return x.Out
	}
}

// labelKeys returns the label keys that distinguish versions for a selector. An address does not
// identify a version, so an address term stands for the version label.
func labelKeys(selector string) (keys []string) {
	for _, term := range termsOf(selector) {
		key, _, labeled := strings.Cut(term, "=")
		if !labeled {
			key = versionLabel
		}
		if !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// baselineTerm returns an instance's label as KEY=VALUE. The value is escaped, because it can
// contain commas, and is empty if the instance lacks the label.
func baselineTerm(key string, in *naming.Instance) string {
	value := in.Cluster
	if key != "cluster" {
		value, _ = in.Metadata.Get(key)
	}
	return key + "=" + url.QueryEscape(value)
}

// baselineWith returns the baseline of x, extended by the versions of the instances in v that are
// not canaries. incomplete means that v may lack instances. baselineWith returns "" if v is
// incomplete and there is no baseline to extend, or if the result would be too long. With an empty
// baseline, no instance counts as a later release.
func (x *ServiceRollout) baselineWith(v *naming.View, incomplete bool) string {
	keys, selected := labelKeys(x.Instances), selectorMatcher(x.Instances)
	terms := slices.DeleteFunc(termsOf(x.Baseline), func(term string) bool {
		key, _, _ := strings.Cut(term, "=")
		return !slices.Contains(keys, key)
	})
	if incomplete && len(terms) == 0 {
		return ""
	}
	for _, in := range v.Instances {
		if selected(in) {
			continue
		}
		for _, key := range keys {
			terms = append(terms, baselineTerm(key, in))
		}
	}
	slices.Sort(terms)
	if baseline := strings.Join(slices.Compact(terms), ","); len(baseline) <= maxSelectorBytes {
		return baseline
	}
	return ""
}

// laterReleaseMatcher returns a predicate for instances of a version that appeared after x
// finished. The predicate matches nothing if x is not finished, has no baseline, or rolled back a
// canary that was selected by address.
func (x *ServiceRollout) laterReleaseMatcher() func(*naming.Instance) bool {
	// An instance that was rolled back by its address could be mistaken for a later release after a restart.
	byAddress := slices.ContainsFunc(termsOf(x.Instances), func(term string) bool { return !strings.Contains(term, "=") })
	if !x.isFinished() || x.Baseline == "" || (x.Share == 0 && byAddress) {
		return func(*naming.Instance) bool { return false }
	}
	named, keys, baseline := selectorMatcher(x.Instances, x.Others, x.Out), labelKeys(x.Baseline), termsOf(x.Baseline)
	return func(in *naming.Instance) bool {
		return !named(in) && !slices.ContainsFunc(keys, func(key string) bool { return slices.Contains(baseline, baselineTerm(key, in)) })
	}
}

// laterReleaseSelector returns a selector for the enabled instances in v that belong to a later release.
func (x *ServiceRollout) laterReleaseSelector(v *naming.View) string {
	var terms []string
	later, keys := x.laterReleaseMatcher(), labelKeys(x.Baseline)
	for _, in := range v.Instances {
		if !in.Enabled || !later(in) {
			continue
		}
		term := baselineTerm(keys[0], in)
		if !matchesTerm(term, in) { // the label is missing or had to be escaped
			term = naming.Address(in.IP, in.Port)
		}
		terms = append(terms, term)
	}
	return joinSelectors(terms...)
}

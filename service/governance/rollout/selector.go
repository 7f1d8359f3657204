package rollout

import (
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// termsOf returns the distinct terms of the selectors.
func termsOf(selectors ...string) (terms []string) {
	for _, term := range service.Items(strings.Join(selectors, ",")) {
		term = strings.TrimSpace(term)
		if term != "" && !slices.Contains(terms, term) {
			terms = append(terms, term)
		}
	}
	return terms
}

// joinSelectors returns the union of the selectors. If the result is too long, it drops terms from
// the front.
func joinSelectors(selectors ...string) string {
	all := strings.Join(termsOf(selectors...), ",")
	for len(all) > maxSelectorBytes {
		_, all, _ = strings.Cut(all, ",")
	}
	return all
}

// subtractSelector returns selector without the terms of other.
func subtractSelector(selector, other string) string {
	drop := termsOf(other)
	return strings.Join(slices.DeleteFunc(termsOf(selector), func(term string) bool { return slices.Contains(drop, term) }), ",")
}

// matchEither returns a predicate that matches if a or b does.
func matchEither(a, b func(*naming.Instance) bool) func(*naming.Instance) bool {
	return func(in *naming.Instance) bool { return a(in) || b(in) }
}

// selectorMatcher returns a predicate for the instances that match any of the selectors.
func selectorMatcher(selectors ...string) func(*naming.Instance) bool {
	var labels []string
	addresses := map[string]bool{}
	for _, term := range termsOf(selectors...) {
		if strings.Contains(term, "=") {
			labels = append(labels, term)
		} else {
			addresses[term] = true
		}
	}
	return func(in *naming.Instance) bool {
		return (len(addresses) > 0 && addresses[naming.Address(in.IP, in.Port)]) ||
			slices.ContainsFunc(labels, func(term string) bool { return matchesTerm(term, in) })
	}
}

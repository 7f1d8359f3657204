package explain

import (
	"strings"

	"github.com/pharos-registry/pharos/persistence"
)

// describeTarget describes the clients that the stored rule of a canary version selects.
func (b *builder) describeTarget(stored string) string {
	rule, err := persistence.ParseGrayRule(stored)
	switch {
	case err != nil:
		return b.sprintf("clients that match %q", stored)
	case rule.Type == persistence.TagRule("").Type:
		return b.sprintf("clients with the tag %q", rule.Expr)
	case rule.Type != persistence.BetaRule("").Type:
		return b.sprintf("clients that match %q", rule.Expr)
	}
	var groups, addresses []string
	for item := range strings.SplitSeq(rule.Expr, ",") {
		item = strings.TrimSpace(item)
		switch kind, value, _ := strings.Cut(item, ":"); kind {
		case "share":
			groups = append(groups, b.sprintf("%s%% of clients", value))
		case "label":
			groups = append(groups, b.sprintf("clients with the label %s", value))
		case "zone":
			groups = append(groups, b.sprintf("clients in zone %s", value))
		case "net":
			addresses = append(addresses, value)
		default:
			if item != "" {
				addresses = append(addresses, item)
			}
		}
	}
	if len(addresses) > 0 {
		groups = append(groups, b.sprintf("clients at %s", strings.Join(addresses, ", ")))
	}
	if len(groups) == 0 {
		return b.sprintf("no clients")
	}
	return strings.Join(groups, b.sprintf(" and "))
}

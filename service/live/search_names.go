package live

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/listeners"
)

// Name search limits.
const (
	// A search word may contain a typo if it has at least minTypoLength bytes and matches at the
	// start of a word in the name, or at least minInfixTypoLength bytes and matches anywhere.
	// Shorter words would match almost every name.
	minTypoLength        = 4
	minInfixTypoLength   = 6
	maxDeletionsSearched = 500 // number of recent deletions that are searched
)

// Hit ranks, best first. A hit outside the preferred namespace has otherNamespacePenalty added to
// its rank.
const (
	rankPrefix = iota
	rankSubstring
	otherNamespacePenalty
)

// matchQuality describes how well an item's names match the query.
type matchQuality struct {
	rank    int
	hasTypo bool // matches only with a typo
}

// match reports whether every search word occurs in one of the names or is a prefix of the
// namespace ns. At least one word must match a name. Until the search has found an exact hit, a
// word may also match names[0] with a typo.
func (c *hitCollector) match(ns string, names ...string) (m matchQuality, ok bool) {
	m.rank = rankSubstring
	for _, word := range c.words {
		switch at := indexIn(names, word); {
		case at == 0:
			m.rank, ok = rankPrefix, true
		case at > 0:
			ok = true
		case strings.HasPrefix(strings.ToLower(ns), word):
		case len(c.hits) == 0 && containsWithTypo(strings.ToLower(names[0]), word):
			m.hasTypo, ok = true, true
		default:
			return m, false
		}
	}
	return m, ok
}

// indexIn returns the lowest index of word in any of the names, ignoring their case, or -1 if none
// contains it.
func indexIn(names []string, word string) int {
	first := -1
	for _, n := range names {
		if i := strings.Index(strings.ToLower(n), word); i >= 0 && (first < 0 || i < first) {
			first = i
		}
	}
	return first
}

// containsWithTypo reports whether name contains word with at most one wrong, missing or extra
// letter, or one transposition. A word shorter than minTypoLength never matches, and one shorter
// than minInfixTypoLength matches only at the start of a word in name. A word without letters never
// matches, because a similar number is a different number.
func containsWithTypo(name, word string) bool {
	if len(word) < minTypoLength || !strings.ContainsFunc(word, func(r rune) bool { return 'a' <= r && r <= 'z' }) {
		return false
	}
	for i := range len(name) {
		if (i == 0 || len(word) >= minInfixTypoLength || !unicode.IsLetter(rune(name[i-1]))) && hasPrefixWithTypo(name[i:], word) {
			return true
		}
	}
	return false
}

func hasPrefixWithTypo(name, word string) bool {
	for name != "" && word != "" && name[0] == word[0] {
		name, word = name[1:], word[1:]
	}
	if name == "" || word == "" {
		return len(word) <= 1
	}
	swapped := len(name) > 1 && len(word) > 1 && name[0] == word[1] && name[1] == word[0] && strings.HasPrefix(name[2:], word[2:])
	return swapped || strings.HasPrefix(name[1:], word[1:]) || strings.HasPrefix(name[1:], word) || strings.HasPrefix(name, word[1:])
}

// addHit records a hit. The caller must have checked that the user may see it.
func (c *hitCollector) addHit(h Hit, m matchQuality) {
	if h.rank, h.Near = m.rank, m.hasTypo; c.Prefer != "" && h.Namespace != c.Prefer {
		h.rank += otherNamespacePenalty
	}
	list := &c.hits
	if m.hasTypo {
		list = &c.typoHits
	}
	if *list = append(*list, h); len(*list) == 2*maxHits {
		*list = service.Window(*list, 0, maxHits, compareHits)
	}
}

// addIfMatches records a hit if its names match the query. The caller must have checked that the
// user may see it.
func (c *hitCollector) addIfMatches(h Hit, names ...string) {
	if m, ok := c.match(h.Namespace, names...); ok {
		c.addHit(h, m)
	}
}

// searchDeleted searches recently deleted configs that have not been recreated, if the query
// includes that kind of hit.
func (m *Monitor) searchDeleted(ctx context.Context, f *hitCollector) error {
	if m.o.Config == nil || !f.includesKind(hitDeleted) {
		return nil
	}
	rows, partial, err := m.o.Config.RecentHistory(ctx, config.HistoryFilter{Tenant: f.Namespace, Removals: true}, maxDeletionsSearched)
	f.partial = partial
	seen := map[config.Key]bool{}
	for i := range rows {
		k := rows[i].ConfigKey
		if !seen[k] && m.o.Config.MD5(k, "") == "" && f.viewer.Sees(config.Resource(k)) {
			f.addIfMatches(Hit{Kind: hitDeleted, Namespace: service.NamespaceID(k.Tenant), Group: k.Group, Name: k.DataID}, k.DataID, k.Group)
		}
		seen[k] = true
	}
	return err
}

// searchClients searches the addresses and application names of config listeners on all nodes, if
// the query includes that kind of hit.
func (m *Monitor) searchClients(ctx context.Context, f *hitCollector) {
	if m.o.Config == nil || m.o.Listeners == nil || !f.includesKind(hitClient) || len(f.words) == 0 {
		return
	}
	longest := slices.MaxFunc(f.words, func(a, b string) int { return cmp.Compare(len(a), len(b)) })
	lines, _ := m.o.Listeners.List(ctx, listeners.Filter{Namespace: f.Namespace, Text: longest}, f.viewer, maxHits)
	seen := map[Hit]bool{}
	for i := range lines.Rows {
		l := &lines.Rows[i]
		if h := (Hit{Kind: hitClient, Namespace: l.Namespace, Name: l.App, Detail: l.IP}); !seen[h] {
			seen[h] = true
			f.addIfMatches(h, l.App, l.IP)
		}
	}
}

package live

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/listeners"
)

// Name search limits.
const (
	// A search word may contain a typo if it has at least minTypoLength bytes and matches at the
	// start of a word in the name, or at least minInfixTypoLength bytes and matches anywhere.
	// Shorter words would match almost every name.
	minTypoLength      = 4
	minInfixTypoLength = 6
)

// Hit ranks, best first.
const (
	rankPrefix = iota
	rankSubstring
)

// otherNamespacePenalty is added to the rank of a hit outside the preferred namespace, which then
// follows all hits inside it.
const otherNamespacePenalty = rankSubstring + 1

// matchQuality describes how well an item's names match the query.
type matchQuality struct {
	rank    int
	hasTypo bool // matches only with a typo
}

// match reports whether every search word occurs in one of the names or identifies the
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
		case c.matchesNamespace(ns, word):
		case len(c.hits) == 0 && containsWithTypo(strings.ToLower(names[0]), word):
			m.hasTypo, ok = true, true
		default:
			return m, false
		}
	}
	return m, ok
}

// matchesNamespace reports whether word is a prefix of the ID ns. In a search of several words, it
// may also be a prefix of a word in the namespace's display name.
func (c *hitCollector) matchesNamespace(ns, word string) bool {
	startsWithWord := func(name string) bool { return strings.HasPrefix(name, word) }
	return startsWithWord(strings.ToLower(ns)) || (len(c.words) > 1 && slices.ContainsFunc(c.namespaceWords[ns], startsWithWord))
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
	if !allowsTypo(word) {
		return false
	}
	for i := range len(name) - len(word) + 2 { // a match is at most one byte shorter than word
		if (i == 0 || len(word) >= minInfixTypoLength || !unicode.IsLetter(rune(name[i-1]))) && hasPrefixWithTypo(name[i:], word) {
			return true
		}
	}
	return false
}

func allowsTypo(word string) bool {
	return len(word) >= minTypoLength && strings.ContainsFunc(word, func(r rune) bool { return 'a' <= r && r <= 'z' })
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
	h.rank, h.Near = c.rankIn(h.Namespace, m.rank), m.hasTypo
	list := &c.hits
	if m.hasTypo {
		list = &c.typoHits
	}
	*list = append(*list, h)
	if len(*list) == 2*c.limit {
		*list = service.Window(*list, 0, c.limit, compareHits)
		if !m.hasTypo {
			c.worst = new(c.hits[c.limit-1])
		}
	}
}

// rankIn returns the final rank of a match in the namespace ns.
func (c *hitCollector) rankIn(ns string, rank int) int {
	if c.Prefer != "" && ns != c.Prefer {
		return rank + otherNamespacePenalty
	}
	return rank
}

// isOutranked reports whether a hit would be worse than all retained hits.
func (c *hitCollector) isOutranked(ns, name string, rank int) bool {
	if c.worst == nil {
		return false
	}
	order := cmp.Or(c.rankIn(ns, rank)-c.worst.rank, len(name)-len(c.worst.Name))
	return order > 0 || (order == 0 && name > c.worst.Name)
}

// addIfMatches records a hit if its names match the query. The caller must have checked that the
// user may see it.
func (c *hitCollector) addIfMatches(h Hit, names ...string) {
	if m, ok := c.match(h.Namespace, names...); ok {
		c.addHit(h, m)
	}
}

// searchClients searches the addresses and application names of config listeners on all nodes, if
// the query includes that kind of hit.
func (m *Monitor) searchClients(ctx context.Context, c *hitCollector) {
	if m.o.Config == nil || m.o.Listeners == nil || !c.includesKind(hitClient) || len(c.words) == 0 {
		return
	}
	longest := slices.MaxFunc(c.words, func(a, b string) int { return cmp.Compare(len(a), len(b)) })
	lines, _ := m.o.Listeners.List(ctx, listeners.Filter{Namespace: c.Namespace, Text: longest, PerClient: true}, c.viewer, maxHits)
	slices.SortFunc(lines.Rows, listeners.Compare)
	seen := map[Hit]bool{}
	for i := range lines.Rows {
		l := &lines.Rows[i]
		if h := (Hit{Kind: hitClient, Namespace: l.Namespace, Name: l.App, Detail: l.IP}); !seen[h] {
			seen[h] = true
			c.addIfMatches(h, l.App, l.IP)
		}
	}
}

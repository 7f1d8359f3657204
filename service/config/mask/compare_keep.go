package mask

import (
	"slices"
	"sort"
	"strings"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// keep returns the restored text with the current secrets. It returns "" unless clients would read each of
// these secrets as they do now, and each stays masked.
func (c *comparison) keep() string {
	if len(c.unpaired) > 0 {
		return ""
	}
	if len(c.pairs) == 0 {
		return c.restored.text
	}
	var b strings.Builder
	var hidden [][2]int // the ranges of the result that must be masked
	at := 0
	for _, p := range c.pairs {
		r := c.replacementFor(p)
		if r.from < at { // the previous replacement covered the whole value
			continue
		}
		b.WriteString(c.restored.text[at:r.from])
		if c.format == "yaml" && r.from == r.to && strings.HasSuffix(b.String(), ":") {
			b.WriteString(" ")
		}
		shift := b.Len() - r.source[0]
		for _, s := range c.current.spansIn(keypaths.Place{From: r.source[0], To: r.source[1]}) {
			hidden = append(hidden, [2]int{max(s.from, r.source[0]) + shift, min(s.to, r.source[1]) + shift})
		}
		b.WriteString(c.current.text[r.source[0]:r.source[1]])
		at = r.to
		c.shifts = append(c.shifts, [2]int{at, b.Len() - at})
	}
	result := b.String() + c.restored.text[at:]
	spans := c.findSecrets(c.name, result)
	if slices.ContainsFunc(hidden, func(x [2]int) bool { return spanAt(spans, x[0]).to < x[1] }) || !c.readsAsIntended(result) {
		return ""
	}
	return result
}

// shiftAt returns how far keep has moved an offset of the restored text.
func (c *comparison) shiftAt(offset int) int {
	if i := sort.Search(len(c.shifts), func(i int) bool { return c.shifts[i][0] > offset }); i > 0 {
		return c.shifts[i-1][1]
	}
	return 0
}

// replacementFor returns the edit of the restored text that keeps a secret. If nothing but secrets differs in
// a value, it copies the whole value, whose quotes may be needed by the current secret.
func (c *comparison) replacementFor(p secretPair) replacement {
	from, to := p.current.place, p.restored.place
	if c.format != "" && !p.current.whole && c.current.withoutSecrets(from) == c.restored.withoutSecrets(to) {
		return replacement{to.From, to.To, [2]int{from.From, from.To}}
	}
	return replacement{p.restored.from, p.restored.to, [2]int{p.current.from, p.current.to}}
}

func (v *version) withoutSecrets(p keypaths.Place) string {
	var b strings.Builder
	at := p.From
	for _, s := range v.spansIn(p) {
		b.WriteString(v.text[at:max(at, s.from)] + Token)
		at = min(s.to, p.To)
	}
	return strings.Trim(b.String()+v.text[at:p.To], `"'`)
}

// readsAsIntended reports whether result has the keys and values of the restored text, but the current secrets.
func (c *comparison) readsAsIntended(result string) bool {
	if c.format == "" {
		return !slices.ContainsFunc(c.pairs, func(p secretPair) bool {
			return openQuote(linePrefix(c.current.text, p.current.from)) != openQuote(linePrefix(c.restored.text, p.restored.from))
		})
	}
	places, _, ok := keypaths.Places(c.format, result, c.restored.text)
	pairs := map[int][]secretPair{} // by the offset of their restored place
	for _, p := range c.pairs {
		pairs[p.restored.place.From] = append(pairs[p.restored.place.From], p)
	}
	return ok && slices.EqualFunc(places, c.restored.places, func(got, restored keypaths.Place) bool {
		if len(pairs[restored.From]) == 0 {
			return got.Key == restored.Key && got.Value == restored.Value
		}
		return got.Key == restored.Key && !slices.ContainsFunc(pairs[restored.From], func(p secretPair) bool { return !c.hasSecret(result, got, p.current) })
	})
}

// hasSecret reports whether the place got of result has the same secret as s.
func (c *comparison) hasSecret(result string, got keypaths.Place, s *locatedSecret) bool {
	switch {
	case s.whole:
		return got.Value == s.value
	case strings.Contains(s.place.Value, s.value):
		return strings.Contains(got.Value, s.value)
	}
	return openQuote(result[got.From:got.From+1]) == openQuote(c.current.text[s.place.From:s.place.From+1]) // the escapes mean the same
}

package mask

import (
	"slices"
	"sort"
	"strings"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// ByKey returns a copy of m for files that people edit. In a YAML block of settings that has a secret name,
// such as "token:", it masks each value by itself, so that the keys stay visible.
func (m *Masker) ByKey() *Masker {
	byKey := *m
	byKey.splitsObjects = true
	return &byKey
}

// splitObjects replaces each span that hides a block of settings with the spans of its values.
func (m *Masker) splitObjects(text string, spans []span) (split []span) {
	var places []keypaths.Place
	parsed := false
	for _, s := range spans {
		lineStart := strings.LastIndexByte(text[:s.from], '\n') + 1
		if strings.TrimSpace(text[lineStart:s.from]) != "" || !strings.Contains(text[s.from:s.to], ":") {
			split = append(split, s)
			continue
		}
		if !parsed {
			places, _, _ = keypaths.Places("yaml", text, "") // without keys, no span is split
			parsed = true
		}
		first := sort.Search(len(places), func(i int) bool { return places[i].From >= s.from })
		end := sort.Search(len(places), func(i int) bool { return places[i].From > s.to })
		if !m.areSettings(text, places[first:end]) {
			split = append(split, s)
			continue
		}
		for _, inner := range m.findByKey(newDocument(keypaths.NewContent("", "", text[lineStart:s.to]))) { // these include the secrets in comments
			split = append(split, span{from: lineStart + inner.from, to: lineStart + inner.to, path: s.path + "." + inner.path, quote: inner.quote})
		}
		split = append(split, m.settingSpans(text, places[first:end])...)
	}
	return mergeSpans(text, split)
}

// areSettings reports whether the keys of places are ordinary setting names. In a map of tokens, the keys are secret.
func (m *Masker) areSettings(text string, places []keypaths.Place) bool {
	isUnusual := func(p keypaths.Place) bool {
		raw := text[p.From:p.To]
		return p.Flow || strings.Contains(raw, "\n") || strings.HasPrefix(raw, "*") || !isWordName(lastName(p.Key))
	}
	isKnown := func(p keypaths.Place) bool {
		isSwitch := strings.HasPrefix(lastName(p.Key), "is-") && (p.Value == "true" || p.Value == "false")
		return isSwitch || m.isOption(p.Key, p.Value) || m.keyword.FindString(lastName(p.Key)) == lastName(p.Key)
	}
	return !slices.ContainsFunc(places, isUnusual) && slices.ContainsFunc(places, isKnown)
}

// lastName returns the last key of a path, without a list index.
func lastName(path string) string {
	name, _, _ := strings.Cut(path[strings.LastIndexByte(path, '.')+1:], "[")
	return name
}

// settingSpans returns the values in a secret block, except for options and switches.
func (m *Masker) settingSpans(text string, places []keypaths.Place) (spans []span) {
	for _, p := range places {
		if p.Value == "" || p.Value == "true" || p.Value == "false" || m.isOption(p.Key, p.Value) {
			continue
		}
		spans = append(spans, valueSpan(text, p.From, p.To, p.Key))
	}
	return spans
}

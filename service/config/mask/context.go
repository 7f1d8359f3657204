package mask

import (
	"encoding/json"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// The rules in this file find the secrets whose basis is FromContext.

// valueNameWord is the prefilter for rules.ValueNames and headerFilter.
var valueNameWord = newWordSet(keywordSeparators, "auth", "salt", "psw", "passcode", "appcode", "key", "stHeader", "seHeader") //nolint:gochecknoglobals // read-only table

// compact returns a name without case and separators.
func compact(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, name)
}

// isValueName reports whether a path is secret if it has a single value. Such names also occur as
// ordinary sections, as "auth" does.
func isValueName(keyPath string) bool {
	return valueNameWord.MatchString(keyPath) && rules.ValueNames.MatchString(compact(keyPath))
}

var (
	// settingLine matches a line that is unlikely to be a password, because it starts with a dotted key.
	settingLine = regexp.MustCompile(`^[\w-]+(?:\.[\w\[\]-]+)+[ \t]*[:=]`)
	// keyedLine matches a line with a key. The padding of Base64 is no separator.
	keyedLine = regexp.MustCompile(`(?m)^[\s#/;-]*(?:export )?["']?[\pL\pN_.\[\]-]+["']?[ \t]*(?::|=[^=\r\n])|^\s*<\??\w`)
)

// findWholeConfig returns the span of the whole text if the data ID is its key, as in Seata's store.db.password,
// or if the text is one word that looks like a password.
func (m *Masker) findWholeConfig(name, text string) []span {
	name = strings.TrimSuffix(path.Base(name), ".txt")
	value := strings.TrimSpace(text)
	switch hasSecretName := m.isSecret("", name) || isValueName(name); {
	case m.keysOnly || (!hasSecretName && !looksLikePassword(value)):
		return nil
	case !hasSecretName:
		return mergeSpans(text, []span{{to: len(text), path: name, basis: FromLook}})
	}
	isBare := !keyedLine.MatchString(value)
	switch {
	case value == "" || (strings.IndexAny(value, "{[") == 0 && json.Valid([]byte(value))):
		return nil
	case !m.endsInSecretName(name): // as in token-service
		isBare = isBare && !strings.ContainsFunc(value, unicode.IsSpace)
	case !strings.Contains(value, "\n"):
		isBare = !settingLine.MatchString(value)
	}
	if !isBare || m.isOption(name, value) || m.isHarmless(name, value) {
		return nil
	}
	return mergeSpans(text, []span{{to: len(text), path: name, basis: FromContext}})
}

func (m *Masker) endsInSecretName(name string) bool {
	stem := strings.TrimRight(name, "0123456789sS")
	for from, to := m.keyword.index(name, 0); from >= 0; from, to = m.keyword.index(name, from+1) {
		if to >= len(stem) {
			return true
		}
	}
	return m.hasSecretSuffix("", name)
}

var (
	// wholeReference matches a value that is only a placeholder, and captures its name.
	wholeReference = regexp.MustCompile(`(?m)(?:^|[:=-][ \t]*)["']?\$\{([\w.\[\]-]+)(?::[^{}\n]*)?\}["']?,?[ \t\r]*(?:$|#)`)
	// urlReference matches a placeholder that is the password of a URL.
	urlReference = regexp.MustCompile(`:\$\{([\w.\[\]-]+)\}@`)
	// headerFilter matches a Spring Cloud Gateway filter, and captures the header's name and its value.
	headerFilter = regexp.MustCompile(`(?:Add|Set)(?:Request|Response)Header[ \t]*=[ \t]*([\w-]+)[ \t]*,[ \t]*([^\r\n"']+)`)
)

// findByContext returns the values that other parts of a document show to be secret. byKey holds the
// secrets that were found FromKey.
func (m *Masker) findByContext(d *document, byKey []span) []span {
	const maxChain = 5 // placeholders that lead to one value
	var found []span
	referenced, maskedKeys := map[string]bool{}, map[string]bool{} // by compact path
	addReferences(referenced, urlReference, d.text)
	selects := func(keyPath string, commented bool) bool {
		return isValueName(keyPath) || (len(referenced) > 0 && referenced[compact(keyPath)]) || (commented && maskedKeys[compact(keyPath)])
	}
	for round, secrets := 0, byKey; round < maxChain; round++ {
		known := len(referenced) + len(maskedKeys)
		for _, s := range secrets {
			addReferences(referenced, wholeReference, d.text[s.from:s.to])
			if round > 0 || m.isSecret("", s.path) { // the path of a URL's password is not secret
				addKeyEndings(maskedKeys, s.path)
			}
		}
		if round > 0 && known == len(referenced)+len(maskedKeys) {
			break
		}
		found = m.findValues(d, selects)
		secrets = found
	}
	// A value with a known secret, such as a header with a scheme, keeps the rest visible.
	found = slices.DeleteFunc(append(found, m.findInHeaderFilters(d.text)...), func(s span) bool { return overlaps(byKey, s) })
	if !d.parsed {
		found = append(found, m.findInUnparsed(d.text, byKey)...)
	}
	for i := range found {
		found[i].basis = FromContext
	}
	return mergeSpans(d.text, found)
}

// overlaps reports whether s overlaps one of the sorted spans.
func overlaps(spans []span, s span) bool {
	i, _ := slices.BinarySearchFunc(spans, s.from+1, func(x span, at int) int { return x.to - at })
	return i < len(spans) && spans[i].from < s.to
}

func addReferences(names map[string]bool, re *regexp.Regexp, text string) {
	if strings.Contains(text, "${") {
		for _, match := range re.FindAllStringSubmatch(text, -1) {
			names[compact(match[1])] = true
		}
	}
}

// addKeyEndings adds the ways in which a comment can repeat a key: with any number of its parents.
func addKeyEndings(names map[string]bool, keyPath string) {
	for more := true; more; _, keyPath, more = strings.Cut(keyPath, ".") {
		names[compact(keyPath)] = true
	}
}

// findValues returns the single values whose paths are selected. A commented key has no parents in its path.
func (m *Masker) findValues(d *document, selects func(keyPath string, commented bool) bool) (spans []span) {
	eachScalar(d.roots, "", func(n *keypaths.Node, keyPath string) {
		if from, to := n.Range(); selects(keyPath, false) {
			spans = append(spans, valueSpan(d.text, from, to, keyPath))
			if d.isJSON {
				spans[len(spans)-1].quote = `"`
			}
		}
	})
	if d.isJSON || (d.parsed && !strings.Contains(d.text, "#")) {
		return spans
	}
	l := lineScanner{masker: m, text: d.text, lines: splitLines(d.text), spans: spans}
	for i := 0; i < len(l.lines); i++ {
		if d.parsed && !l.startsWithCommentMark(i) {
			continue
		}
		e, ok := l.entryAt(i)
		if !ok || strings.Trim(e.value, "{[") == "" {
			continue
		}
		if !e.commented {
			e.key = strings.TrimPrefix(l.lines[i].section+"."+l.path(i, e.key), ".")
		}
		if selects(e.key, e.commented) {
			i = l.hide(i, e.from, l.lastValueLine(i, e.from), e.key)
		}
	}
	return l.spans
}

func (m *Masker) findInHeaderFilters(text string) (spans []span) {
	if !strings.Contains(text, "Header") {
		return nil
	}
	for _, at := range headerFilter.FindAllStringSubmatchIndex(text, -1) {
		if name := text[at[2]:at[3]]; m.isSecret("", name) || isValueName(name) {
			spans = append(spans, span{from: at[4], to: at[5], path: name})
		}
	}
	return spans
}

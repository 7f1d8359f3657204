package rewrites

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// profileKey limits a document to a profile.
const profileKey = "spring.config.activate.on-profile"

// entry is one line or block of generated content. It starts a new document if profile is set.
type entry struct {
	key, value string
	profile    string
	nested     bool // in YAML, a.b is written as a mapping
	padding    string
	comment    string
}

// generator produces content in one format.
type generator struct {
	*rand.Rand

	format string
}

func (g generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g generator) value() string {
	if g.format == "json" {
		return g.pick(`1234567890123456789`, `9007199254740993`, `1.10`, `"0089"`, `true`, `"a, b: {c}"`, `"密码"`, `7`)
	}
	return g.pick(`1234567890123456789`, `9007199254740993`, `1.10`, `0089`, `09182736`, `010`, `on`, `"off"`, `'a # b'`, `${port:80}`, `*base`, `7`)
}

func (g generator) entry() entry {
	if g.format != "json" && g.IntN(7) == 0 {
		return entry{profile: g.pick("dev", "test", "dev,test")}
	}
	e := entry{key: g.pick("db", "mq", "web", "pay", "log") + "." + g.pick("id", "size", "code"), value: g.value(), nested: g.IntN(3) == 0, padding: g.pick(" ", " ", "   ")}
	if g.IntN(4) == 0 {
		e.comment = "# " + e.key + ": 1  \n"
	}
	return e
}

func (g generator) content() (all []entry) {
	for range 4 + g.IntN(8) {
		all = append(all, g.entry())
	}
	return all
}

// edit returns a copy of content in which an entry was added, removed or changed.
func (g generator) edit(content []entry) []entry {
	content = slices.Clone(content)
	switch i := g.IntN(len(content)); g.IntN(3) {
	case 0:
		return slices.Insert(content, i, g.entry())
	case 1:
		return slices.Delete(content, i, i+1)
	default:
		content[i].value = g.value()
		return content
	}
}

func (g generator) render(content []entry) string {
	b := []byte(map[string]string{"yaml": "base: &base 0042\n", "properties": "base=0042\n", "json": "{\n"}[g.format])
	for _, e := range content {
		switch section, name, _ := strings.Cut(e.key, "."); {
		case g.format == "json":
			b = fmt.Appendf(b, "%q:%s%s,\n", e.key, e.padding, e.value)
		case g.format == "properties" && e.profile != "":
			b = fmt.Appendf(b, "#---\n%s=%s\n", profileKey, e.profile)
		case g.format == "properties":
			b = fmt.Appendf(b, "%s%s=%s%s\n", e.comment, e.key, e.padding, e.value)
		case e.profile != "":
			b = fmt.Appendf(b, "---\n%s: %s\nbase: &base %s\n", profileKey, e.profile, e.profile)
		case e.nested:
			b = fmt.Appendf(b, "%s%s:\n%s%s: %s\n", e.comment, section, e.padding, name, e.value)
		default:
			b = fmt.Appendf(b, "%s%s:%s%s\n", e.comment, e.key, e.padding, e.value)
		}
	}
	if g.format == "json" {
		b = append(b, "\"base\": 42\n}\n"...)
	}
	return string(b)
}

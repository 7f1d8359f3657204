package integrations

import (
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
)

// sample is a document that both Pharos and the Java parsers parse.
type sample struct {
	Kind string `json:"kind"` // a rule kind or a config format
	Text string `json:"text"`

	dataID string
}

func (s sample) isRule() bool { return strings.Contains(s.Kind, "-") }

func (s sample) with(text string) sample { s.Text = text; return s }

// syntax describes how to generate variants of the samples in one format.
type syntax struct {
	entry     *regexp.Regexp // its groups are the indentation, key, separator and value
	values    []string
	separator string      // between an entry and its duplicate
	edits     [][2]string // replacements that are applied once each
}

func (s sample) syntax() syntax {
	switch {
	case s.Kind == "json" || strings.HasPrefix(s.Kind, "sentinel-"):
		return syntax{
			regexp.MustCompile(`()"(\w+)(": )("[^"]*"|[-\w.]+)`),
			strings.Fields(`null 0 1 2 -1 -2 5.0 1.5 1.10 1e2 3000000000 010 true false "" "1" "5.0" "1e2" "010" "true" "text" "${a:1}" 'a' [] {}`),
			", ",
			[][2]string{{"{", "{ // note\n"}, {"{", "{/* note */"}, {"{", "{# note\n"}, {"}", ",}"}, {"}]", "},]"}, {": ", ":\t"}, {", ", " "}, {`"/a"`, "\"/\ta\""}},
		}
	case s.Kind == "properties":
		return syntax{
			regexp.MustCompile(`(?m)^()([\w.]+)(=)(.+)$`),
			[]string{"", "010", "a b", `C:\users`, `C:\\users`, `\u00e9`, `\u00e`, `a\`, "${a:1}", "# a", "a=b"},
			"\n",
			[][2]string{{"=", ": "}, {"=", "\t"}, {"\n", "\r\n"}, {"\n", "\n# \\u\n"}, {"\n", "\n! note\n"}, {"\n", "\n\t"}},
		}
	}
	return syntax{
		regexp.MustCompile(`(?m)^( *(?:- )?)(?:([\w.\[\]]+)(: ))?([^\s:-][^\n]*[^\n:]|\w)$`),
		append(strings.Fields(`null ~ 0 1 -1 1.5 1.10 010 0x1F 1_000 1e3 10:30 2030-01-01 true on No "" "1" "1.10" "true" text ${a:1} [] {} @a *a`), "a: b", "a # b", "a\tb"),
		"\n",
		[][2]string{{"\n", " # note\n"}, {"\n", "\r\n"}, {"\n  ", "\n\t"}, {": ", ":\t"}, {"\n", "\t\n"}, {"\n", "\n\t\n"}, {"\n", "\n\t# note\n"}, {"- ", "-\t"}, {"- ", "  "}},
	}
}

// variants returns the samples that differ from s by one edit.
func (s sample) variants() []sample {
	syntax, all := s.syntax(), []sample{s.with("\ufeff" + s.Text)}
	for _, edit := range syntax.edits {
		all = append(all, s.with(strings.Replace(s.Text, edit[0], edit[1], 1)))
	}
	for _, m := range syntax.entry.FindAllStringSubmatchIndex(s.Text, -1) {
		for _, value := range syntax.values {
			all = append(all, s.with(s.Text[:m[8]]+value+s.Text[m[9]:]))
		}
		if m[4] < 0 { // a list item has no key
			continue
		}
		duplicate := syntax.separator + strings.Repeat(" ", m[3]-m[2]) + s.Text[m[3]:m[1]]
		all = append(all,
			s.with(s.Text[:m[4]]+"other"+s.Text[m[4]:]), // the field is missing, and an unknown field is present
			s.with(s.Text[:m[1]]+duplicate+s.Text[m[1]:]),
		)
	}
	return all
}

// generateSamples returns the valid samples, and a list of all samples: the valid samples, their
// variants, and a seeded random selection of variants of variants.
func generateSamples(t *testing.T, seed uint64) (valid, all []sample) {
	t.Helper()
	const pairsPerText = 25
	file, err := os.ReadFile("testdata/parsers.txt")
	st.Must(t, err)
	random := rand.New(rand.NewPCG(seed, 0))
	pick := func(from []sample) sample { return from[random.IntN(len(from))] }
	for _, section := range strings.Split(strings.TrimSpace(string(file)), "\n-- ")[1:] {
		head, text, _ := strings.Cut(section, "\n")
		kind, dataID, _ := strings.Cut(head, " ")
		s := sample{kind, text + "\n", dataID}
		variants := s.variants()
		valid, all = append(valid, s), append(append(all, s), variants...)
		for range pairsPerText {
			all = append(all, pick(pick(variants).variants()))
		}
	}
	seen := map[sample]bool{}
	return valid, slices.DeleteFunc(all, func(s sample) bool {
		repeated := seen[s]
		seen[s] = true
		return repeated
	})
}

package keypaths_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/keypaths"
	"github.com/pharos-registry/pharos/service/config/mask"
)

const (
	inTest     = "---\nspring.config.activate.on-profile: test\n"
	unreadable = "unreadable"
)

func changedValues(format, before, after string) string {
	return formatValues(mask.Viewer{}.ChangedValues(config.Key{}, format, before, after))
}

func formatValues(values *service.ValueChanges) string {
	if values == nil {
		return unreadable
	}
	var all []string
	for _, v := range values.Keys {
		all = append(all, strings.TrimSpace(fmt.Sprintf("%s %s %s %s>%s", v.Profile, v.Action, v.Key, v.Before, v.After)))
	}
	return strings.Join(all, "; ")
}

func TestChangedValues(t *testing.T) {
	t.Parallel()
	bomb := []byte("k0: &k0 {a: 1}\n")
	for i := range 40 {
		bomb = fmt.Appendf(bomb, "k%d: &k%[1]d {<<: [*k%d, *k%[2]d]}\n", i+1, i)
	}
	for _, c := range []struct{ name, format, before, after, want string }{
		{"layout", "yaml", "a:\n    b:   x # why\nc:\n", "c: ~\na.b: 'x'\n", ""},
		{"long number", "json", `{"id":1234567890123456789}`, `{"id":1234567890123456800}`, "update id 1234567890123456789>1234567890123456800"},
		{"leading zero", "yaml", "a: 0089", "a: 89", "update a 0089>89"},
		{"quotes", "yaml", "a: on", "a: 'on'", `update a on>"on"`},
		{"trailing space", "properties", "a=x", "a=x ", `update a x>"x "`},
		{"escapes", "properties", `\u0061=\u4e2d`, "a=中", ""},
		{"byte order mark", "properties", "a=1\nb=2", "\ufeffa=1\nb=2", "remove a 1>; add \ufeffa >1"},
		{"marked secret", "properties", "password=x", "\ufeffpassword=x", "remove password >; add \ufeffpassword >"},
		{"marked comment", "properties", "# why\na=1", "\ufeff# why\na=1", ""},
		{"marked YAML", "yaml", "a: 1", "\ufeffa: 1", ""},
		{"overridden duplicate", "properties", "a=1\na=3", "a=2\na=3", ""},
		{"duplicate object", "json", `{"a":{"b":1}}`, `{"a":{"b":1},"a":{"c":1}}`, "remove a.b 1>; add a.c >1"},
		{"alias", "yaml", "a: &x 1\nb: *x", "a: &x 2\nb: *x", "update a 1>2; update b 1>2"},
		{"merge keys", "yaml", "a: &a {x: 1, z: 1}\nb: &b {x: 2}\nc: {z: 3, <<: [*a, *b]}", "a: {x: 1, z: 1}\nb: {x: 2}\nc: {x: 1, z: 3}", ""},
		{"new override", "yaml", "a: 1\n", "a: 1\n" + inTest + "a: 2", "test update a 1>2"},
		{"inherited change", "yaml", "a: 1\n" + inTest + "b: 1", "a: 2\n" + inTest + "b: 1", "update a 1>2"},
		{"moved to all profiles", "yaml", "a: 1\n" + inTest + "b: 1", "a: 1\nb: 1", "add b >1"},
		{"overridden profile", "yaml", inTest + "a: 1\n---\na: 3", inTest + "a: 2\n---\na: 3", ""},
		{"list override", "yaml", "a: [1, 2]\n", "a: [1, 2]\n" + inTest + "a: [1]", "test remove a[1] 2>"},
		{"inserted route", "yaml", "r: [{id: a, to: 1}]", "r: [{id: b}, {id: a, to: 1}]", "add r[0].id >b"},
		{"reordered routes", "yaml", "r: [{id: a}, {id: b}]", "r: [{id: b}, {id: a}]", `update r[*].id "a", "b">"b", "a"`},
		{"inserted item", "yaml", "a: [p, q, r]", "a: [o, p, q, r]", "add a[0] >o"},
		{"removed and edited items", "json", `["p","q","r"]`, `["q","s"]`, "remove [0] p>; update [2] r>s"},
		{"moved item", "yaml", "a: [p, q, r]", "a: [r, p, q]", "add a[0] >r; remove a[2] r>"},
		{"repeated item", "yaml", "a: [p, q]", "a: [p, q, p]", "add a[2] >p"},
		{"inserted object", "yaml", "a: [{h: p, w: 1}]", "a: [{h: o}, {w: 1, h: p}]", "add a[0].h >o"},
		{"list in a route", "yaml", "r: [{id: a, f: [p, q]}]", "r: [{id: a, f: [o, p, q]}]", "add r[0].f[0] >o"},
		{"renumbered items", "properties", "a[0]=p\na[1]=q", "a[0]=o\na[1]=p\na[2]=q", "add a[0] >o"},
		{"gap in a list", "properties", "a[0]=p\na[1]=q", "a[0]=p\na[2]=q", "remove a[1] q>; add a[2] >q"},
		{"inserted secret", "yaml", "tokens: [p, q]", "tokens: [o, p, q]", "add tokens[0] >"},
		{"Spring Boot 2.3", "yaml", "spring: {profiles: [x, z]}\na: 1", "spring.profiles: x\na: 1", "z remove a 1>"},
		{"properties documents", "properties", "a=1\n", "a=1\n#---\nspring.config.activate.on-profile=test\na=2", "test update a 1>2"},
		{"resources", "yaml", "{apiVersion: v1, kind: A}\n---\n{apiVersion: v1, kind: B}", "{apiVersion: v1, kind: C}\n---\n{apiVersion: v1, kind: B}", "update kind A>C"},
		{"secret", "yaml", "password: 09182736", "password: 9182736", "update password >"},
		{"alias of a secret", "yaml", "password: &p one\nb: *p", "password: &p two\nb: *p", "update b >; update password >"},
		{"key in a secret", "properties", "a=1\n-----BEGIN PRIVATE KEY-----\nMIIE\n-----END PRIVATE KEY-----", "a=1\n-----BEGIN PRIVATE KEY-----\nMIIF\n-----END PRIVATE KEY-----", "remove … >; add … >"},
		{"invalid", "yaml", "a: 1", "a: b: c", unreadable},
		{"recursive alias", "yaml", "a: 1", "a: &x [*x]", unreadable},
		{"alias bomb", "yaml", "a: 1", string(bomb), unreadable},
	} {
		for _, ending := range []string{"\n", "\r\n", "\r"} {
			before, after := strings.ReplaceAll(c.before, "\n", ending), strings.ReplaceAll(c.after, "\n", ending)
			if ending == "\r" && strings.Contains(c.name, "secret") { // the masker hides the rest of such a text
				continue
			}
			if got := changedValues(c.format, before, after); got != c.want {
				t.Errorf("%s with %q: got %q, want %q", c.name, ending, got, c.want)
			}
		}
	}
}

func TestRemovedKeys(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, format, before, after, want string }{
		{"key", "yaml", "a: {b: 1, maxSize: 2}", "a: {b: 3}", "a.maxSize"},
		{"spelling", "properties", "max-size=1", "maxSize=1", ""},
		{"shorter list", "yaml", "a: [p, q]", "a: [p]", ""},
		{"whole list", "yaml", "a: [{b: 1}, {b: 2}]\nc: 1", "c: 1", "a"},
		{"no value", "yaml", "a:\nb: {}\nc: 1", "c: 1", ""},
		{"profile", "yaml", "a: 1\n" + inTest + "a: 2\nb: 2", "a: 1", "b (test)"},
		{"deleted config", "json", `{"a":1,"b":2}`, "", "a, b"},
		{"secret value", "yaml", "a: 1\npassword: x", "a: 1", "password"},
		{"secret name", "yaml", "a: 1\ntokens:\n  abc: x", "a: 1", "tokens.…"},
		{"invalid before", "yaml", "a: b: c", "d: 1", ""},
		{"invalid after", "yaml", "d: 1", "a: b: c", ""},
	} {
		keys := keypaths.Secrets{Spans: mask.Viewer{}.SpansFor("")}.RemovedKeys(c.format, c.before, c.after)
		if got := strings.Join(keys, ", "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestChangedValuesWithSecretNames(t *testing.T) {
	t.Parallel()
	masker, err := mask.New(append(mask.DefaultKeys(), "contract"))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ format, text, unmasked, masked string }{
		{"yaml", "max-tokens: 30", "max-tokens 30>60", "max-tokens 30>60"},
		{"properties", "token.expireTime=30", "token.expireTime 30>60", "token.expireTime 30>60"},
		{"yaml", "token:\n  secret: x\n  expireTime: 30", "token.expireTime 30>60", "token.expireTime 30>60"},
		{"json", `{"token":{"secret":"x","ttl":30}}`, "token.ttl 30>60", "token.ttl 30>60"},
		{"yaml", "token:\n  secret: 30", "token.secret >", "token.secret >"},
		{"yaml", "credentials:\n  pin: 30", "credentials.pin >", "credentials.… >"},
		{"yaml", "tokens:\n  f81d4fae: 30", "tokens.… >", "tokens.… >"},
		{"yaml", "token:\n  ttl: &x 30\n  secret: *x", "token.secret >; update token.ttl >", "token.secret >; update token.ttl >"},
		{"yaml", "contract-days: 30", "contract-days 30>60", "contract-days >"},
	} {
		check := func(v mask.Viewer, want string) {
			if got := formatValues(v.ChangedValues(config.Key{}, c.format, c.text, strings.ReplaceAll(c.text, "30", "60"))); got != "update "+want {
				t.Errorf("%q with masking %v: got %q, want an update of %q", c.text, v.Masks(), got, want)
			}
		}
		check(mask.Viewer{}, c.unmasked)
		check(masker.Viewer(nil, true), c.masked)
	}
}

func TestDifferencesNameTheProfile(t *testing.T) {
	t.Parallel()
	got, err := keypaths.Differences("yaml", "a: 1\n"+inTest+"b: {c: 1}", "a: 2\n"+inTest+"b: {c: 2}")
	if err != nil || len(got) != 2 || got[0].Profile != "" || got[1].Profile != "test" {
		t.Errorf("got %v and %v, want a difference without a profile and one in test", got, err)
	}
}

func TestCopyRejectsAKeyThatMovesOthersToAProfile(t *testing.T) {
	t.Parallel()
	if got, err := keypaths.Copy("yaml", inTest+"a: 1\n", "a: 1\n", []string{"spring.config.activate.on-profile"}); err == nil {
		t.Errorf("got %q, want an error", got)
	}
}

// FuzzChangedValues checks that a change is found in both directions, and that taking it is a valid merge.
func FuzzChangedValues(f *testing.F) {
	f.Add("a: &x {b: [1]}\nc: {<<: *x}\n"+inTest+"a: 2", "a=1\n#---\nspring.profiles=x\na[0]=2")
	f.Add(`{"a":[{}],"a":1}`, `[]`)
	f.Fuzz(func(t *testing.T, a, b string) {
		for _, format := range []string{"properties", "json", "yaml"} {
			if forward, backward := changedValues(format, a, b), changedValues(format, b, a); (forward == "") != (backward == "") {
				t.Errorf("%s: got %q, but %q in reverse", format, forward, backward)
			}
			if keys, _ := keypaths.MergeConflicts(format, a, a, b, b); len(keys) > 0 {
				t.Errorf("%s: got the conflicts %q, want none", format, keys)
			}
		}
	})
}

package settings

import (
	"regexp"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/base/egress"
)

// settingDef defines one setting and binds it to its field.
type settingDef struct {
	name           string   // the Nacos property name, or pharos.* if Nacos has none
	aliases        []string // other spellings in a file; the name takes precedence
	newNames       []string // spellings that take precedence over the name; see newNamesOf
	env            []string // variables of the Nacos container image
	flag           string   // long flag, without its dashes
	short          string   // one-letter flag
	usage          string   // help text of the flag
	doc            string   // Markdown sentences for docs/reference/settings.md and the console
	secret         bool     // never shown
	masked         bool     // shown with embedded secrets masked
	exact          bool     // Spring's relaxed spellings are not accepted
	hideIfUnset    bool     // shown only when set
	oidcOnly       bool     // an invalid value is ignored unless OIDC is enabled
	inert          bool     // accepted, but without effect in this version
	externalDBOnly bool     // an invalid value is ignored without an external database
	value          value
}

// spellings returns the key's names, in order of precedence. As in Nacos 3.3, the new names come
// first.
func (k settingDef) spellings() []string {
	return slices.Concat(k.newNames, []string{k.name}, k.aliases)
}

// description returns the key's user-facing documentation.
func (k settingDef) description() string {
	if k.inert {
		return "Has no effect. " + k.doc
	}
	return k.doc
}

// springVariables returns the environment variables that Spring reads for the key, in order of
// precedence. Spring drops dashes, but also accepts them as underscores.
func (k settingDef) springVariables() []string {
	var all []string
	for _, s := range k.spellings() {
		for _, v := range []string{envName(s, ""), envName(s, "_")} {
			if !slices.Contains(all, v) {
				all = append(all, v)
			}
		}
	}
	return all
}

// displayValue returns the value with secrets masked.
func (k settingDef) displayValue() string {
	s := k.value.String()
	switch {
	case s == "":
		return ""
	case k.secret:
		return "******"
	case k.masked && strings.HasPrefix(strings.ToLower(s), "http"):
		return egress.HideURL(s)
	case k.masked:
		return maskURL(s)
	default:
		return s
	}
}

// quoteInvalid formats a rejected value for an error message, hiding it if it may be secret.
func (k settingDef) quoteInvalid(raw string) string {
	if k.secret || k.masked {
		return "(not shown)"
	}
	const maxLen = 80
	if len(raw) > maxLen {
		raw = raw[:maxLen] + "…"
	}
	return `"` + oneLine(raw) + `"`
}

// envName converts a key name to an environment variable name as Spring does, replacing "-" with
// dashReplacement.
func envName(name, dashReplacement string) string {
	for _, pair := range [...][2]string{{".", "_"}, {"-", dashReplacement}, {"[", "_"}, {"]", ""}} { // a Replacer takes 6 KB to build
		name = strings.ReplaceAll(name, pair[0], pair[1])
	}
	return strings.ToUpper(name)
}

// normalizeName returns the form in which equivalent spellings of a key compare equal.
func normalizeName(name string) string {
	return strings.ToLower(strings.ReplaceAll(name, "-", ""))
}

// maskURL hides the passwords that a JDBC URL can carry.
func maskURL(raw string) string {
	head, query, found := strings.Cut(raw, "?")
	if strings.Contains(head, "(") { // (host=db,password=x)
		head = regexp.MustCompile(`(?i)(password\d?\s*=)[^,)]*`).ReplaceAllString(head, "${1}******")
	}
	if at := strings.LastIndexByte(head, '@'); at >= 0 {
		if slashes := strings.Index(head, "//"); slashes >= 0 && slashes < at {
			head = head[:slashes+2] + "******" + head[at:]
		}
	}
	if !found {
		return head
	}
	params := strings.Split(query, "&")
	for i, p := range params {
		name, _, _ := strings.Cut(p, "=")
		if strings.Contains(strings.ToLower(name), "password") {
			params[i] = name + "=******"
		}
	}
	return head + "?" + strings.Join(params, "&")
}

// oneLine replaces control characters with spaces, so that a message stays on one line.
func oneLine(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return ' '
		}
		return r
	}, s)
}

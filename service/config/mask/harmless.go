package mask

import (
	"regexp"
	"slices"
	"strings"
)

// noSecret matches a value that cannot be a secret under any name: nothing, a boolean, or a placeholder
// whose default is nothing or a boolean.
var noSecret = regexp.MustCompile(`^(?i:true|false|on|off|yes|no|null|~|\[\]|\{\}|@[\w-]+(?:\.[\w-]+)+@|(?:\$\{[\w.\[\]-]+:?)+(?:true|false)?\}+)?$`)

// setting describes keys with secret names that only say where a secret is or how it is used. The name is
// matched as lowercase words, separated by spaces.
type setting struct{ name, value *regexp.Regexp }

func newSetting(lastWords, value string) setting {
	return setting{regexp.MustCompile(`(?:^| )(?:` + lastWords + `)$`), regexp.MustCompile(`^(?:` + value + `)$`)}
}

//nolint:gochecknoglobals // read-only table
var settings = []setting{
	newSetting(`token (?:name|head|header|header name|prefix|style|type|start with)`, `[A-Za-z][A-Za-z_ -]{0,31}`),
	newSetting(`(?:token(?: \w+)?|o?auth|authorization) ?(?:uri|url|endpoint)|o?auth`, `(?:(?:https?|lb)://|\$\{[\w.-]+\})[^\s?@]*`),
	newSetting(`path|file|location|dir|uri|url|o?auth`, `(?:classpath\*?:|file:|\.{0,2}/|[A-Z]:[/\\])[\w./\\*-]*`),
	newSetting(`milliseconds|count|size|strength|period`, `-?\d{1,10}(?:ms|[smhd])?`),
	newSetting(`algorithm|encoder|encoding|class|class name`, `[A-Za-z][\w./-]{0,99}`),
	newSetting(`o?auth`, `(?i:none|basic|digest|simple|plain|bearer|jwt|oauth2?|ldap|kerberos|nosasl|required|optional|need|want|[01])`),
}

// isHarmless reports whether a value, as it is written with its quotes and its comment, holds no secret.
func (m *Masker) isHarmless(path, written string) bool {
	value, comment, _ := strings.Cut(written, " #")
	if strings.ContainsAny(written, "\r\n") || strings.ContainsAny(comment, "0123456789") || m.containsSecrets(comment) {
		return false
	}
	value = strings.TrimSuffix(strings.TrimSpace(value), ",")
	if n := len(value); n >= 2 && value[0] == value[n-1] && (value[0] == '"' || value[0] == '\'') {
		value = value[1 : n-1]
	}
	if noSecret.MatchString(value) {
		return true
	}
	if Holds(value) || (m.addedKeyword != nil && m.addedKeyword.MatchString(path)) {
		return false
	}
	words := strings.Join(splitWords(path), " ")
	return slices.ContainsFunc(settings, func(s setting) bool { return s.name.MatchString(words) && s.value.MatchString(value) })
}

func (m *Masker) withoutHarmless(text string, spans []span) []span {
	return slices.DeleteFunc(spans, func(s span) bool { return m.isHarmless(s.path, text[s.from:s.to]) })
}

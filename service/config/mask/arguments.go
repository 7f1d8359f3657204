package mask

import (
	"regexp"
	"slices"
	"strings"
)

var (
	flagName = regexp.MustCompile(`^--?\pL[\w.-]*$`)
	// flagEntry matches a flag (group 1) and what separates it from its value: the comma of a list (group 2),
	// the dash of the next YAML item (group 3), or white space.
	flagEntry = regexp.MustCompile(`\B(--?\pL[\w.-]*)(?:["']?(,\s*)|["']?([ \t\r]*\n[ \t]*-[ \t]+)|[ \t]+)`)
	// These match the value after each of those separators. None of them matches another flag.
	valueAfterComma = regexp.MustCompile(flagValue(`[^\n,\]]*`))
	valueAfterDash  = regexp.MustCompile(flagValue(`[^\n]*`))
	valueAfterSpace = regexp.MustCompile(flagValue(`(?:\S*[^\s"'])?`))

	httpCredentials = regexp.MustCompile(`\b(?:Bearer|Basic) +([\w.~+/=-]+)`)
	// plainWord matches an ordinary word, which is unlikely to be a credential.
	plainWord = regexp.MustCompile(`^(?:[A-Z]?[a-z-]{0,15}|[A-Z]{0,8})\.?$`)
)

// flagValue returns a pattern for a flag's value. Exactly one of its three groups captures the value: in
// double quotes, in single quotes, or unquoted. The argument matches an unquoted value after its first
// character.
func flagValue(unquoted string) string {
	return `^(?:"([^"\n-](?:[^"\\\n]|\\.)*)"|'([^'\n-][^'\n]*)'|([^\s"'=:\]\\-]` + unquoted + `))`
}

// isSecretFlag reports whether arg is a flag such as --api-key, so that the next argument is secret.
func (m *Masker) isSecretFlag(arg string) bool {
	return flagName.MatchString(arg) && m.isSecret("", arg)
}

// findInArguments returns the values that follow secret flags in a command line or an argument list.
func (m *Masker) findInArguments(text string) (spans []span) {
	if !m.mayHaveSecretFlag(text) {
		return nil
	}
	end := 0 // end of the last secret value
	for _, at := range flagEntry.FindAllStringSubmatchIndex(text, -1) {
		if at[0] < end || !m.isSecretFlag(text[at[2]:at[3]]) {
			continue
		}
		pattern := valueAfterSpace
		switch {
		case at[4] >= 0: // group 2 matched
			pattern = valueAfterComma
		case at[6] >= 0: // group 3 matched
			pattern = valueAfterDash
		}
		if value := pattern.FindStringSubmatchIndex(text[at[1]:]); value != nil {
			// value[i] and value[i+1] delimit the group that matched.
			i := 2 + slices.IndexFunc(value[2:], func(n int) bool { return n >= 0 })
			end = at[1] + value[i+1]
			spans = append(spans, span{from: at[1] + value[i], to: end})
		}
	}
	return spans
}

func hasHTTPScheme(text string) bool {
	return strings.Contains(text, "Bearer ") || strings.Contains(text, "Basic ")
}

// findHTTPCredentials returns the credentials in the values of Authorization headers, whatever their
// keys are. It skips prose such as "Basic settings".
func findHTTPCredentials(text string) (spans []span) {
	if !hasHTTPScheme(text) {
		return nil
	}
	offset := 0
	for line := range strings.Lines(text) {
		if hasHTTPScheme(line) {
			for _, at := range httpCredentials.FindAllStringSubmatchIndex(line, -1) {
				if !plainWord.MatchString(line[at[2]:at[3]]) {
					spans = append(spans, span{from: offset + at[2], to: offset + at[3]})
				}
			}
		}
		offset += len(line)
	}
	return spans
}

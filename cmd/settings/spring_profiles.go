package settings

import (
	"slices"
	"strings"
)

// maxProfiles limits the number of active profiles.
const maxProfiles = 64

// activeProfiles returns the active profiles, from lowest to highest precedence. The result is
// never empty.
func (r *sourceReader) activeProfiles() []string {
	names := splitNames(r.property("spring.profiles.include").value + "," + r.property("spring.profiles.active").value)
	if on, _ := parseBool(r.property("nacos.standalone").value); on || r.env["MODE"] == ModeStandalone {
		names = slices.Insert(names, 0, "standalone") // Nacos adds this profile
	}
	if len(names) == 0 {
		names = splitNames(r.property("spring.profiles.default").value)
	}
	if len(names) == 0 {
		names = []string{"default"}
	}
	var all []string
	for len(names) > 0 && len(all) < maxProfiles {
		name := names[0]
		names = names[1:]
		if !slices.Contains(all, name) {
			all = append(all, name)
			names = append(splitNames(r.property("spring.profiles.group."+name).value), names...)
		}
	}
	return all
}

// splitNames splits a comma-separated list, and drops empty elements.
func splitNames(s string) (names []string) {
	for name := range strings.SplitSeq(s, ",") {
		name = strings.TrimSpace(name)
		if name != "" {
			names = append(names, name)
		}
	}
	return names
}

// isActive reports whether a document applies under the active profiles.
func (s *springLoader) isActive(doc *propertiesFile) bool {
	for _, name := range []string{"spring.config.activate.on-profile", "spring.profiles"} { // the second is the name before Spring Boot 2.4
		if condition, found := doc.lookup(propertyKey(name)); found {
			return s.profiles != nil && s.matches(strings.ReplaceAll(condition.value, ",", "|"))
		}
	}
	return true
}

// matches evaluates a profile expression, such as "prod & !(eu | us)".
func (s *springLoader) matches(expression string) bool {
	expression = strings.TrimSpace(expression)
	if left, right, found := cutOutsideParentheses(expression, '|'); found {
		a, b := s.matches(left), s.matches(right) // evaluate both, to mark their profiles as used
		return a || b
	}
	if left, right, found := cutOutsideParentheses(expression, '&'); found {
		a, b := s.matches(left), s.matches(right)
		return a && b
	}
	if rest, found := strings.CutPrefix(expression, "!"); found {
		return !s.matches(rest)
	}
	if rest, found := strings.CutPrefix(expression, "("); found {
		return s.matches(strings.TrimSuffix(rest, ")"))
	}
	s.isUsed[expression] = true
	return slices.Contains(s.profiles, expression)
}

func cutOutsideParentheses(s string, operator byte) (left, right string, found bool) {
	depth := 0
	for i := range len(s) {
		switch {
		case s[i] == '(':
			depth++
		case s[i] == ')':
			depth--
		case s[i] == operator && depth == 0:
			return s[:i], s[i+1:], true
		}
	}
	return s, "", false
}

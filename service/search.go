package service

import "strings"

// Search is a case-insensitive query for names. A query without "*" matches any substring of a
// name. A query with "*" is a wildcard pattern that must match the whole name.
type Search struct {
	pattern  Pattern // lowercased
	hasQuery bool
}

// SearchFor returns the Search for the query text.
func SearchFor(text string) Search {
	text = strings.ToLower(strings.TrimSpace(text))
	if strings.Contains(text, "*") {
		return Search{NewPattern(text), true}
	}
	return Search{NewPattern("*" + text + "*"), text != ""}
}

// Blank reports whether the query is empty and so matches every name. The zero value is blank.
func (s Search) Blank() bool { return !s.hasQuery }

// Match reports whether name matches the query.
func (s Search) Match(name string) bool { return !s.hasQuery || s.pattern.Match(strings.ToLower(name)) }

// Items splits a comma-separated list, ignoring trailing commas. It returns nil for a blank list.
func Items(list string) []string {
	if strings.TrimSpace(list) == "" {
		return nil
	}
	return strings.Split(strings.TrimRight(list, ","), ",")
}

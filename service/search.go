package service

import (
	"net"
	"strings"
)

// Search is a case-insensitive query for names. A query without "*" matches any substring of a
// name. A query with "*" is a wildcard pattern that must match the whole name.
type Search struct {
	pattern  Pattern // lowercased
	hasQuery bool
	ip, port string // set if the query is a complete IP address; the port is optional
}

// SearchFor returns the Search for the query text.
func SearchFor(text string) Search {
	text = strings.ToLower(strings.TrimSpace(text))
	if strings.Contains(text, "*") {
		return Search{pattern: NewPattern(text), hasQuery: true}
	}
	s := Search{pattern: NewPattern("*" + text + "*"), hasQuery: text != ""}
	ip, port, err := net.SplitHostPort(text)
	if err != nil {
		ip = text
	}
	if net.ParseIP(ip) != nil && !strings.HasSuffix(ip, ":") { // "fd00::" is meant as a prefix
		s.ip, s.port = ip, port
	}
	return s
}

// Blank reports whether the query is empty and so matches every name. The zero value is blank.
func (s Search) Blank() bool { return !s.hasQuery }

// Match reports whether name matches the query.
func (s Search) Match(name string) bool { return !s.hasQuery || s.pattern.Match(strings.ToLower(name)) }

// MatchAddress is like Match for an address, which is ip with an optional port. A query that is a
// complete IP address matches only that host, and only the query's port if it has one.
func (s Search) MatchAddress(ip, address string) bool {
	if s.ip == "" {
		return s.Match(address)
	}
	if s.port != "" {
		return SameIP(ip, s.ip) && strings.HasSuffix(address, ":"+s.port)
	}
	return SameIP(ip, s.ip) || strings.EqualFold(address, s.ip) // an IPv6 address and port without brackets
}

// Items splits a comma-separated list, ignoring trailing commas. It returns nil for a blank list.
func Items(list string) []string {
	if strings.TrimSpace(list) == "" {
		return nil
	}
	return strings.Split(strings.TrimRight(list, ","), ",")
}

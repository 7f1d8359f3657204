package idp

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// claims is the payload of a token or a UserInfo response, or an object nested in one.
type claims map[string]any

func (c claims) text(name string) string {
	s, _ := c[name].(string)
	return s
}

func (c claims) time(name string) time.Time {
	if f, ok := c[name].(float64); ok && f > 0 && f < 1<<40 {
		return time.Unix(int64(f), 0)
	}
	return time.Time{}
}

func (c claims) object(name string) claims {
	m, _ := c[name].(map[string]any)
	return m
}

// hasBool reports whether a boolean claim is present and equal to want. Some providers send
// booleans as strings.
func (c claims) hasBool(name string, want bool) bool {
	if s, ok := c[name].(string); ok {
		return strings.EqualFold(s, "true") == want
	}
	return c[name] == want
}

// list returns the names in a claim, or nil if it is absent or unreadable.
func (c claims) list(name string) []string { return namesIn(c[name]) }

// lookup returns the value at a dot-separated path, or nil. A key that itself contains dots, such as
// a URL or a client ID, needs no escaping: every way to split the path is tried, the whole path first.
func (c claims) lookup(path string) any {
	if v := c[path]; v != nil {
		return v
	}
	for i, r := range path {
		if r != '.' || c.object(path[:i]) == nil {
			continue
		}
		if v := c.object(path[:i]).lookup(path[i+1:]); v != nil {
			return v
		}
	}
	return nil
}

// namesIn returns the names in a claim value, which is a string, a list of strings, or a list of
// objects with a name, like Casdoor's roles. It skips objects whose isEnabled is false, and returns
// nil for any other kind of value.
func namesIn(value any) []string {
	if s, ok := value.(string); ok {
		return []string{s}
	}
	items, ok := value.([]any)
	if !ok {
		return nil
	}
	names, readable := []string{}, len(items) == 0
	for _, item := range items {
		switch v := item.(type) {
		case string:
			names, readable = append(names, v), true
		case map[string]any:
			name := claims(v).text("name")
			readable = readable || name != ""
			if name != "" && !claims(v).hasBool("isEnabled", false) {
				names = append(names, name)
			}
		}
	}
	if !readable {
		return nil
	}
	return names
}

// Limits on the claim names that are reported for one source.
const (
	maxClaimNames     = 128
	maxClaimNameBytes = 128 // bytes
)

// keys returns up to maxClaimNames claim names in sorted order, omitting names longer than
// maxClaimNameBytes.
func (c claims) keys() []string {
	all := slices.DeleteFunc(slices.Sorted(maps.Keys(c)), func(name string) bool { return len(name) > maxClaimNameBytes })
	return all[:min(len(all), maxClaimNames)]
}

// Sources of claims. These values are stored and appear in the API.
const (
	fromIDToken     = "idToken"
	fromAccessToken = "accessToken"
	fromUserInfo    = "userInfo"
)

type claimSource struct {
	name   string
	claims claims
}

// sources are the verified claims about one subject, in order of precedence.
type sources []claimSource

// lookup returns the first value at a path and the name of its source.
func (ss sources) lookup(path string) (value any, from string) {
	for _, s := range ss {
		if v := s.claims.lookup(path); v != nil {
			return v, s.name
		}
	}
	return nil, ""
}

func (ss sources) text(path string) string {
	for _, s := range ss {
		if v, _ := s.claims.lookup(path).(string); v != "" {
			return v
		}
	}
	return ""
}

func (ss sources) hasList(path string) bool {
	v, _ := ss.lookup(path)
	return namesIn(v) != nil
}

// isUnverifiedEmail reports whether name is an email address that a source marks as not verified.
// Entra ID uses xms_edov instead of email_verified.
func (ss sources) isUnverifiedEmail(name string) bool {
	return slices.ContainsFunc(ss, func(s claimSource) bool {
		address := s.claims.text("email")
		if address == "" {
			address = ss.text("email")
		}
		return strings.EqualFold(name, address) && (s.claims.hasBool("email_verified", false) || s.claims.hasBool("xms_edov", false))
	})
}

// withheldBy returns the name of the source that marks a claim as omitted, or "". Entra ID omits
// the claim when a user has too many groups. The URL in _claim_sources is never requested.
func (ss sources) withheldBy(name string) string {
	for _, s := range ss {
		if s.claims.object("_claim_names")[name] != nil || (name == groupsClaim && s.claims.hasBool("hasgroups", true)) {
			return s.name
		}
	}
	return ""
}

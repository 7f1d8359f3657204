package config

import (
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/auth"
)

// Key identifies a config. The public namespace is the empty string.
type Key = persistence.ConfigKey

// Resource returns the authorization resource for config k.
func Resource(k Key) auth.Resource {
	return auth.Resource{Namespace: k.Tenant, Group: k.Group, Kind: auth.Config, Name: k.DataID}
}

// Secrets returns the authorization resource for revealing the secrets in config k.
func Secrets(k Key) auth.Resource {
	return auth.Resource{Namespace: k.Tenant, Group: k.Group, Kind: auth.Reveal, Name: k.DataID}
}

// GroupKey returns the Nacos group key of a config: the escaped data ID, group and optional
// namespace, joined by '+'.
func GroupKey(k Key) string {
	s := escapeKey(k.DataID) + "+" + escapeKey(k.Group)
	if k.Tenant != "" {
		s += "+" + escapeKey(k.Tenant)
	}
	return s
}

// ParseGroupKey parses a Nacos group key: the escaped data ID, group and optional namespace, joined
// by '+'. It reports false if s is malformed.
func ParseGroupKey(s string) (k Key, ok bool) {
	dataID, rest, ok := strings.Cut(s, "+")
	if !ok {
		return Key{}, false
	}
	group, tenant, _ := strings.Cut(rest, "+")
	if strings.Contains(tenant, "+") {
		return Key{}, false
	}
	return Key{Tenant: unescapeKey(tenant), Group: unescapeKey(group), DataID: unescapeKey(dataID)}, true
}

func unescapeKey(s string) string {
	return strings.ReplaceAll(strings.ReplaceAll(s, "%2B", "+"), "%25", "%")
}

func escapeKey(s string) string {
	if strings.IndexByte(s, '%') < 0 && strings.IndexByte(s, '+') < 0 {
		return s
	}
	s = strings.ReplaceAll(s, "%", "%25")
	return strings.ReplaceAll(s, "+", "%2B")
}

// Namespace normalizes a namespace ID. Blank, "public" and "null", in any letter case, become "".
// Nacos skips this normalization on half of its endpoints, but every Pharos adapter applies it.
func Namespace(s string) string {
	s = strings.TrimSpace(s)
	if strings.EqualFold(s, "public") || strings.EqualFold(s, "null") {
		return ""
	}
	return s
}

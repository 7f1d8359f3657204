// Package legal validates the length and characters of names and addresses as Nacos does, for every
// protocol. Blank values pass, so callers must check required parameters themselves.
package legal

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/middleware"
)

// Length limits, in UTF-16 code units.
const (
	maxNamespaceIDLen = 64
	maxServiceNameLen = 512
	maxDataIDLen      = 256
	maxGroupLen       = 128
	maxClusterNameLen = 64
	maxIPLen          = 128
)

// fields maps the names in the messages of Nacos to the parameters of the v3 API.
//
//nolint:gochecknoglobals // read-only
var fields = map[string]string{
	"namespaceId/tenant": "namespaceId", "namespaceShowName": "namespaceName", "group": "groupName", "cluster": "clusterName", "Metadata": "metadata",
}

// illegal returns the validation error for a parameter: a 400 error whose message is sent without
// an envelope, except to the Pharos console.
func illegal(name, problem string, params map[string]string) error {
	params["field"] = cmp.Or(fields[name], name)
	return &middleware.BareError{Status: http.StatusBadRequest, Msg: "Param '" + name + "' is illegal, " + problem, Params: params}
}

// TooLong returns the error for a parameter that is longer than limit characters.
func TooLong(name string, limit int) error {
	return illegal(name, fmt.Sprintf("the param length should not exceed %d.", limit), map[string]string{"reason": "too_long", "limit": strconv.Itoa(limit)})
}

const badChars = "illegal characters should not appear in the param."

// spaced separates the characters of s with spaces.
func spaced(s string) string { return strings.Join(strings.Split(s, ""), " ") }

// onlyAllowed returns the error for a parameter with characters other than ASCII letters, digits
// and extraChars.
func onlyAllowed(name, extraChars string) error {
	return illegal(name, badChars, map[string]string{"reason": "characters", "allowed": spaced(extraChars)})
}

// Without returns an error if v contains one of chars. name is the parameter name for the error.
func Without(name, v, chars string) error {
	if !strings.ContainsAny(v, chars) {
		return nil
	}
	return illegal(name, badChars, map[string]string{"reason": "forbidden_characters", "characters": spaced(chars)})
}

// NamespaceID validates a namespace ID.
func NamespaceID(id string) error {
	const name = "namespaceId/tenant"
	switch {
	case strings.TrimSpace(id) == "":
		return nil
	case utf8.RuneCountInString(id) > maxNamespaceIDLen:
		return TooLong(name, maxNamespaceIDLen)
	}
	for i := range len(id) {
		switch c := id[i]; {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '_', c == '-':
		default:
			return onlyAllowed(name, "_-")
		}
	}
	return nil
}

// exceedsLength reports whether s has more than limit UTF-16 code units.
func exceedsLength(s string, limit int) bool { return len(s) > limit && Length(s) > limit }

// Length returns the length of s as Java counts it, in UTF-16 code units.
func Length(s string) (n int) {
	for _, r := range s {
		n += max(utf16.RuneLen(r), 1)
	}
	return n
}

// Chars validates the length and characters of v. It may have up to maxLen characters, each an
// ASCII letter, a digit or one of extraChars. name is the parameter name for the error.
func Chars(name, v string, maxLen int, extraChars string) error {
	if strings.TrimSpace(v) == "" {
		return nil
	}
	if exceedsLength(v, maxLen) {
		return TooLong(name, maxLen)
	}
	for i := range len(v) {
		switch c := v[i]; {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', strings.IndexByte(extraChars, c) >= 0:
		default:
			return onlyAllowed(name, extraChars)
		}
	}
	return nil
}

// Group validates the group name of a service or config.
func Group(v string) error { return Chars("group", v, maxGroupLen, "_:.-") }

// DataID validates the data ID of a config.
func DataID(v string) error { return Chars("dataId", v, maxDataIDLen, "_:.-") }

// ConfigKey validates the names of a config, in the same order as Nacos.
func ConfigKey(namespace, dataID, group string) error {
	return cmp.Or(NamespaceID(namespace), DataID(dataID), Group(group))
}

// Cluster validates a cluster name.
func Cluster(v string) error { return Chars("cluster", v, maxClusterNameLen, "_-") }

// isForbidden reports whether r may not appear in a name. Nacos forbids white space and Chinese
// characters. Pharos also forbids control characters and invalid UTF-8.
func isForbidden(r rune) bool {
	return r <= ' ' || r == 0x7F || (r >= 0x4E00 && r <= 0x9FA5) || r == utf8.RuneError
}

// isVisibleASCII reports whether v consists only of visible ASCII characters, as nearly all names
// do.
func isVisibleASCII(v string) bool {
	for i := range len(v) {
		if v[i] <= ' ' || v[i] >= 0x7F {
			return false
		}
	}
	return true
}

// IP validates an instance address, which may be a host name.
func IP(v string) error {
	switch {
	case len(v) <= maxIPLen && isVisibleASCII(v), strings.TrimSpace(v) == "":
		return nil
	case exceedsLength(v, maxIPLen):
		return TooLong("ip", maxIPLen)
	case strings.ContainsFunc(v, isForbidden):
		return illegal("ip", badChars, map[string]string{"reason": "not_host"})
	}
	return nil
}

// ServiceName validates a service name, which must not contain "@@". The first character must not
// be "@", but unlike the others it may be a space, a tab or a Chinese character.
func ServiceName(v string) error {
	const name = "serviceName"
	if len(v) <= maxServiceNameLen && isVisibleASCII(v) && strings.IndexByte(v, '@') < 0 {
		return nil
	}
	if strings.TrimSpace(v) == "" {
		return nil
	}
	if exceedsLength(v, maxServiceNameLen) {
		return TooLong(name, maxServiceNameLen)
	}
	for i, r := range v {
		bad := isForbidden(r) || strings.HasPrefix(v[i:], "@@")
		if i == 0 {
			bad = r == '@' || (r < ' ' && r != '\t') || r == 0x7F || r == utf8.RuneError
		}
		if bad {
			return illegal(name, badChars, map[string]string{"reason": "service_name"})
		}
	}
	return nil
}

// Port validates an instance port given as a string.
func Port(v string) error {
	if strings.TrimSpace(v) == "" {
		return nil
	}
	if n, err := strconv.ParseInt(v, 10, 32); err != nil || n < 0 || n > 65535 {
		return ErrPort
	}
	return nil
}

// ErrPort is the validation error for an invalid port.
var ErrPort = illegal("port", "the value should be between 0 and 65535.", map[string]string{"reason": "out_of_range", "min": "0", "max": "65535"})

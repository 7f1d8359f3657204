package settings

import (
	"encoding/base64"
	"log/slog"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/config/mask"
)

func listenAddress(ptr *string) value {
	return field[string]{ptr: ptr, format: identity, allowed: "an IP address, localhost, or an empty value for all addresses", allowEmpty: true, parse: func(s string) (string, error) {
		if s == "" || s == "localhost" {
			return s, nil
		}
		a, err := netip.ParseAddr(strings.Trim(s, "[]"))
		if err != nil {
			return "", errInvalidValue
		}
		return a.String(), nil
	}}
}

func contextPath(ptr *string) value {
	return field[string]{ptr: ptr, format: identity, allowed: "a URL path such as /nacos or /, containing only letters, digits and -._~/", allowEmpty: true, parse: func(s string) (string, error) {
		s = strings.Trim(s, "/")
		if s == "" {
			return "", nil
		}
		for seg := range strings.SplitSeq(s, "/") {
			if seg == "" || seg == "." || seg == ".." || strings.ContainsFunc(seg, isInvalidPathRune) {
				return "", errInvalidValue
			}
		}
		return "/" + s, nil
	}}
}

func isInvalidPathRune(r rune) bool {
	return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("-._~", r)
}

// platform binds the database platform: mysql, postgresql, or empty for embedded storage, which
// Nacos calls derby.
func platform(ptr *string) value {
	return field[string]{ptr: ptr, format: identity, allowed: "mysql, postgresql, or an empty value for embedded storage", allowEmpty: true, parse: func(s string) (string, error) {
		switch strings.ToLower(strings.Trim(s, `"'`)) { // the default of older images is "", with the quotes
		case "", "derby", "embedded", "sqlite":
			return "", nil
		case "mysql", "mariadb":
			return "mysql", nil
		case postgresql, "postgres", "pgsql", "pg":
			return postgresql, nil
		default:
			return "", errInvalidValue
		}
	}}
}

// functionMode binds the enabled features. The mode microservice of Nacos 3 is everything except
// its AI registry.
func functionMode(ptr *string) value {
	modes := oneOf(ptr, FunctionAll, FunctionNaming, FunctionConfig, "microservice").(field[string]) //nolint:forcetypeassert // oneOf always returns this type
	parse := modes.parse
	modes.parse = func(s string) (string, error) {
		if strings.EqualFold(s, "microservice") {
			return FunctionAll, nil
		}
		return parse(s)
	}
	return modes
}

func jdbcURL(ptr *string) value {
	return field[string]{ptr: ptr, format: identity, allowed: "a JDBC URL such as jdbc:mysql://host:port/database or jdbc:postgresql://host:port/database", allowEmpty: true, parse: func(s string) (string, error) {
		if s == "" || platformOf(s) == postgresql { // every part of a PostgreSQL URL is optional
			return s, nil
		}
		scheme, rest, ok := strings.Cut(s, "://")
		rest, _, _ = strings.Cut(rest, "?")
		host, database, slash := strings.Cut(rest, "/")
		known := strings.HasPrefix(scheme, "jdbc:mysql") || strings.HasPrefix(scheme, "jdbc:mariadb")
		if !ok || !known || !slash || host == "" || strings.HasPrefix(host, ":") || database == "" {
			return "", errInvalidValue
		}
		return s, nil
	}}
}

func webURL(ptr *string) value  { return urlOf(ptr, true, "http", "https") }
func ldapURL(ptr *string) value { return urlOf(ptr, false, "ldap", "ldaps") }

func urlOf(ptr *string, allowEmpty bool, schemes ...string) value {
	return field[string]{ptr: ptr, format: identity, allowed: "a URL that starts with " + strings.Join(schemes, ":// or ") + "://", allowEmpty: allowEmpty, parse: func(s string) (string, error) {
		if s == "" {
			return "", nil
		}
		u, err := url.Parse(s)
		if err != nil || u.Host == "" || !slices.Contains(schemes, u.Scheme) {
			return "", errInvalidValue
		}
		return s, nil
	}}
}

func aesKey(ptr *string) value {
	return field[string]{ptr: ptr, format: identity, allowed: "a Base64-encoded 32-byte key", allowEmpty: true, parse: func(s string) (string, error) {
		if b, err := base64.StdEncoding.DecodeString(s); s != "" && (err != nil || len(b) != 32) {
			return "", errInvalidValue
		}
		return s, nil
	}}
}

func logLevel(ptr *slog.Level) value {
	return field[slog.Level]{
		ptr: ptr, format: func(l slog.Level) string { return strings.ToLower(l.String()) }, allowed: "one of debug, info, warn, error",
		parse: func(s string) (slog.Level, error) {
			var l slog.Level
			if err := l.UnmarshalText([]byte(s)); err != nil {
				return 0, errInvalidValue
			}
			return l, nil
		},
	}
}

// secretWords binds the list of words that mark a config key as secret. It always includes the default words.
func secretWords(ptr *[]string) value {
	words := list(ptr).(field[[]string]) //nolint:forcetypeassert // list always returns this type
	split := words.parse
	words.allowed, words.allowEmpty = "a list of at most 48 additional words, each with 3 to 64 letters or digits, or 2 Chinese characters", false
	words.parse = func(s string) ([]string, error) {
		all, err := split(s)
		if err == nil {
			all = mask.WithDefaultKeys(all)
			_, err = mask.New(all)
		}
		if err != nil {
			return nil, errInvalidValue
		}
		return all, nil
	}
	return words
}

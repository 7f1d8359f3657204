// Package jdbc parses JDBC URLs for MySQL and PostgreSQL, so that the Nacos db.url setting means
// the same to Pharos as it does to Connector/J and pgJDBC.
package jdbc

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Source is a database's JDBC URL and credentials, as in the Nacos db.* settings.
type Source struct {
	URL      string // jdbc:mysql://host:port/database?parameters, or jdbc:postgresql://…
	User     string
	Password string
}

// maxURLBytes limits the length of a JDBC URL.
const maxURLBytes = 8192

// urlPattern splits a URL into scheme, hosts, database and parameters, as Connector/J does.
// Anything after "#" is a comment.
var urlPattern = regexp.MustCompile(`^([\w+:%]+)\s*(?://([^/?#]*))?\s*(?:/([^?#]*))?(?:\?([^#]*))?(?:\s*#.*)?$`)

// Targets parses the URL and returns the hosts that may be written to. Errors name the invalid
// parameter and never contain the password.
func (s Source) Targets() ([]*Target, error) {
	if rest, ok := strings.CutPrefix(strings.TrimSpace(s.URL), postgresScheme); ok && len(s.URL) <= maxURLBytes {
		return s.postgresTargets(rest)
	}
	parts := urlPattern.FindStringSubmatch(strings.TrimSpace(s.URL))
	if parts == nil || len(s.URL) > maxURLBytes || !strings.Contains(parts[1], ":") {
		return nil, errors.New("invalid database URL: expected jdbc:mysql://host:port/database?parameters")
	}
	replicated, err := parseScheme(parts[1])
	if err != nil {
		return nil, err
	}
	common := properties{}
	if err := common.parse(parts[4], "&"); err != nil {
		return nil, err
	}
	if common["dbname"] == "" {
		common["dbname"] = strings.TrimSpace(unescape(parts[3]))
	}
	if s.User != "" {
		common["user"] = s.User
	}
	if s.Password != "" {
		common["password"] = s.Password
	}
	hosts, err := parseHosts(parts[2])
	if err != nil {
		return nil, err
	}
	if replicated {
		hosts = primaryHosts(hosts)
	}
	out := make([]*Target, 0, len(hosts))
	for _, h := range hosts {
		p := maps.Clone(common)
		if p["user"] == "" { // default to the first host's credentials
			p["user"], p["password"] = hosts[0]["user"], hosts[0]["password"]
		}
		maps.Copy(p, h)
		t, err := p.target()
		if err != nil {
			return nil, err
		}
		out = append(out, t)
	}
	return out, nil
}

// parseScheme validates a MySQL URL scheme, and reports whether the hosts are a primary and its
// replicas.
func parseScheme(scheme string) (replicated bool, err error) {
	switch s := strings.ToLower(strings.TrimSuffix(scheme, ":")); s {
	case "jdbc:mysql", "jdbc:mariadb", "jdbc:mysql:loadbalance", "jdbc:mariadb:loadbalance", "jdbc:mariadb:sequential":
		return false, nil
	case "jdbc:mysql:replication", "jdbc:mariadb:replication":
		return true, nil
	default:
		if strings.Contains(s, "+srv") {
			return false, errSRV
		}
		return false, fmt.Errorf("unsupported scheme %q in the database URL: expected jdbc:postgresql://, jdbc:mysql:// or jdbc:mariadb://", truncate(scheme))
	}
}

var errSRV = errors.New("the database URL requires SRV lookups, which are not supported; list the hosts instead, as in host1:3306,host2:3306")

// properties holds the URL's settings for one host, including its address and credentials. The keys
// are lowercase.
type properties map[string]string

// parse adds the name=value pairs in text to p.
func (p properties) parse(text, separator string) error {
	for pair := range strings.SplitSeq(text, separator) {
		k, v, _ := strings.Cut(pair, "=")
		k, v = strings.ToLower(strings.Trim(unescape(k), " (")), unescape(strings.TrimSpace(v))
		if k == "" && v != "" {
			return errors.New("the database URL contains a parameter without a name")
		}
		if name, ok := propertyAliases[k]; ok {
			k = name
		}
		if k != "" {
			p[k] = v
		}
	}
	return nil
}

// parseHosts parses a URL's host list. Each entry has the form host:port, (host=h,port=p) or
// address=(host=h)(port=p), or [host1,host2] for hosts that share credentials.
func parseHosts(authority string) ([]properties, error) {
	var out []properties
	for _, part := range splitUnquoted(authority, ",", "[(", "])") {
		login := properties{}
		if at := strings.LastIndexByte(part, '@'); at >= 0 {
			user, password, ok := strings.Cut(part[:at], ":")
			login["user"] = unescape(strings.TrimSpace(user))
			if ok {
				login["password"] = unescape(strings.TrimSpace(password))
			}
			part = part[at+1:]
		}
		part = strings.TrimSpace(part)
		list := []string{part}
		if in, ok := strings.CutPrefix(part, "["); ok && strings.HasSuffix(in, "]") && net.ParseIP(strings.TrimSuffix(in, "]")) == nil {
			list = splitUnquoted(strings.TrimSuffix(in, "]"), ",", "[(", "])")
		}
		for _, text := range list {
			h, err := parseHost(strings.TrimSpace(text))
			if err != nil {
				return nil, err
			}
			maps.Copy(h, login)
			out = append(out, h)
		}
	}
	return out, nil
}

// addressPattern matches (host=h)(port=p).
var addressPattern = regexp.MustCompile(`^\s*(\(\s*[\w.%-]+\s*=[^()]*\)\s*)+$`)

// parseHost parses one host entry. The name and the port are optional.
func parseHost(text string) (properties, error) {
	h := properties{}
	if in, ok := strings.CutPrefix(text, "("); ok && strings.HasSuffix(in, ")") {
		return h, h.parse(strings.TrimSuffix(in, ")"), ",")
	}
	if len(text) > 8 && strings.EqualFold(text[:8], "address=") {
		if !addressPattern.MatchString(text[8:]) {
			return nil, errHost(text)
		}
		return h, h.parse(strings.Trim(strings.TrimSpace(text[8:]), "()"), ")")
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"), ""
	}
	if strings.ContainsAny(host, "()=[]@ ") {
		return nil, errHost(text)
	}
	h["host"], h["port"] = unescape(host), unescape(port)
	return h, nil
}

// primaryHosts returns the writable hosts of a replication URL: those of type source or master, or
// else the first host without a type, or else the first host.
func primaryHosts(hosts []properties) []properties {
	named := slices.DeleteFunc(slices.Clone(hosts), func(h properties) bool {
		return !strings.EqualFold(h["type"], "source") && !strings.EqualFold(h["type"], "master")
	})
	if len(named) > 0 {
		return named
	}
	for i, h := range hosts {
		if h["type"] == "" {
			return hosts[i : i+1]
		}
	}
	return hosts[:1]
}

// address returns the host and port to connect to, with the defaults of Connector/J.
func (p properties) address() (string, error) {
	host, port := p["host"], p["port"]
	if host == "" {
		host = "localhost"
	}
	if port == "" {
		port = "3306"
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", errHost(host + ":" + port)
	}
	return net.JoinHostPort(host, port), nil
}

// errHost returns the error for an invalid host entry. It omits the text after the first ":" or
// "=", which may be a misplaced password.
func errHost(text string) error {
	if i := strings.IndexAny(text, ":="); i >= 0 {
		text = text[:i+1] + "…"
	}
	return fmt.Errorf("invalid host %q in the database URL: expected host:port", truncate(text))
}

// splitUnquoted splits text at the separators that are outside quotes and brackets. Each character
// in open is closed by the character at the same index in closing.
func splitUnquoted(text, separators, open, closing string) []string {
	var out []string
	var within []byte // stack of expected closing characters
	from := 0
	for i := range len(text) {
		c := text[i]
		o := strings.IndexByte(open, c)
		switch {
		case len(within) > 0 && c == within[len(within)-1]:
			within = within[:len(within)-1]
		case len(within) > 0 && strings.IndexByte(`"'`, within[len(within)-1]) >= 0: // inside a quoted string
		case o >= 0:
			within = append(within, closing[o])
		case len(within) == 0 && strings.IndexByte(separators, c) >= 0:
			out = append(out, text[from:i])
			from = i + 1
		}
	}
	return append(out, text[from:])
}

func unescape(s string) string {
	if u, err := url.QueryUnescape(s); err == nil {
		return u
	}
	return s
}

// truncate shortens a value for use in an error message.
func truncate(s string) string {
	if len(s) > 64 {
		return s[:64] + "…"
	}
	return s
}

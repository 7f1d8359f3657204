package jdbc

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
)

// Target holds the connection settings for one database host.
type Target struct {
	*mysql.Config // for PostgreSQL, only Addr, DBName, Loc and ReadTimeout are set

	Postgres *pgx.ConnConfig // nil for MySQL

	Create bool   // create the database if it does not exist
	Zoned  bool   // DATETIME columns use the server's time zone instead of Loc
	Layout string // the pharosLayout parameter: "2" or "3" for the Nacos layout, or ""
	ssl    sslProperties
}

// propertyAliases maps legacy property names to their current names.
//
//nolint:gochecknoglobals // a table
var propertyAliases = map[string]string{
	"servertimezone": "connectiontimezone", "enabledtlsprotocols": "tlsversions", "enabledsslciphersuites": "tlsciphersuites",
	"password1": "password", "namedpipepath": "path",
}

// mysqlSetters handles the Connector/J 8.2 properties that have an effect in Pharos. Unknown
// properties are ignored. So are those that are Java-specific (batching, caching, metadata,
// logging) or request what Pharos does anyway, such as autoReconnect and characterEncoding.
//
//nolint:gochecknoglobals // a table
var mysqlSetters = map[string]func(t *Target, v string) error{
	"user":     func(t *Target, v string) error { t.User = v; return nil },
	"password": func(t *Target, v string) error { t.Passwd = v; return nil },
	"dbname":   func(t *Target, v string) error { t.DBName = v; return nil },
	"connecttimeout": func(t *Target, v string) (err error) {
		t.Timeout, err = parseMillis("connectTimeout", v)
		return err
	},
	"sockettimeout": func(t *Target, v string) (err error) {
		t.ReadTimeout, err = parseMillis("socketTimeout", v)
		t.WriteTimeout = t.ReadTimeout
		return err
	},
	"usecompression": func(t *Target, v string) error {
		on, err := parseBool("useCompression", v)
		return errors.Join(err, t.Apply(mysql.EnableCompression(on)))
	},
	"createdatabaseifnotexist": func(t *Target, v string) (err error) {
		t.Create, err = parseBool("createDatabaseIfNotExist", v)
		return err
	},
	"connectionattributes": func(t *Target, v string) error {
		if v != "none" {
			t.ConnectionAttributes = v
		}
		return nil
	},
	"pharoslayout":       setLayout,
	"connectiontimezone": setZone,
	"localsocketaddress": setLocalAddress,
	"maxallowedpacket":   validateMaxPacket,
	"sessionvariables":   setSessionVariables,

	"usessl":                  sslBoolSetter("useSSL", func(p *sslProperties) **bool { return &p.use }),
	"requiressl":              sslBoolSetter("requireSSL", func(p *sslProperties) **bool { return &p.require }),
	"verifyservercertificate": sslBoolSetter("verifyServerCertificate", func(p *sslProperties) **bool { return &p.verify }),
	"sslmode":                 func(t *Target, v string) error { t.ssl.mode = strings.ToUpper(v); return nil },
	"trustcertificatekeystoreurl": func(t *Target, v string) error {
		t.ssl.trustStore.property, t.ssl.trustStore.url = "trustCertificateKeyStoreUrl", v
		return nil
	},
	"trustcertificatekeystorepassword": func(t *Target, v string) error { t.ssl.trustStore.password = v; return nil },
	"clientcertificatekeystoreurl": func(t *Target, v string) error {
		t.ssl.clientStore.property, t.ssl.clientStore.url = "clientCertificateKeyStoreUrl", v
		return nil
	},
	"clientcertificatekeystorepassword": func(t *Target, v string) error { t.ssl.clientStore.password = v; return nil },
	"fallbacktosystemtruststore": func(t *Target, v string) error {
		on, err := parseBool("fallbackToSystemTrustStore", v)
		t.ssl.trustStoreOnly = !on
		return err
	},
	"tlsversions":     func(t *Target, v string) error { t.ssl.versions = v; return nil },
	"tlsciphersuites": func(t *Target, v string) error { t.ssl.cipherSuites = v; return nil },
}

// unsupportedProperties lists properties that cannot be ignored safely, with the reason for
// rejecting each. harmless is a space-separated list of values that are accepted.
type unsupportedProperties map[string]struct{ name, harmless, reason string }

// apply runs the setter of each property on t. It returns an error for an unsupported property.
func (p properties) apply(t *Target, setters map[string]func(*Target, string) error, unsupported unsupportedProperties) error {
	for k, v := range p {
		if r, ok := unsupported[k]; ok && v != "" && !containsWord(r.harmless, v) {
			return fmt.Errorf("%s in the database URL %s", r.name, r.reason)
		}
		if set, ok := setters[k]; ok {
			if err := set(t, v); err != nil {
				return err
			}
		}
	}
	return nil
}

// mysqlUnsupported lists the Connector/J properties that are rejected.
//
//nolint:gochecknoglobals // a table
var mysqlUnsupported = unsupportedProperties{
	"socketfactory": {
		"socketFactory", "com.mysql.cj.protocol.StandardSocketFactory com.mysql.jdbc.StandardSocketFactory",
		reasonJavaClass + "connect to the database host directly, or through your provider's proxy",
	},
	"propertiestransform": {"propertiesTransform", "", reasonJavaClass + "put the resulting properties in the URL instead"},
	"socksproxyhost":      {"socksProxyHost", "", "requires a SOCKS proxy, which is not supported; use port forwarding instead"},
	"protocol":            {"protocol", "tcp TCP", "names an unsupported protocol; connect over TCP instead"},
	"path":                {"path", "", "refers to a named pipe, which is not supported; connect over TCP instead"},
	"dnssrv":              {"dnsSrv", "false FALSE no", "requires SRV lookups, which are not supported; list the hosts instead, as in host1:3306,host2:3306"},
	"password2":           {"password2", "", "is for multifactor authentication, which is not supported; use an account with a single password"},
	"password3":           {"password3", "", "is for multifactor authentication, which is not supported; use an account with a single password"},
}

// target builds the connection settings for a MySQL host.
func (p properties) target() (*Target, error) {
	c := mysql.NewConfig()
	t := &Target{Config: c}
	c.Net, c.Loc = "tcp", time.Local //nolint:gosmopolitan // the Java driver also uses the local zone
	c.ParseTime, c.InterpolateParams, c.ClientFoundRows = true, true, true
	c.Timeout = 3 * time.Second
	c.MaxAllowedPacket = 0 // use the server's limit
	c.Params = map[string]string{
		// A server may ignore the character set in the handshake
		// (--skip-character-set-client-handshake).
		"character_set_client": "utf8mb4", "character_set_results": "utf8mb4", "collation_connection": "utf8mb4_general_ci",
		"sql_mode": withStrictMode("@@sql_mode"),
	}
	if err := p.apply(t, mysqlSetters, mysqlUnsupported); err != nil {
		return nil, err
	}
	if c.DBName == "" {
		return nil, errors.New("the database URL has no database name: expected jdbc:mysql://host:port/database")
	}
	if keep, err := parseBool("preserveInstants", p["preserveinstants"]); err == nil && !keep && p["preserveinstants"] != "" {
		c.Loc, t.Zoned = time.Local, false //nolint:gosmopolitan // the Java driver also uses the local zone
	}
	if enc := p["passwordcharacterencoding"]; enc != "" && !strings.EqualFold(strings.ReplaceAll(enc, "-", ""), "utf8") && strings.ContainsFunc(c.Passwd, isNonASCII) {
		return nil, fmt.Errorf("unsupported passwordCharacterEncoding %q in the database URL: a password with non-ASCII characters can only be sent as UTF-8", truncate(enc))
	}
	var err error
	if c.Addr, err = p.address(); err != nil {
		return nil, err
	}
	return t, t.ssl.apply(c)
}

func setLayout(t *Target, v string) error {
	t.Layout = v
	if v != "2" && v != "3" {
		return fmt.Errorf("invalid pharosLayout %q in the database URL: expected 2 or 3", truncate(v))
	}
	return nil
}

func isNonASCII(r rune) bool { return r > unicode.MaxASCII }

func containsWord(words, word string) bool {
	for w := range strings.FieldsSeq(words) {
		if w == word {
			return true
		}
	}
	return false
}

// withStrictMode adds STRICT_TRANS_TABLES to an SQL mode, as the Java driver does, so that
// oversized values are rejected instead of truncated.
func withStrictMode(mode string) string { return "CONCAT(" + mode + ",',STRICT_TRANS_TABLES')" }

// parseBool parses a boolean property. Unlike the Java driver, it accepts 1 and 0, which earlier
// Pharos versions allowed.
func parseBool(k, v string) (bool, error) {
	switch strings.ToLower(v) {
	case "true", "yes", "1":
		return true, nil
	case "false", "no", "0":
		return false, nil
	default:
		return false, fmt.Errorf("invalid %s %q in the database URL: expected true or false", k, truncate(v))
	}
}

func parseMillis(k, v string) (time.Duration, error) {
	n, err := strconv.ParseFloat(v, 64) // the Java driver also accepts "3000.0"
	if err != nil || math.IsNaN(n) || n < 0 || n > math.MaxInt32 {
		return 0, fmt.Errorf("invalid %s %q in the database URL: expected a number of milliseconds", k, truncate(v))
	}
	return time.Duration(n) * time.Millisecond, nil
}

// validateMaxPacket validates maxAllowedPacket. The value is unused, because the server's own limit
// applies.
func validateMaxPacket(_ *Target, v string) error {
	if n, err := strconv.Atoi(v); err != nil || n < 0 {
		return fmt.Errorf("invalid maxAllowedPacket %q in the database URL: expected a number of bytes", truncate(v))
	}
	return nil
}

// setLocalAddress sets the source IP address of connections.
func setLocalAddress(t *Target, v string) error {
	ip := net.ParseIP(v)
	if ip == nil {
		return fmt.Errorf("invalid localSocketAddress %q in the database URL: expected an IP address of this host", truncate(v))
	}
	t.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: ip}}).DialContext(ctx, network, addr)
	}
	return nil
}

// setSessionVariables parses sessionVariables, such as "a=1,b='x,y';@c=2".
func setSessionVariables(t *Target, v string) error {
	for _, one := range splitUnquoted(v, ",;", `"'(`, `"')`) {
		k, val, ok := strings.Cut(strings.TrimSpace(one), "=")
		k, val = strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(k), ":")), strings.TrimSpace(val)
		if k == "" && val == "" {
			continue
		}
		name := strings.TrimPrefix(strings.TrimPrefix(strings.TrimPrefix(strings.ToLower(k), "@@"), "session."), "session ")
		if !ok || val == "" || strings.Trim(name, "@abcdefghijklmnopqrstuvwxyz0123456789_.") != "" {
			return fmt.Errorf("invalid sessionVariables entry %q in the database URL: expected assignments such as a=1,b='x'", truncate(one))
		}
		if name == "sql_mode" {
			val = withStrictMode(val)
		}
		t.Params[name] = val
	}
	return nil
}

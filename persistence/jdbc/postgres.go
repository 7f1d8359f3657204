package jdbc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
)

const postgresScheme = "jdbc:postgresql:"

// postgresSetters handles the pgJDBC properties that have an effect in Pharos, other than
// credentials and TLS. Java-specific and unknown properties are ignored. That includes
// serverTimezone, which URLs often retain from MySQL.
//
//nolint:gochecknoglobals // a table
var postgresSetters = map[string]func(t *Target, v string) error{
	"currentschema":   runtimeParamSetter("search_path"),
	"applicationname": runtimeParamSetter("application_name"),
	"options":         runtimeParamSetter("options"),
	"requireauth":     func(t *Target, v string) error { t.Postgres.RequireAuth = v; return nil },
	"connecttimeout": func(t *Target, v string) (err error) {
		t.Postgres.ConnectTimeout, err = parseSeconds("connectTimeout", v)
		return err
	},
	"sockettimeout": setSocketTimeout,
	"preparethreshold": func(t *Target, v string) error {
		n, err := strconv.Atoi(v)
		if err != nil {
			return fmt.Errorf("invalid prepareThreshold %q in the database URL: expected an integer", truncate(v))
		}
		return disablePreparedStatements(t, n == 0)
	},
	"preparedstatementcachequeries": func(t *Target, v string) error { return disablePreparedStatements(t, v == "0") },
	"preferquerymode":               func(t *Target, v string) error { return disablePreparedStatements(t, v == "simple") },
	"channelbinding": func(t *Target, v string) error {
		t.Postgres.ChannelBinding = v
		if !containsWord("disable prefer require", v) {
			return fmt.Errorf("invalid channelBinding %q in the database URL: expected disable, prefer or require", truncate(v))
		}
		return nil
	},
	"pharoslayout": setLayout,
	"pharostimezone": func(t *Target, v string) error {
		t.Loc = Zone(v)
		if t.Loc == nil {
			return fmt.Errorf("invalid pharosTimeZone %q in the database URL: expected a time zone such as Asia/Shanghai or GMT+8", truncate(v))
		}
		return nil
	},
}

const (
	reasonJavaClass      = "names a Java class, which Pharos cannot load; "
	nonValidatingFactory = "org.postgresql.ssl.NonValidatingFactory"
	defaultJavaFactory   = "org.postgresql.ssl.DefaultJavaSSLFactory"
)

//nolint:gochecknoglobals // a table
var postgresUnsupported = unsupportedProperties{
	"socketfactory":                 {"socketFactory", "", reasonJavaClass + "connect to the database host directly, or through your provider's proxy"},
	"authenticationpluginclassname": {"authenticationPluginClassName", "", reasonJavaClass + "use an account with a password"},
	"sslfactory":                    {"sslfactory", "org.postgresql.ssl.LibPQFactory " + nonValidatingFactory + " " + defaultJavaFactory, reasonJavaClass + "use sslmode and sslrootcert"},
	"sslhostnameverifier":           {"sslhostnameverifier", "org.postgresql.ssl.PGjdbcHostnameVerifier", reasonJavaClass + "use sslmode=verify-full or verify-ca"},
	"sslpasswordcallback":           {"sslpasswordcallback", "", reasonJavaClass + "use sslpassword"},
	"gssencmode":                    {"gssEncMode", "disable allow prefer", "requires Kerberos, which is not supported; use sslmode and a password"},
	"service":                       {"service", "", "refers to pg_service.conf, which is not supported; put the host, database and parameters in the URL"},
	"replication":                   {"replication", "false", "requests a replication connection, which is not supported; remove the parameter"},
	"targetservertype": {
		"targetServerType", "any primary master preferPrimary preferSecondary preferSlave",
		"selects a read-only server; remove the parameter so that Pharos connects to the primary",
	},
}

// postgresTargets parses the URL after its scheme: //host1:port,host2:port/database?parameters, or
// just database?parameters. Errors never quote the part before "?", which might contain a misplaced
// password.
func (s Source) postgresTargets(rest string) ([]*Target, error) {
	place, query, _ := strings.Cut(rest, "?")
	hosts, database := "", place
	if remote, ok := strings.CutPrefix(place, "//"); ok {
		var slash bool
		hosts, database, slash = strings.Cut(remote, "/")
		if !slash && hosts != "" {
			return nil, errInvalidPostgresURL
		}
	}
	if strings.Contains(place, "@") || strings.Contains(database, "/") {
		return nil, errInvalidPostgresURL
	}
	p := properties{"user": s.User, "password": s.Password, "dbname": unescape(database)} // credentials in the URL override these, as in pgJDBC
	if err := p.parse(query, "&"); err != nil {
		return nil, err
	}
	if p["user"] == "" {
		return nil, errors.New("no database user is configured; set db.user")
	}
	addresses, err := p.postgresAddresses(hosts)
	if err != nil {
		return nil, err
	}
	var out []*Target
	for _, address := range addresses {
		t, err := p.postgresTarget(address)
		if err != nil {
			return nil, err
		}
		out = append(out, t)
	}
	return out, nil
}

// postgresAddresses returns host:port of each host in list, the host part of a URL. As in pgJDBC,
// the URL parameters host and port are comma-separated lists that override the hosts and ports in
// list.
func (p properties) postgresAddresses(list string) ([]string, error) {
	var hosts, ports []string
	for address := range strings.SplitSeq(list, ",") {
		host, port, err := net.SplitHostPort(strings.TrimSpace(address))
		if err != nil {
			host, port = strings.TrimSpace(address), "5432"
		}
		hosts, ports = append(hosts, host), append(ports, port)
	}
	if v := cmp.Or(p["host"], p["pghost"]); v != "" {
		hosts = strings.Split(v, ",")
	}
	if v := cmp.Or(p["port"], p["pgport"]); v != "" {
		ports = strings.Split(v, ",")
	}
	if len(ports) != 1 && len(ports) != len(hosts) {
		return nil, fmt.Errorf("the database URL has %d hosts but %d ports; specify either a single port or one port per host", len(hosts), len(ports))
	}
	for i, host := range hosts {
		hosts[i] = net.JoinHostPort(strings.TrimSuffix(strings.TrimPrefix(host, "["), "]"), ports[i%len(ports)])
	}
	return hosts, nil
}

var errInvalidPostgresURL = errors.New("invalid database URL: expected jdbc:postgresql://host:port/database?parameters, with the credentials in db.user and db.password")

// baseConnString overrides the PG* environment variables and libpq's default files, which have no
// effect in Java either.
const baseConnString = "host=localhost port=5432 user=- password=- connect_timeout=0 target_session_attrs=any channel_binding=prefer require_auth='' " +
	"sslmode=disable sslnegotiation=postgres sslcertmode=allow sslrootcert='' sslcert='' sslkey=''"

// postgresTarget builds the settings of the connections to one host.
func (p properties) postgresTarget(address string) (*Target, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, errInvalidPostgresURL
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 || strings.ContainsAny(host, "()=[] ") {
		return nil, errInvalidPostgresURL
	}
	c, err := pgx.ParseConfig(baseConnString)
	if err != nil {
		return nil, fmt.Errorf("a PG* environment variable interferes with the database settings; unset it: %w", err)
	}
	c.Host, c.Port, c.Database = cmp.Or(host, "localhost"), uint16(number), cmp.Or(p["dbname"], p["user"])
	c.User, c.Password, c.ConnectTimeout = p["user"], p["password"], 3*time.Second
	c.RuntimeParams = map[string]string{"application_name": "pharos", "client_encoding": "UTF8"}
	c.StatementCacheCapacity, c.DescriptionCacheCapacity = 128, 128 // IN lists create many distinct statements, and the server retains each
	t := &Target{Postgres: c, Config: &mysql.Config{
		Addr: net.JoinHostPort(c.Host, port), DBName: c.Database, Loc: time.Local, //nolint:gosmopolitan // pgJDBC also uses the local zone
	}}
	if err := p.apply(t, postgresSetters, postgresUnsupported); err != nil {
		return nil, err
	}
	return t, p.postgresTLS(&c.Config)
}

// runtimeParamSetter returns a setter for a server parameter that is sent with each connection.
func runtimeParamSetter(name string) func(*Target, string) error {
	return func(t *Target, v string) error {
		if v != "" {
			t.Postgres.RuntimeParams[name] = v
		}
		return nil
	}
}

// disablePreparedStatements turns off named server-side prepared statements if disable is true.
// Some connection poolers require that.
func disablePreparedStatements(t *Target, disable bool) error {
	if disable {
		t.Postgres.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
	}
	return nil
}

func parseSeconds(k, v string) (time.Duration, error) {
	n, err := strconv.ParseUint(v, 10, 31)
	if err != nil {
		return 0, fmt.Errorf("invalid %s %q in the database URL: expected a number of seconds", k, truncate(v))
	}
	return time.Duration(n) * time.Second, nil
}

func setSocketTimeout(t *Target, v string) error {
	limit, err := parseSeconds("socketTimeout", v)
	t.ReadTimeout = limit
	if limit > 0 {
		t.Postgres.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
			c, err := new(net.Dialer).DialContext(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return readTimeoutConn{c, limit}, nil
		}
	}
	return err
}

// readTimeoutConn is a connection that is closed if a read takes too long. It cannot use deadlines,
// because the driver sets its own.
type readTimeoutConn struct {
	net.Conn

	timeout time.Duration
}

// Read implements net.Conn.
func (c readTimeoutConn) Read(b []byte) (int, error) {
	defer time.AfterFunc(c.timeout, func() { _ = c.Close() }).Stop()
	return c.Conn.Read(b)
}

package settings

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxDataSources limits db.num. Nacos picks a primary among the databases, and two or three are
// typical.
const maxDataSources = 16

// Storage selects where durable data is stored: in the embedded database in the data directory, or
// in an external MySQL or PostgreSQL database.
type Storage struct {
	Platform string       // spring.sql.init.platform, formerly spring.datasource.platform: "mysql", "postgresql", or "" for embedded
	Number   int          // db.num: the length of Sources
	Sources  []DataSource // empty with embedded storage
	Pool     Pool
	LogSQL   bool // nacos.plugin.datasource.log.enabled; only reported by the server/state endpoint
	DerbyOps bool // nacos.config.derby.ops.enabled; has no effect, as raw SQL is never run
	Embedded bool // embeddedStorage: without a platform, ignore the database that the settings name

	Layout string // pharos.db.layout: "2" or "3"; detected if empty
	Zone   string // the time zone that Nacos would use here; empty means the process's zone

	Hold time.Duration // pharos.db.hold-time: how long vanished configs are still served
}

// DataSource is one external database.
type DataSource struct {
	URL      string // db.url.N: jdbc:mysql://host:port/database?parameters, or jdbc:postgresql://…
	User     string // db.user.N, else db.user, else db.user.0
	Password string // db.password.N (secret); a source without its own user has the first source's password
}

// Pool limits the connections to each external database.
type Pool struct {
	Max               int           // db.pool.config.maximumPoolSize
	MinIdle           int           // db.pool.config.minimumIdle
	ConnectionTimeout time.Duration // db.pool.config.connectionTimeout: for obtaining a connection
	ValidationTimeout time.Duration // db.pool.config.validationTimeout: for testing a connection
	IdleTimeout       time.Duration // db.pool.config.idleTimeout: before an idle connection is closed
	MaxLifetime       time.Duration // db.pool.config.maxLifetime: maximum age of a connection
}

func defaultStorage() Storage {
	return Storage{
		Hold: 30 * time.Minute,
		Pool: Pool{
			Max: 20, MinIdle: 2, ConnectionTimeout: 3 * time.Second, ValidationTimeout: 10 * time.Second,
			IdleTimeout: 10 * time.Minute, MaxLifetime: 30 * time.Minute,
		},
	}
}

// External reports whether configs, namespaces and users are in an external database.
func (s Storage) External() bool { return s.Platform != "" }

// keys returns the storage settings. It grows s.Sources to maxDataSources so that every possible
// db.url.N key has a field; finalize truncates Sources once db.num is known.
func (s *Storage) keys() []settingDef {
	s.Sources = append(slices.Grow(s.Sources, maxDataSources), make([]DataSource, maxDataSources-len(s.Sources))...)
	keys := []settingDef{
		{
			name: platformKey, aliases: []string{"spring.datasource.platform"}, env: []string{"SPRING_DATASOURCE_PLATFORM"},
			doc: "Type of the external database that the `db.*` settings describe. If empty, a cluster that has `db.url.0` uses that database, and any other server uses embedded storage.", value: platform(&s.Platform),
		},
		{name: "db.num", env: []string{"MYSQL_DATABASE_NUM"}, doc: "Number of external database URLs, starting with `db.url.0`. If a platform is set, 0 means 1.", value: number(&s.Number, 0, maxDataSources)},
	}
	for i := range maxDataSources {
		keys = append(keys, s.sourceKeys(i)...)
	}
	const pool, day = "db.pool.config.", 24 * time.Hour
	return append(
		keys,
		settingDef{name: "pharos.db.layout", doc: "How the external database stores the public namespace: `2` as in Nacos 1 and 2, or `3` as in Nacos 3. If unset, Pharos detects the layout.", value: oneOf(&s.Layout, "", "2", "3")},
		settingDef{name: "pharos.db.hold-time", doc: "How long Pharos keeps serving configs when 10 or more vanish from the external database without history, as during a restore. In seconds or as a duration such as `1h`. 0 follows the database immediately.", value: seconds(&s.Hold, 0, 7*day)},
		settingDef{name: pool + "maximumPoolSize", doc: "Maximum number of connections to each external database.", value: number(&s.Pool.Max, 1, 10_000)},
		settingDef{name: pool + "minimumIdle", doc: "If greater than 0, all idle database connections stay open until they time out. If 0, at most 2 stay open.", value: number(&s.Pool.MinIdle, 0, 10_000)},
		settingDef{name: pool + "connectionTimeout", env: []string{"DB_POOL_CONNECTION_TIMEOUT"}, doc: "Timeout for obtaining a database connection, in milliseconds.", value: millis(&s.Pool.ConnectionTimeout, time.Millisecond, time.Hour)},
		settingDef{name: pool + "validationTimeout", doc: "Timeout for a database health check, in milliseconds. Values above 3000 are treated as 3000.", value: millis(&s.Pool.ValidationTimeout, time.Millisecond, time.Hour)},
		settingDef{name: pool + "idleTimeout", doc: "Time after which an idle database connection is closed, in milliseconds.", value: millis(&s.Pool.IdleTimeout, 0, day)},
		settingDef{name: pool + "maxLifetime", doc: "Maximum lifetime of a database connection, in milliseconds.", value: millis(&s.Pool.MaxLifetime, 0, day)},
		settingDef{name: "nacos.plugin.datasource.log.enabled", inert: true, doc: "In Nacos, it enables logging for the data source plugin.", value: boolean(&s.LogSQL)},
		settingDef{name: "nacos.config.derby.ops.enabled", inert: true, doc: "Pharos never runs SQL submitted through the API.", value: boolean(&s.DerbyOps)},
		settingDef{name: "embeddedStorage", env: []string{"EMBEDDED_STORAGE"}, doc: "Use embedded storage if `spring.sql.init.platform` is unset, even if the settings name a database.", value: embeddedValue(&s.Embedded)},
	)
}

func (s *Storage) sourceKeys(i int) []settingDef {
	n, src := strconv.Itoa(i), &s.Sources[i]
	user, password := []string{"db.user[" + n + "]"}, []string{"db.password[" + n + "]"}
	if i == 0 {
		user, password = append(user, "db.user"), append(password, "db.password")
	}
	return []settingDef{
		{name: "db.url." + n, aliases: []string{"db.url[" + n + "]"}, hideIfUnset: i > 0, externalDBOnly: true, masked: true, doc: "JDBC URL of external database " + n + ", such as `jdbc:mysql://host:3306/nacos` or `jdbc:postgresql://host:5432/nacos`.", value: jdbcURL(&src.URL)},
		{name: "db.user." + n, aliases: user, hideIfUnset: i > 0, externalDBOnly: true, doc: "Username for external database " + n + ". Any database without its own username uses `db.user.0` and `db.password.0`.", value: text(&src.User)},
		{name: "db.password." + n, aliases: password, hideIfUnset: i > 0, externalDBOnly: true, secret: true, doc: "Password for external database " + n + ".", value: text(&src.Password)},
	}
}

const postgresql = "postgresql"

// platformOf returns "postgresql" for a PostgreSQL JDBC URL, and "mysql" for any other string.
func platformOf(url string) string {
	if strings.HasPrefix(url, "jdbc:"+postgresql+":") {
		return postgresql
	}
	return "mysql"
}

// validate rejects a database URL that is missing or belongs to another platform. source is where
// the platform was set.
func (s *Storage) validate(source string) error {
	for i, src := range s.Sources {
		switch {
		case src.URL == "" && i == 0:
			return fmt.Errorf("db.url.0 is required because the database platform is %s (%s); set it to jdbc:%[1]s://host:port/database, "+
				"or for MySQL set both MYSQL_SERVICE_HOST and MYSQL_SERVICE_DB_NAME; if the Nacos image built the URL from its own variables, copy conf/application.properties out of that image and mount it", s.Platform, source)
		case src.URL == "":
			return fmt.Errorf("db.url.%d is required because the database platform is %s (%s) and db.num is %d; set it to jdbc:%[2]s://host:port/database",
				i, s.Platform, source, s.Number)
		case platformOf(src.URL) != s.Platform:
			return fmt.Errorf("db.url.%d is a %s URL, but the database platform is %s (%s); change the platform, or set db.url.%[1]d (DB_URL_%[1]d) to jdbc:%[3]s://host:port/database",
				i, platformOf(src.URL), s.Platform, source)
		}
	}
	return nil
}

// finalize truncates Sources to db.num, or clears it for embedded storage. A source without a user
// inherits the first source's credentials.
func (s *Storage) finalize() {
	if !s.External() {
		s.Sources = nil
		return
	}
	s.Number = max(s.Number, 1)
	first := s.Sources[0]
	s.Sources = slices.Clip(s.Sources[:s.Number])
	for i := range s.Sources {
		if s.Sources[i].User == "" {
			s.Sources[i].User, s.Sources[i].Password = first.User, first.Password
		}
	}
}

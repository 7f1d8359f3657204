package preflight

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/schedule"
	"github.com/pharos-registry/pharos/test/support/server"
)

// trait changes a setup. Whether the server then starts depends on the other traits, and is not
// declared here: the server itself is the reference.
type trait struct {
	name  string
	apply func(*setup)
}

func setting(pairs ...string) trait {
	return trait{strings.Join(pairs, " "), func(s *setup) { s.set(pairs...) }}
}

// fileSetting points a setting to a path under the setup's root, which may not exist.
func fileSetting(key, name string, more ...string) trait {
	return trait{key + " " + name, func(s *setup) { s.write("junk", "junk"); s.set(key, s.root+"/"+name); s.set(more...) }}
}

func dataFile(name, content string) trait {
	return trait{name + " " + content, func(s *setup) { s.write("data/"+name, content) }}
}

func statement(statements ...string) trait {
	return trait{statements[0], func(s *setup) { s.exec(statements...) }}
}

func replaceInURL(name, old string, replacement func(*setup) string) trait {
	return trait{name, func(s *setup) { s.set("db.url.0", strings.Replace(s.settings["db.url.0"], old, replacement(s), 1)) }}
}

const (
	tokenSecret   = "nacos.core.auth.plugin.nacos.token.secret.key"
	adminPassword = "pharos.auth.admin.password"
	encryptionKey = "pharos.config.encryption.key"
)

func settingTraits() []trait {
	return []trait{
		setting(tokenSecret, "fill_this_in"),
		setting(tokenSecret, "q3Jm1v8Zr0yXk5Tn7Lw2Hc9Ub4Ed6Gs+Af0Pi3Oy8Nk="),
		setting("nacos.core.auth.server.identity.key", "example", "nacos.core.auth.server.identity.value", "example"),
		setting("nacos.core.auth.enabled", "true", adminPassword, password),
		setting("nacos.core.auth.enabled", "false"),
		setting(adminPassword, strings.Repeat("long", 30)),
		setting("nacos.core.auth.system.type", "ldap", "nacos.core.auth.ldap.url", "ldap://127.0.0.1:1"),
		fileSetting("pharos.auth.ldap.ca", "junk", "nacos.core.auth.system.type", "ldap"),
		fileSetting("pharos.alarm.ca-file", "junk"),
		fileSetting("pharos.tls.client-ca", "junk", "pharos.tls.enabled", "true"),
		fileSetting("pharos.console.dir", "missing"),
		fileSetting("pharos.audit.file", "junk/audit.log"),
		fileSetting("pharos.audit.file", "new/audit.log"),
		fileSetting("pharos.log.file", "missing/pharos.log"),
		fileSetting("pharos.log.access.file", "missing/access.log", "pharos.log.access", "true"),
		setting("pharos.log.access", "true"),
		setting("pharos.tls.enabled", "true"),
		setting("pharos.console.mask.keys", "("),
		setting("pharos.naming.check.command", "no-such-program"),
		setting("pharos.backup.target", "s3://a b"),
		setting("nacos.inetutils.ignored-interfaces", "("),
		setting(encryptionKey, "Zr0yXk5Tn7Lw2Hc9Ub4Ed6Gs+Af0Pi3Oy8Nkq3Jm1v8="),
		setting(encryptionKey, ""),
		setting("pharos.cluster.secret", "short"),
		dataFile("pharos.db", "overwritten"),
		dataFile("secrets/token.key", "c2hvcnQ="),
		dataFile("node.id", "two words"),
		dataFile("members.json", "{"),
		dataFile("derby-data/service.properties", ""),
		{"gRPC port in use", func(s *setup) { s.occupy(s.port + 1000) }},
		{"peer port in use", func(s *setup) { s.occupy(s.port - 1000) }},
		{"DNS on the HTTP port", func(s *setup) {
			s.set("nacos.naming.dns.enabled", "true", "nacos.naming.dns.bind-address", "127.0.0.1", "nacos.naming.dns.port", strconv.Itoa(s.port))
		}},
		{"cluster of one", func(s *setup) { s.set("nacos.member.list", loopback(s.port)) }},
		{"standalone", func(s *setup) { delete(s.settings, "nacos.member.list") }},
	}
}

func databaseTraits(kind database.Kind) []trait {
	readOnlyUser := "REVOKE INSERT, UPDATE, DELETE ON " + dbName + ".* FROM reader@'127.0.0.1'"
	if kind == database.PostgreSQL {
		readOnlyUser = "REVOKE INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public FROM reader"
	}
	logInAs := func(s *setup, user string) { s.db.Grant(dbName, user); s.set("db.user.0", user, "db.password.0", user) }
	return []trait{
		setting("db.password.0", "wrong"),
		setting("pharos.db.layout", "3"),
		{"data directory and key lost", func(s *setup) { s.root = s.t.TempDir(); delete(s.settings, encryptionKey) }},
		{"database down", func(s *setup) {
			scheme, rest, _ := strings.Cut(s.settings["db.url.0"], "//")
			s.set("db.url.0", scheme+"//"+loopback(server.FreePort(s.t))+rest[strings.Index(rest, "/"):])
		}},
		replaceInURL("unknown database", "/"+dbName+"?", func(*setup) string { return "/unknown?" }),
		replaceInURL("database to create", "/"+dbName+"?", func(s *setup) string {
			if kind == database.MariaDB {
				s.exec("DROP DATABASE IF EXISTS created")
			}
			return "/created?createDatabaseIfNotExist=true&"
		}),
		{"user without CREATE", func(s *setup) { logInAs(s, "writer") }},
		{"read-only user", func(s *setup) { logInAs(s, "reader"); s.exec(readOnlyUser) }},
		statement("DROP TABLE IF EXISTS permissions"),
		statement("DROP TABLE IF EXISTS users, roles"),
		statement("DROP TABLE IF EXISTS his_config_info"),
		statement("DROP TABLE IF EXISTS roles", "CREATE TABLE roles (username varchar(50), role varchar(50))"),
		statement("DROP TABLE IF EXISTS tenant_info", "CREATE TABLE tenant_info (id int)"),
	}
}

// generate builds a setup from a seed, and returns the names of its traits.
func generate(s *setup, db database.Server, r *rand.Rand) (names []string) {
	kind := database.Of(db)
	dumps := []string{"", "mysql/nacos-2.0.3.sql", "mysql/nacos-2.5.1.sql", "mysql/nacos-3.0.3.sql"}
	if kind == database.PostgreSQL {
		dumps = []string{"", "postgresql/nacos-3.2.sql", "postgresql/plugin-2.2.sql"}
	}
	if r.IntN(3) > 0 {
		dump := dumps[r.IntN(len(dumps))]
		s.useDatabase(db, dump)
		names = append(names, "database "+dump)
	}
	if r.IntN(4) == 0 {
		s.set("nacos.member.list", loopback(s.port), "pharos.cluster.secret", "Tn7Lw2Hc9Ub4Ed6Gs+Af0Pi3Oy8Nkq3J")
		names = append(names, "cluster")
	}
	if r.IntN(3) == 0 {
		s.set(encryptionKey, "Ub4Ed6Gs+Af0Pi3Oy8Nkq3Jm1v8Zr0yXk5Tn7Lw2Hc8=")
		earlier := s.launch()
		if r.IntN(2) == 0 {
			earlier.Kill() // leaves write-ahead logs
			names = append(names, "crashed before")
		} else {
			earlier.Stop()
			names = append(names, "ran before")
		}
	}
	apply := func(all []trait, n int) {
		for _, i := range r.Perm(len(all))[:n] {
			all[i].apply(s)
			names = append(names, all[i].name)
		}
	}
	if r.IntN(2) == 0 {
		s.set(adminPassword, password)
		names = append(names, "administrator password")
	}
	if s.db == nil || r.IntN(3) == 0 { // a broken setting would hide what the database does
		apply(settingTraits(), 1+r.IntN(2))
	}
	if s.db != nil {
		apply(databaseTraits(kind), r.IntN(3))
	}
	return names
}

// TestSchedules checks that preflight predicts a start exactly when the server starts.
func TestSchedules(t *testing.T) {
	t.Parallel()
	database.EachLong(t, func(t *testing.T, db database.Server) {
		t.Helper()
		schedule.Each(t, need.Size(16, 300), func(t *testing.T, seed uint64) {
			t.Helper()
			s := newSetup(t)
			traits := generate(s, db, rand.New(rand.NewPCG(seed, 0)))
			code, output := s.preflight()
			srv := s.launch()
			predicted, started := strings.Contains(output, wouldStart), srv.Running()
			t.Logf("started: %t, with %q", started, traits)
			// A database host that is down is an error even if the server can start without it.
			if predicted != started || (!started && code == 0) || (started && code != 0 && !strings.Contains(output, "database_down") && !strings.Contains(output, "former_nacos")) {
				t.Errorf("preflight exited with status %d:\n%s\nserver:\n%s", code, output, srv.Log())
			}
			srv.Kill()
		})
	})
}

package operate

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/server"
)

// loadEditedAccounts creates account tables without keys, as years of edits by SQL may leave them.
// On MariaDB, they ignore case and trailing spaces.
func loadEditedAccounts(t *testing.T, db database.Server, name string) {
	t.Helper()
	hash, err := bcrypt.GenerateFromPassword([]byte(lostPassword), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	options := ""
	if database.Of(db) == database.MariaDB {
		options = " DEFAULT CHARSET=utf8 COLLATE=utf8_general_ci"
	}
	for _, statement := range []string{
		"DROP TABLE users", "DROP TABLE roles",
		"CREATE TABLE users (username varchar(50), password varchar(500), enabled boolean)" + options,
		"CREATE TABLE roles (username varchar(50), role varchar(50))" + options,
		"INSERT INTO users VALUES ('nacos', '" + string(hash) + "', NULL), ('app', '" + string(hash) + "', true), ('root', NULL, true)",
		"INSERT INTO roles VALUES ('gone', 'ROLE_ADMIN'), ('nacos', 'role_admin'), ('App', 'reader'), ('App', 'reader'), (NULL, 'reader')",
		"INSERT INTO permissions VALUES ('reader', ':*:*', 'r')",
	} {
		if _, err := db.DB(name).ExecContext(t.Context(), statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
}

func TestInheritedAccounts(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "changes the data of a stopped server")
	database.Each(t, func(t *testing.T, db database.Server) {
		t.Helper()
		ctx, name := t.Context(), db.Create("inherited")
		settings := withAdmin(db.Settings(name))
		settings["pharos.auth.admin.password"] = "not the stored password"
		s := server.Start(t, server.Options{Settings: settings})
		s.Stop()
		loadEditedAccounts(t, db, name)
		s.Restart()
		token := loginToken(t, s, lostPassword)
		s.Stop()
		if log := s.Log(); !strings.Contains(log, "exists with another password") || !strings.Contains(log, "no administrator can log in") {
			t.Errorf("want warnings about the password setting and the missing administrator in:\n%s", log)
		}

		out, err := resetPassword(t, s, settings, chosenPassword+"\n", "--password-stdin")
		if err != nil || !strings.Contains(out, "makes nacos an administrator") || !strings.Contains(out, "replaces the previous password") {
			t.Fatalf("reset: %v: %s", err, out)
		}
		s.Restart()
		admin := adminClient(t, s, client.Options{Password: chosenPassword})
		for _, call := range []string{"user?username=Nacos", "user?username=nacos+", "role?role=ROLE_ADMIN&username=NACOS", "role?role=Role_Admin"} {
			path, query, _ := strings.Cut(call, "?")
			params, _ := url.ParseQuery(query)
			if _, err := client.Do[any](ctx, admin, http.MethodDelete, "/v3/auth/"+path, params); err != nil {
				t.Errorf("DELETE %s: %v", call, err)
			}
		}
		checkReset(t, s, chosenPassword, token)
		if _, err := client.Do[any](ctx, admin, http.MethodDelete, "/v3/auth/role", url.Values{"role": {"ROLE_ADMIN"}, "username": {"nacos"}}); err == nil {
			t.Error("removed the only administrator who can log in")
		}

		app, err := client.New(client.Options{Server: s.URL(""), User: "app", Password: lostPassword})
		if err != nil {
			t.Fatal(err)
		}
		want := client.ErrDenied
		if database.Of(db) == database.MariaDB { // the role of "App" applies
			want = client.ErrNotFound
		}
		if _, err := app.Config(ctx, client.ConfigKey{Group: "G", DataID: "d"}); !errors.Is(err, want) {
			t.Errorf("read as app: got %v, want %v", err, want)
		}
		if _, err := admin.Operations().Backups().Create(ctx); err != nil {
			t.Errorf("backup: %v", err)
		}
	})
}

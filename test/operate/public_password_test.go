package operate

import (
	"errors"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const publicReason = "has the public default password"

func hashOf(t *testing.T, password string) string {
	t.Helper()
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	must(t, err)
	return string(hash)
}

func execSQL(t *testing.T, db database.Server, name string, statements ...string) {
	t.Helper()
	for _, statement := range statements {
		_, err := db.DB(name).ExecContext(t.Context(), statement)
		must(t, err)
	}
}

// startWithPublicAdmin starts a server whose embedded database has the administrator of the Nacos schema.
func startWithPublicAdmin(t *testing.T, o server.Options) *server.Server {
	t.Helper()
	server.OneNode(t, "prepares the data directory")
	o.Dir = t.TempDir()
	db, err := persistence.Open(filepath.Join(o.Dir, "pharos.db"))
	must(t, err)
	_, err = db.Apply(t.Context(), persistence.CreateUser{Name: "nacos", Password: hashOf(t, "nacos"), First: "ROLE_ADMIN"})
	must(t, errors.Join(err, db.Close()))
	return server.Start(t, o)
}

// readAs logs in and reads a missing config as an SDK does. It returns nil if the read is allowed.
func readAs(t *testing.T, s *server.Server, o client.Options) error {
	t.Helper()
	o.Server, o.LoginV1 = s.URL(""), true
	c, err := client.New(o)
	must(t, err)
	_, err = client.Do[any](t.Context(), c, http.MethodGet, "/v2/cs/config", url.Values{"group": {"G"}, "dataId": {"missing"}})
	if errors.Is(err, client.ErrNotFound) {
		return nil
	}
	return err
}

// runWith runs a command that reads the server's settings.
func runWith(t *testing.T, command string, settings map[string]string) (code int, output string) {
	t.Helper()
	args := append(strings.Fields(command), "--data", t.TempDir(), "--bind", "127.0.0.1", "--port", strconv.Itoa(server.FreePort(t)), "--set", "nacos.console.port=0")
	for key, value := range settings {
		args = append(args, "--set", key+"="+value)
	}
	return server.Run(t, nil, args...)
}

func newLoginShell(t *testing.T, s *server.Server) *shell {
	t.Helper()
	return &shell{t, []string{"PHAROS_SERVER=" + s.URL(""), "XDG_CONFIG_HOME=" + t.TempDir()}}
}

func requireText(t *testing.T, what, got string, want ...string) {
	t.Helper()
	for _, text := range want {
		if !strings.Contains(got, text) {
			t.Errorf("%s: want %q in:\n%s", what, text, got)
		}
	}
}

func requireDenial(t *testing.T, what string, err error, reason string) {
	t.Helper()
	if !errors.Is(err, client.ErrDenied) || !strings.Contains(err.Error(), reason) {
		t.Errorf("%s: got %v, want a denial that says %q", what, err, reason)
	}
}

// The test follows the steps that the failed startup names.
func TestClosingADatabaseWithThePublicPassword(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	database.Each(t, func(t *testing.T, db database.Server) {
		t.Helper()
		name := db.Create("public_password")
		observe, enforce := db.Settings(name), withAdmin(db.Settings(name))
		s := server.Start(t, server.Options{Settings: observe})
		s.Stop()
		execSQL(t, db, name, "INSERT INTO users VALUES ('nacos', '"+hashOf(t, "nacos")+"', true)", "INSERT INTO roles VALUES ('nacos', 'ROLE_ADMIN')")
		for _, command := range []string{"preflight", ""} {
			code, out := runWith(t, command, enforce)
			requireText(t, "pharos "+command, out, publicReason, "pharos.auth.mode=observe", "--create-admin")
			if code == 0 {
				t.Errorf("pharos %s succeeded", command)
			}
		}

		s.Restart()
		pair, sh := client.Options{User: "nacos", Password: "nacos"}, newLoginShell(t, s)
		must(t, readAs(t, s, pair))
		out, _ := sh.try("nacos\n", "login", "--user", "nacos")
		requireText(t, "pharos login", out, publicReason)
		requireText(t, "setup", sh.run(chosenPassword+"\n", "login", "--create-admin"), "Created the administrator admin.", `logged in as "admin"`)
		must(t, readAs(t, s, pair))
		anonymous, token := adminClient(t, s, pair), loginToken(t, s, "nacos")
		_, err := anonymous.Users().List(t.Context())
		requireDenial(t, "management", err, publicReason)
		requireDenial(t, "password change", anonymous.Users().SetPassword(t.Context(), "nacos", "taken over"), publicReason)
		out, _ = sh.try("nacos\ntaken over\n", "user", "password", "nacos", "--expired")
		requireText(t, "password change without a login", out, publicReason)

		s.Stop()
		s.Change(func(o *server.Options) { o.Settings = enforce })
		s.Restart()
		requireDenial(t, "login", readAs(t, s, pair), publicReason)
		requireDenial(t, "earlier token", readAs(t, s, client.Options{Token: token}), publicReason)
		sh.run("a real password\n", "user", "password", "nacos")
		must(t, readAs(t, s, client.Options{User: "nacos", Password: "a real password"}))
		requireDenial(t, "earlier token after the change", readAs(t, s, client.Options{Token: token}), "token expired")
	})
}

func TestSetupBesideThePublicPasswordClosesADefaultServer(t *testing.T) {
	t.Parallel()
	s := startWithPublicAdmin(t, server.Options{DefaultAuth: true})
	pair := client.Options{User: "nacos", Password: "nacos"}
	must(t, readAs(t, s, pair))
	out := newLoginShell(t, s).run(chosenPassword+"\n", "login", "--create-admin", "--user", "root")
	requireText(t, "setup", out, "every caller needs credentials", "Created the administrator root.")
	requireDenial(t, "login", readAs(t, s, pair), publicReason)
}

func TestPasswordSettingBesideThePublicPassword(t *testing.T) {
	t.Parallel()
	s := startWithPublicAdmin(t, server.Options{Settings: withAdmin(map[string]string{"pharos.auth.admin.password": "nacos"})})
	requireDenial(t, "admin with the public password", readAs(t, s, client.Options{User: "admin", Password: "nacos"}), "user not found")
	s.Stop()
	requireText(t, "log", s.Log(), "pharos.auth.admin.password is ignored because it is the public default")
	s.Change(func(o *server.Options) { o.Settings = withAdmin(nil) })
	s.Restart()
	must(t, readAs(t, s, client.Options{User: "admin", Password: lostPassword}))
	requireDenial(t, "login", readAs(t, s, client.Options{User: "nacos", Password: "nacos"}), publicReason)
}

// Every node applies the password setting, and none may take the next unused name.
func TestClusterCreatesOneAdministratorBesideThePublicPassword(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "starts its own cluster")
	db := database.MariaDB.Start(t)
	name := db.Create("public_cluster")
	server.Start(t, server.Options{Settings: db.Settings(name)}).Stop() // creates the tables
	execSQL(t, db, name, "INSERT INTO users VALUES ('nacos', '"+hashOf(t, "nacos")+"', true)", "INSERT INTO roles VALUES ('nacos', 'ROLE_ADMIN')")
	settings := db.Settings(name)
	settings["pharos.auth.admin.password"] = lostPassword
	server.StartCluster(t, 3, server.ClusterOptions{Settings: settings})
	var admins string
	must(t, db.DB(name).QueryRowContext(t.Context(), "SELECT GROUP_CONCAT(username ORDER BY username) FROM roles JOIN users USING (username)").Scan(&admins))
	if admins != "admin,nacos" {
		t.Errorf("holders of ROLE_ADMIN: got %s, want admin,nacos", admins)
	}
}

func TestDisabledUser(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restarts the server")
	database.Each(t, func(t *testing.T, db database.Server) {
		t.Helper()
		name := db.Create("disabled_user")
		settings := withAdmin(db.Settings(name))
		s := server.Start(t, server.Options{Settings: settings})
		admin, token := client.Options{User: "nacos", Password: lostPassword}, loginToken(t, s, lostPassword)
		execSQL(t, db, name, "INSERT INTO users VALUES ('old', '"+hashOf(t, lostPassword)+"', false)", "UPDATE users SET enabled = false")
		wait.True(t, "the token of the disabled administrator is rejected", func() bool {
			return errors.Is(readAs(t, s, client.Options{Token: token}), client.ErrDenied)
		})
		requireDenial(t, "login", readAs(t, s, admin), "disabled")
		s.Stop()
		_, out := runWith(t, "preflight", settings)
		requireText(t, "preflight", out, "disabled (enabled=0), which Nacos ignores: nacos, old")

		out, err := resetPassword(t, s, settings, lostPassword+"\n", "nacos", "--password-stdin")
		must(t, err)
		requireText(t, "reset", out, "the reset enables it")
		s.Restart()
		sh := newLoginShell(t, s)
		sh.run(lostPassword+"\n", "login", "--user", "nacos")
		requireText(t, "user list", sh.run("", "user", "list"), "old (disabled)")
		backup := filepath.Join(t.TempDir(), "backup.zip")
		sh.run("", "backup", "save", backup)

		// The flag survives a restore to embedded storage, a restore to a database, and an outage.
		old := client.Options{User: "old", Password: lostPassword}
		for _, storage := range []map[string]string{nil, db.Settings(db.Create("disabled_restored"))} {
			o := server.Options{Dir: t.TempDir(), Settings: withAdmin(storage)}
			args := []string{"storage", "restore", backup, "--data", o.Dir}
			for key, value := range storage {
				args = append(args, "--set", key+"="+value)
			}
			(&shell{t: t}).run("", args...)
			restored := server.Start(t, o)
			requireDenial(t, "login after a restore", readAs(t, restored, old), "disabled")
			restored.Stop()
		}
		s.Stop()
		db.Kill()
		s.Restart()
		must(t, readAs(t, s, admin))
		requireDenial(t, "login during an outage", readAs(t, s, old), "disabled")
	})
}

package operate

import (
	"crypto/rand"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	lostPassword   = "the lost password"
	chosenPassword = "the chosen password"
)

// withAdmin returns settings that enforce authentication and create an administrator with lostPassword.
func withAdmin(more map[string]string) map[string]string {
	settings := map[string]string{"nacos.core.auth.enabled": "true", "pharos.auth.admin.password": lostPassword}
	maps.Copy(settings, more)
	return settings
}

// resetPassword runs the reset command on the data directory of s, and returns its output.
func resetPassword(t *testing.T, s *server.Server, settings map[string]string, stdin string, args ...string) (string, error) {
	t.Helper()
	args = append([]string{"storage", "reset-password", "--data", s.Dir}, args...)
	for key, value := range settings {
		args = append(args, "--set", key+"="+value)
	}
	return (&shell{t: t}).try(stdin, args...)
}

// resetToGenerated resets the password on a stopped server and returns the generated password.
func resetToGenerated(t *testing.T, s *server.Server, settings map[string]string) string {
	t.Helper()
	out, err := resetPassword(t, s, settings, "")
	if err != nil {
		t.Fatalf("reset: %v: %s", err, out)
	}
	_, password, _ := strings.Cut(out, "shown only once:\n")
	password, _, _ = strings.Cut(password, "\n")
	if password == "" || strings.Count(out, password) != 1 {
		t.Fatalf("want the generated password exactly once in:\n%s", out)
	}
	return password
}

func adminClient(t *testing.T, s *server.Server, o client.Options) *client.Client {
	t.Helper()
	o.Server = s.URL("")
	if o.Token == "" {
		o.User = "nacos"
	}
	c, err := client.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func loginToken(t *testing.T, s *server.Server, password string) string {
	t.Helper()
	token, _, err := adminClient(t, s, client.Options{Password: password}).Token(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// lockAdmin turns on lockout, and waits until s has stored a lockout of the administrator.
func lockAdmin(t *testing.T, s *server.Server, token string) {
	t.Helper()
	rules := url.Values{"maxFailures": {"1"}, "lockoutSeconds": {"3600"}, "people": {`["nacos"]`}}
	if _, err := client.Do[any](t.Context(), adminClient(t, s, client.Options{Token: token}), http.MethodPut, "/v3/console/ext/login-policy", rules); err != nil {
		t.Fatal(err)
	}
	wait.Eventually(t, func() error {
		if _, _, err := adminClient(t, s, client.Options{Password: "a wrong password"}).Token(t.Context()); !strings.Contains(s.Log(), "account locked") {
			return errors.Join(errors.New("the account is not locked"), err)
		}
		return nil
	})
}

// checkReset verifies that s accepts password, and rejects lostPassword and a token issued for it.
func checkReset(t *testing.T, s *server.Server, password, oldToken string) {
	t.Helper()
	wait.Eventually(t, func() error {
		_, err := adminClient(t, s, client.Options{Password: password}).Users().List(t.Context())
		return err
	})
	for name, o := range map[string]client.Options{"password": {Password: lostPassword}, "token": {Token: oldToken}} {
		if _, err := adminClient(t, s, o).Users().List(t.Context()); !errors.Is(err, client.ErrDenied) {
			t.Errorf("the old %s on port %d: got %v, want a denial", name, s.Port, err)
		}
	}
}

// checkAudit verifies the outcomes of the resets in the audit log of s, newest first, and that no log contains password.
func checkAudit(t *testing.T, s *server.Server, password, want string) {
	t.Helper()
	type record struct{ Path, Outcome string }
	records, err := client.Do[[]record](t.Context(), adminClient(t, s, client.Options{Password: password}), http.MethodGet, "/v1/auth/audit", url.Values{})
	var outcomes []string
	for _, r := range records {
		if r.Path == "pharos storage reset-password" {
			outcomes = append(outcomes, r.Outcome)
		}
	}
	if got := strings.Join(outcomes, " "); err != nil || got != want {
		t.Errorf("audited resets: %q, %v; want %q", got, err, want)
	}
	file, err := os.ReadFile(filepath.Join(s.Dir, "audit.log"))
	if err != nil || strings.Contains(string(file)+s.Log(), password) {
		t.Errorf("a log contains the password, or cannot be read: %v", err)
	}
}

func TestResetPasswordStandalone(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "changes the data of a stopped server")
	s := server.Start(t, server.Options{Settings: withAdmin(nil)})
	token := loginToken(t, s, lostPassword)
	if err := adminClient(t, s, client.Options{Token: token}).Users().Create(t.Context(), "ann", "ann's password"); err != nil {
		t.Fatal(err)
	}
	fails := func(want, stdin string, args ...string) {
		t.Helper()
		if out, err := resetPassword(t, s, nil, stdin, args...); err == nil || !strings.Contains(out, want) || strings.Contains(out, chosenPassword) {
			t.Errorf("reset %q: %v: %s; want an error with %q and without the password", args, err, out, want)
		}
	}
	fails("is in use by process", "")
	lockAdmin(t, s, token)
	s.Stop()
	fails("local administrators: nacos", "", "ann")
	fails("local administrators: nacos", "", chosenPassword)
	fails("standard input", "", "--password-stdin")
	fails("must not exceed 72", strings.Repeat("x", 73), "--password-stdin")
	fails("no database found", "", "--data", t.TempDir())

	if out, err := resetPassword(t, s, nil, chosenPassword+"\n", "--password-stdin"); err != nil || strings.Contains(out, chosenPassword) {
		t.Fatalf("reset: %v: %s", err, out)
	}
	s.Restart()
	checkReset(t, s, chosenPassword, token)
	checkAudit(t, s, chosenPassword, "done")
	if log := s.Log(); strings.Count(log, "pharos.auth.admin.password is ignored") != 1 || !strings.Contains(log, "run pharos storage reset-password") {
		t.Errorf("want one hint about the ignored setting in:\n%s", log)
	}
}

func TestResetPasswordInExternalDatabase(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "changes the data of a stopped server")
	database.EachLong(t, func(t *testing.T, db database.Server) {
		t.Helper()
		settings := withAdmin(db.Settings(db.Create("reset")))
		s := server.Start(t, server.Options{Settings: settings})
		token := loginToken(t, s, lostPassword)
		lockAdmin(t, s, token)
		s.Stop()
		if out, err := resetPassword(t, s, nil, ""); err == nil || !strings.Contains(out, "external database") {
			t.Errorf("reset without the database settings: %v: %s", err, out)
		}
		password := resetToGenerated(t, s, settings)
		s.Restart()
		checkReset(t, s, password, token)
		checkAudit(t, s, password, "done")
	})
}

func TestResetPasswordInCluster(t *testing.T) {
	t.Parallel()
	c := server.StartCluster(t, 3, server.ClusterOptions{Settings: withAdmin(nil)})
	first, last := c.Nodes[0], c.Nodes[2]
	token := loginToken(t, first, lostPassword)
	lockAdmin(t, first, token)
	last.Stop()
	password := resetToGenerated(t, last, nil)
	pending := filepath.Join(last.Dir, "pharos.password-reset")
	stored, err := os.ReadFile(pending)
	if err != nil || strings.Contains(string(stored), password) {
		t.Fatalf("the pending reset contains the password, or cannot be read: %v", err)
	}
	last.Restart()
	for _, s := range c.Nodes {
		checkReset(t, s, password, token)
	}
	checkAudit(t, last, password, "done")

	// A copy of the file, as from a restored volume, must not undo a later change.
	if err := adminClient(t, first, client.Options{Password: password}).Users().SetPassword(t.Context(), "nacos", chosenPassword); err != nil {
		t.Fatal(err)
	}
	last.Stop()
	if err := os.WriteFile(pending, stored, 0o600); err != nil {
		t.Fatal(err)
	}
	last.Restart()
	checkAudit(t, last, chosenPassword, "failed done")
	if _, err := os.Stat(pending); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the pending reset was not removed: %v", err)
	}
}

func TestResetPasswordSurvivesReplayAndSnapshot(t *testing.T) {
	need.Long(t)
	t.Parallel()
	c := server.StartCluster(t, 3, server.ClusterOptions{Settings: withAdmin(nil)})
	first, last := c.Nodes[0], c.Nodes[2]
	token := loginToken(t, first, lostPassword)
	for _, s := range c.Nodes {
		s.Stop()
	}
	password := resetToGenerated(t, last, nil)
	// restartAll deletes the database of each node, so that the node rebuilds it from its snapshot and log.
	restartAll := func() {
		for _, s := range c.Nodes {
			files, _ := filepath.Glob(filepath.Join(s.Dir, "pharos.db*"))
			for _, file := range files {
				if err := os.Remove(file); err != nil {
					t.Fatal(err)
				}
			}
			s.Launch()
		}
		for _, s := range c.Nodes {
			s.WaitReady(wait.Limit)
		}
		for _, s := range c.Nodes {
			checkReset(t, s, password, token)
		}
	}
	restartAll()

	admin := adminClient(t, first, client.Options{Password: password})
	for range 70 { // more than the 64 MB of log that trigger a snapshot
		form := url.Values{"dataId": {"large"}, "groupName": {"G"}, "content": {strings.Repeat(rand.Text(), 40_000)}}
		if _, err := client.Do[bool](t.Context(), admin, http.MethodPost, "/v3/admin/cs/config", form); err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range c.Nodes {
		wait.Eventually(t, func() error {
			metrics, err := client.Raw(t.Context(), adminClient(t, s, client.Options{Password: password}), http.MethodGet, "/actuator/prometheus", nil, nil)
			if err == nil && strings.Contains(string(metrics), "pharos_raft_snapshot_index 0\n") {
				return errors.New("no snapshot yet")
			}
			return err
		})
	}
	for _, s := range c.Nodes {
		s.Kill()
	}
	restartAll()
}

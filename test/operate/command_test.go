package operate

import (
	"encoding/json"
	"net/http"
	"net/url"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/test/support/server"
)

// shell runs pharos commands with a fixed environment.
type shell struct {
	t   *testing.T
	env []string
}

// run returns the output of a command. It fails the test if the command fails.
func (s *shell) run(stdin string, args ...string) string {
	s.t.Helper()
	out, err := s.try(stdin, args...)
	if err != nil {
		s.t.Errorf("pharos %s: %v: %s", strings.Join(args, " "), err, out)
	}
	return out
}

func (s *shell) try(stdin string, args ...string) (string, error) {
	cmd := exec.CommandContext(s.t.Context(), server.Binary(s.t), args...)
	cmd.Env, cmd.Stdin = append(server.Environ(), s.env...), strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// TestCommands runs pharos commands against a server that requires authentication.
func TestCommands(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{Settings: map[string]string{"nacos.core.auth.enabled": "true"}})
	post := func(path string, form url.Values) {
		t.Helper()
		resp, err := http.PostForm(s.URL(path), form)
		if err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusOK {
			t.Fatal(resp, err)
		}
	}
	post("/v3/auth/user/admin", url.Values{"password": {"first password"}})
	sh := &shell{t, []string{"PHAROS_SERVER=" + s.URL(""), "PHAROS_USER=nacos", "PHAROS_PASSWORD=first password"}}

	sh.run("", "namespace", "create", "dev", "Development")
	if out := sh.run("", "namespace", "list"); !strings.Contains(out, "dev") || !strings.Contains(out, "Development") {
		t.Errorf("namespaces: %s", out)
	}
	const content = "a: 1\n"
	sh.run(content, "config", "set", "app.yaml", "-", "--type", "yaml", "--namespace", "dev")
	if out := sh.run("", "config", "get", "app.yaml", "--namespace", "dev"); out != content {
		t.Errorf("%q is read back as %q", content, out)
	}
	var listed []client.Config
	if out := sh.run("", "config", "list", "app*", "--namespace=dev", "-o", "json"); json.Unmarshal([]byte(out), &listed) != nil || len(listed) != 1 || listed[0].Type != "yaml" {
		t.Errorf("configs: %s", out)
	}
	if out, err := sh.try("b", "config", "set", "app.yaml", "-", "--md5", strings.Repeat("0", 32), "--namespace", "dev"); err == nil {
		t.Errorf("a config with another digest was replaced: %s", out)
	}
	for args, want := range map[string]string{
		"config delete app.yaml typo --namespace dev": "typo in group DEFAULT_GROUP: not found",
		"config set removed - --md5 0":                "not found",
		"namespace delete typo":                       "not exist",
		"namespace delete dev":                        "still contains 1 config",
		"config list --user=":                         "PHAROS_PASSWORD",
		"config list --server " + s.Base():            "context path",
	} {
		if out, err := sh.try("b", strings.Fields(args)...); err == nil || !strings.Contains(out, want) {
			t.Errorf("pharos %s: %v %s", args, err, out)
		}
	}
	var one client.Config
	if out := sh.run("", "config", "get", "app.yaml", "--namespace", "dev", "-o", "json"); json.Unmarshal([]byte(out), &one) != nil || one.Content != content {
		t.Errorf("after the refusals: %s", out)
	}
	sh.run("b", "config", "set", "--namespace", "dev", "--", "-dash", "-")
	sh.run("", "config", "delete", "--namespace", "dev", "--", "app.yaml", "-dash")
	if out, err := sh.try("", "config", "get", "app.yaml", "--namespace", "dev"); err == nil || !strings.Contains(out, "not found") {
		t.Errorf("a removed config: %v %s", err, out)
	}
	sh.run("", "namespace", "delete", "dev")

	post("/v1/ns/instance", url.Values{
		"serviceName": {"orders"}, "ip": {"127.0.0.1"}, "port": {"80"}, "clusterName": {"east"}, "metadata": {longTTLMetadata},
		"username": {"nacos"}, "password": {"first password"},
	})
	if out := sh.run("", "service", "list", "order"); !strings.Contains(out, "orders") {
		t.Errorf("services: %s", out)
	}
	sh.run("", "instance", "disable", "orders", "127.0.0.1:80", "--force")
	sh.run("", "instance", "weight", "orders", "127.0.0.1:80", "2.5")
	var instances []client.Instance
	if out := sh.run("", "instance", "list", "orders", "-o", "json"); json.Unmarshal([]byte(out), &instances) != nil || len(instances) != 1 || instances[0].Enabled || instances[0].Weight != 2.5 {
		t.Errorf("instances: %s", out)
	}
	if out, err := sh.try("", "instance", "enable", "orders", "127.0.0.1:81"); err == nil || !strings.Contains(out, "no instance") {
		t.Errorf("an unknown instance: %v %s", err, out)
	}
}

// TestCommandErrors checks the error messages of invalid commands.
func TestCommandErrors(t *testing.T) {
	t.Parallel()
	sh := &shell{t, []string{"PHAROS_SERVER=http://127.0.0.1:" + strconv.Itoa(server.FreePort(t))}}
	for args, want := range map[string]string{"config set -h": "-md5 digest", "service --help": "pharos service list"} {
		if out := sh.run("", strings.Fields(args)...); !strings.Contains(out, want) {
			t.Errorf("pharos %s: %s", args, out)
		}
	}
	for args, want := range map[string]string{
		"config":                          "missing command",
		"config drop a":                   "available commands: apply, compare, copy",              // lists the subcommands
		"config get":                      "missing argument NAME (usage: pharos config get NAME)", // shows the usage
		"config get a --server localhost": "http://127.0.0.1:8848/nacos",
		"service list":                    "refused",
		"config set a - --type yml":       "must be one of yaml",
		"config set a -":                  "cannot be empty",
		"instance weight a b heavy":       "must be a number",
		"namespace delete public":         "cannot be deleted",
	} {
		if out, err := sh.try("", strings.Fields(args)...); err == nil || !strings.Contains(out, want) {
			t.Errorf("pharos %s: %v %s", args, err, out)
		}
	}
}

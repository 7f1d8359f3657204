// Package approvals tests approvals and the Git mirror against the pharos binary.
package approvals

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	password       = "A-long-pass-42"
	ext            = "/v3/console/ext"
	changeRequests = "/v3/admin/cs/draft"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// caller sends requests to a server as one user.
type caller struct {
	t     *testing.T
	s     *server.Server
	token string
}

// call sends a request of the form "METHOD target" or "METHOD target body". It returns the status
// and the response body, separated by a space.
func (c caller) call(request string) string {
	parts := append(strings.SplitN(request, " ", 3), "")
	req, err := http.NewRequestWithContext(c.t.Context(), parts[0], c.s.URL(parts[1]), strings.NewReader(parts[2]))
	must(c.t, err)
	req.Header.Set("Accesstoken", c.token)
	if strings.HasPrefix(parts[2], "--") {
		req.Header.Set("Content-Type", "multipart/form-data; boundary=BOUNDARY")
	} else if parts[2] != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = res.Body.Close() }()
	b, _ := io.ReadAll(res.Body)
	return fmt.Sprintf("%d %s", res.StatusCode, b)
}

// expect sends a request and checks that the response matches pattern. It returns the last capture
// group.
func (c caller) expect(request, pattern string) string {
	c.t.Helper()
	response := c.call(request)
	match := regexp.MustCompile(pattern).FindStringSubmatch(response)
	if match == nil {
		c.t.Fatalf("%.200q: %s, want %s", request, response, pattern)
	}
	return match[len(match)-1]
}

// await is like expect, but retries the request until the response matches.
func (c caller) await(request, pattern string) (last string) {
	c.t.Helper()
	wait.Equal(c.t, request, pattern, func() string {
		response := c.call(request)
		if match := regexp.MustCompile(pattern).FindStringSubmatch(response); match != nil {
			last, response = match[len(match)-1], pattern
		}
		return response
	})
	return last
}

func (c caller) logIn(user string) caller {
	c.token = c.await("POST /v1/auth/users/login?password="+password+"&username="+user, `"accessToken":"([^"]+)`)
	return c
}

// createUsers creates the namespace prod, the administrator, and the user bob, who can write to
// prod.
func createUsers(t *testing.T, s *server.Server) (admin, bob caller) {
	t.Helper()
	const done = "^200|exist|already" // an election can lose the response to a successful write
	admin = caller{t: t, s: s}
	admin.await("POST /v3/auth/user/admin?password="+password, "^200|^409")
	admin = admin.logIn("nacos")
	admin.await("POST /v3/admin/core/namespace?namespaceId=prod&namespaceName=prod", done)
	admin.await("POST /v3/auth/user?username=bob&password="+password, done)
	admin.await("POST /v3/auth/role?username=bob&role=dev", done)
	admin.await("POST /v3/auth/permission?role=dev&resource=prod:*:*&action=rw", done)
	return admin, caller{t: t, s: s}.logIn("bob")
}

// workspace is a user's home directory, with pharos on the PATH.
type workspace struct {
	caller

	home  string
	shell *manual.Shell
}

func startWithMasking(t *testing.T) *server.Server {
	t.Helper()
	return server.Start(t, server.Options{Settings: map[string]string{"pharos.console.mask": "true"}})
}

func newWorkspace(t *testing.T) workspace {
	t.Helper()
	return workspaceOf(t, manual.NewShell(t, startWithMasking(t), "PASSWORD="+password))
}

func workspaceOf(t *testing.T, sh *manual.Shell) workspace {
	t.Helper()
	need.Program(t, "git")
	d := workspace{caller{t: t, s: sh.Server}, sh.Home, sh}
	const config = "[user]\nname = Eve\nemail = eve@example.com\n[init]\ndefaultBranch = main\n[maintenance]\nauto = false\n[receive]\nautogc = false\n"
	must(t, os.WriteFile(filepath.Join(d.home, ".gitconfig"), []byte(config), 0o600))
	return d
}

func (d workspace) runTranscript(transcript string) {
	d.t.Helper()
	d.shell.Run(transcript)
}

func readRepoFile(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(server.Root(), name))
	must(t, err)
	return string(b)
}

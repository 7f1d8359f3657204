package security_test

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
)

// Test binaries lower the bcrypt cost, and the server must not.
func TestPasswordsAreStoredWithTheCostOfNacos(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "stops the server and reads its data directory")
	s := server.Start(t, server.Options{})
	call(t, http.MethodPost, s.URL("/v1/auth/users/admin"), url.Values{"password": {adminPassword}}, nil)
	s.Stop()
	stored, err := os.ReadFile(filepath.Join(s.Dir, "pharos.db"))
	if err != nil {
		t.Fatal(err)
	}
	if prefix := regexp.MustCompile(`\$2a\$\d\d\$`).Find(stored); string(prefix) != "$2a$10$" {
		t.Errorf("the stored hash starts with %q, want $2a$10$", prefix)
	}
}

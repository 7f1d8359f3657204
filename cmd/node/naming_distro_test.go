package node

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
)

// In every API version, registrations, deregistrations and heartbeats have a Distro tag, which
// forwards them to the instance's owner. The receiving node handles durable writes and reads
// itself.
func TestDistroRouteTags(t *testing.T) {
	set := settings.Default()
	set.Data.Dir = t.TempDir()
	set.Cluster.Standalone = true
	n, err := New(set, Options{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	tagged := 0
	for _, r := range n.api.Routes() {
		beat := strings.HasSuffix(r.Path, "/ns/instance/beat") || r.Method+r.Path == "POST/v3/client/ns/instance"
		want := beat || (strings.HasSuffix(r.Path, "/ns/instance") && (r.Method == http.MethodPost || r.Method == http.MethodDelete))
		if want != (r.Tag != nil) {
			t.Errorf("%s %s: has a tag: %t", r.Method, r.Path, r.Tag != nil)
		}
		if beat != (r.Copy != nil) {
			t.Errorf("%s %s: a copy answers: %t", r.Method, r.Path, r.Copy != nil)
		}
		if want {
			tagged++
		}
	}
	if tagged < 6 {
		t.Errorf("only %d routes have a tag", tagged)
	}
}

package node

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// Every API version lists only the public namespace and the namespaces in which the user has a
// permission.
func TestNamespaceVisibility(t *testing.T) {
	t.Parallel()
	g := newEnforcingNode(t)
	as := func(caller, method, path string) string {
		w := g.call(method, g.env.settings.Server.ContextPath+path, func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+g.tokens[caller]) })
		if w.Code != http.StatusOK {
			t.Fatalf("%s %s %s: %d %s", caller, method, path, w.Code, w.Body)
		}
		return w.Body.String()
	}
	for _, id := range []string{"elsewhere", "hidden"} {
		as("admin", http.MethodPost, "/v1/console/namespaces?customNamespaceId="+id+"&namespaceName="+id)
	}
	for caller, want := range map[string]string{
		"admin": "elsewhere hidden public", "read only": "public", "wrong namespace": "elsewhere public", "no role": "public",
	} {
		for _, path := range []string{"/v1/console/namespaces", "/v2/console/namespace/list", "/v3/console/core/namespace/list"} {
			var got struct {
				Data []struct {
					Name string `json:"namespaceShowName"`
				}
			}
			if err := json.Unmarshal([]byte(as(caller, http.MethodGet, path)), &got); err != nil {
				t.Fatal(err)
			}
			names := make([]string, 0, len(got.Data))
			for _, n := range got.Data {
				names = append(names, n.Name)
			}
			slices.Sort(names)
			if s := strings.Join(names, " "); s != want {
				t.Errorf("%s %s: %s, want %s", caller, path, s, want)
			}
		}
		knows := strings.Contains(want, "hidden")
		if got := as(caller, http.MethodGet, "/v1/console/namespaces?checkNamespaceIdExist=true&customNamespaceId=hidden"); (got == "true") != knows {
			t.Errorf("%s learns that the hidden one exists: %s", caller, got)
		}
	}
}

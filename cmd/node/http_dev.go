package node

import (
	"io"
	"net/http"
	"slices"
	"strings"
)

// acceptAnyLogin lets every SDK login succeed until an administrator exists, so that applications
// can keep their credentials on a development server. The token of such a login grants nothing.
func (n *Node) acceptAnyLogin(next http.Handler) http.Handler {
	paths := []string{"/v1/auth/login", "/v1/auth/users/login", "/v3/auth/user/login"}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path := strings.TrimPrefix(r.URL.Path, n.env.settings.Server.ContextPath)
		if r.Method != http.MethodPost || !slices.Contains(paths, path) || n.auth.service.HasAdmin() {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"accessToken":"development","tokenTtl":18000,"globalAdmin":false,"username":"development"}`)
	})
}

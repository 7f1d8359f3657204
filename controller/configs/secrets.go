package configs

import (
	"strings"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
)

// masksAPIRoutes reports whether secrets are masked for q even on the routes meant for
// applications. That is the case on the console port, unless masking is disabled.
func (d Deps) masksAPIRoutes(q *middleware.Request) bool {
	return d.Masker.Restricts() && q.OnConsolePort()
}

// maskContent masks the secrets in content that the caller may not see.
func (d Deps) maskContent(q *middleware.Request, k config.Key, content string) string {
	return form.Secrets(q, d.Masker).Show(k, content)
}

// authorizeContentSearch denies a content search if secrets are masked and the caller may not
// reveal them in the whole namespace, because the matches would disclose the secrets.
func (d Deps) authorizeContentSearch(q *middleware.Request, s *config.Search) error {
	all := config.Key{Tenant: s.Tenant}
	if viewer := form.Secrets(q, d.Masker); s.Detail == "" || !viewer.Masks() || viewer.MayReveal(all) {
		return nil
	}
	return q.MayRequested(config.Secrets(all), auth.Read)
}

// revealed is the position and value of one secret.
type revealed struct {
	Line  int    `json:"line"`
	Path  string `json:"path"`
	Value string `json:"value"`
}

// secrets is the response to a reveal request.
type secrets struct {
	MD5    string     `json:"md5"`
	Values []revealed `json:"values"`
}

// reveal returns a config's secrets, optionally filtered by path or line. The audit log records the
// user and the paths, but not the values.
func (a *consoleWriteAPI) reveal(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	path, line := f.Text("path"), f.Integer("line", 0)
	if f.Err != nil {
		return nil, f.Err
	}
	if !a.Masker.Restricts() {
		return nil, service.Errorf(service.Unsupported, "secret masking is disabled (pharos.console.mask=false), so there is nothing to reveal").
			Because("masking_disabled")
	}
	gray := f.Text("name")
	c, err := a.Config.Text(q.Context(), k, gray)
	if err != nil {
		return nil, err
	}
	if c == nil {
		return nil, service.Errorf(service.NotFound, "config not found").Because("missing")
	}
	out := secrets{MD5: c.MD5, Values: []revealed{}}
	if seen := f.Text("md5"); seen != "" && seen != out.MD5 {
		return a.writeResult(q, k, nil, a.Config.Overtaken(q.Context(), k, gray))
	}
	paths := []string{}
	for _, p := range a.Masker.Hide(k.DataID, string(c.Content)).Places {
		if (path == "" || p.Path == path) && (line == 0 || p.Line == line) {
			out.Values = append(out.Values, revealed{p.Line, p.Path, p.Value})
			paths = append(paths, p.Path)
		}
	}
	if len(paths) == 0 {
		return nil, service.Errorf(service.NotFound, "no matching secret found in the config").Because("missing")
	}
	q.Params.Set("shown", strings.Join(paths, ", ")) // recorded in the audit log
	q.Before = out.MD5
	return out, nil
}

package accounts

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// tokenHandlers serves named tokens.
type tokenHandlers struct{ Deps }

// list returns the caller's tokens, or all tokens if the caller is an administrator.
func (h *tokenHandlers) list(q *middleware.Request) (any, error) {
	creator := &q.User
	if q.Viewer().Admin() {
		creator = nil
	}
	views := []tokenView{}
	for _, t := range h.Auth.NamedTokens(creator) {
		views = append(views, tokenView{t, t.Warnings()})
	}
	return views, nil
}

type tokenView struct {
	auth.NamedToken

	Warnings []string `json:"warnings,omitempty"` // one for each permission in the scope that can never match
}

func (h *tokenHandlers) create(q *middleware.Request) (any, error) {
	f := form.Of(q)
	t := auth.NamedToken{Name: f.Required("name"), Admin: f.Strict("admin")}
	lifetime := parseLifetime(&f)
	if scope := f.Text("scope"); scope != "" && json.Unmarshal([]byte(scope), &t.Scope) != nil {
		f.Keep(service.Errorf(service.BadParam, `scope must be a JSON list such as [{"resource":"shop:*:config/*","action":"r"}]`).
			Because("not_json").At("scope"))
	}
	if f.Err != nil {
		return nil, f.Err
	}
	q.Gin.Writer.Header().Set("Cache-Control", "no-store")
	secret, t, err := h.Auth.CreateToken(q.Context(), q.User, t, lifetime)
	return struct {
		auth.NamedToken

		Secret   string   `json:"secret"`
		Warnings []string `json:"warnings,omitempty"`
	}{t, secret, t.Warnings()}, err
}

// parseLifetime returns the duration parameter, or auth.DefaultLifetime if it is absent.
func parseLifetime(f *form.Form) time.Duration {
	text := f.Text("duration")
	if text == "" {
		return auth.DefaultLifetime
	}
	lifetime, err := time.ParseDuration(text)
	if err != nil {
		f.Keep(service.Errorf(service.BadParam, "invalid duration; use a value such as 12h or 2160h").
			Because("format", "example", "12h, 2160h").At("duration"))
	}
	return lifetime
}

func (h *tokenHandlers) extend(q *middleware.Request) (any, error) {
	f := form.Of(q)
	creator, name, lifetime := cmp.Or(f.Text("username"), auth.Person(q.User)), f.Required("name"), parseLifetime(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	t, err := h.Auth.ExtendToken(q.Context(), q.Viewer(), creator, name, lifetime)
	if err == nil {
		q.Warn(h.Auth.LocalChangeWarning())
	}
	return t, err
}

// warnOfValidTokens names the user's named tokens in a warning if err, the result of a logout or a password
// change, is nil. It returns err.
func (d *Deps) warnOfValidTokens(q *middleware.Request, user string, err error) error {
	if err == nil {
		q.Warn(d.Auth.ValidTokensWarning(user))
	}
	return err
}

func (h *tokenHandlers) revoke(q *middleware.Request) (any, error) {
	f := form.Of(q)
	creator, name := cmp.Or(f.Text("username"), auth.Person(q.User)), f.Required("name")
	if f.Err != nil {
		return nil, f.Err
	}
	err := h.Auth.RevokeToken(auth.WithWarnings(q.Context(), q.Warn), q.Viewer(), creator, name)
	if err == nil {
		q.Warn(h.Auth.LocalChangeWarning())
	}
	return true, err
}

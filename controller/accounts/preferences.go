package accounts

import (
	"net/http"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// requireLogin denies unauthenticated callers, even if authentication is not required elsewhere.
func requireLogin(q *middleware.Request) error {
	if q.User != "" {
		return nil
	}
	return dialect.Refuse(http.StatusUnauthorized, service.Unauthorized, "login", "not logged in")
}

// getPreferences returns the caller's preferences, by key.
func (h *sessionHandlers) getPreferences(q *middleware.Request) (any, error) {
	if err := requireLogin(q); err != nil {
		return nil, err
	}
	return h.Preferences.Of(q.Context(), q.User)
}

// setPreference stores or removes one of the caller's preferences.
func (h *sessionHandlers) setPreference(q *middleware.Request) (any, error) {
	if err := requireLogin(q); err != nil {
		return nil, err
	}
	f := form.Of(q)
	key, value := f.FullText("key"), f.Text("value")
	if f.Err != nil {
		return nil, f.Err
	}
	err := h.Preferences.Put(q.Context(), q.User, key, value)
	return err == nil, err
}

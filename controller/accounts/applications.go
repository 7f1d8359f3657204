package accounts

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// applicationHandlers serves applications and the rotation of their passwords.
type applicationHandlers struct{ Deps }

func applicationRoutes(d Deps) []middleware.Route {
	const get, post, put, del = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete
	a, write := &applicationHandlers{d}, writeUsers.Always()
	return []middleware.Route{
		{Method: get, Path: "/applications", Access: readUsers, Do: a.list},
		{Method: get, Path: "/application", Access: readUsers, Do: a.get},
		{Method: get, Path: "/application/use", Access: readUsers, Do: a.getUse},
		{Method: post, Path: "/application", Access: write, Do: a.create},
		{Method: put, Path: "/application", Access: write, Do: a.setPermissions},
		{Method: del, Path: "/application", Access: write, Do: a.remove},
		{Method: post, Path: "/application/rotation", Access: write, Do: a.rotate},
		{Method: post, Path: "/application/rotation/finish", Access: write, Do: a.finishRotation},
		{Method: post, Path: "/application/rotation/cancel", Access: write, Do: a.cancelRotation},
	}
}

// applicationList is the list of applications. Unreachable names the nodes whose clients it lacks.
type applicationList struct {
	Items       []auth.Application `json:"items"`
	Unreachable []string           `json:"unreachable"`
}

func (h *applicationHandlers) list(q *middleware.Request) (any, error) {
	all, unreachable := h.Auth.Applications(q.Context())
	return applicationList{all, dialect.NotNull(unreachable)}, nil
}

type applicationView struct {
	auth.Application

	Unreachable []string `json:"unreachable"`
}

func (h *applicationHandlers) get(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name := f.Required("name")
	if f.Err != nil {
		return nil, f.Err
	}
	a, unreachable, err := h.Auth.Application(q.Context(), name)
	return applicationView{a, dialect.NotNull(unreachable)}, err
}

func (h *applicationHandlers) getUse(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name := f.Required("name")
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Auth.ApplicationUse(q.Context(), name)
}

// parsePermissions decodes the parameter permissions, which has the given text.
func parsePermissions(f *form.Form, text string) (permissions []auth.Permission) {
	if text != "" && json.Unmarshal([]byte(text), &permissions) != nil {
		f.Keep(service.Errorf(service.BadParam, `permissions must be a JSON list such as [{"resource":"shop:*:config/*","action":"r"}]`).
			Because("not_json").At("permissions"))
	}
	return permissions
}

// applicationChange is the response to a request that sets an application's password or permissions.
type applicationChange struct {
	Password string   `json:"password,omitempty"` // a generated password
	Narrowed bool     `json:"narrowed,omitempty"` // a token had permissions that its creator lacked
	Warnings []string `json:"warnings,omitempty"` // one for each permission that can never match
}

func (h *applicationHandlers) create(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name, permissions := f.Required("name"), parsePermissions(&f, f.Text("permissions"))
	fromUser, token, creator := f.Strict("fromUser"), f.Text("fromToken"), cmp.Or(f.Text("username"), auth.Person(q.User))
	if fromUser && token != "" {
		f.Fail(service.BadParam, "specify only one of fromUser and fromToken")
	}
	if f.Err != nil {
		return nil, f.Err
	}
	q.Gin.Writer.Header().Set("Cache-Control", "no-store")
	result := applicationChange{Warnings: auth.Warnings(permissions)}
	var err error
	switch {
	case fromUser:
		err = h.Auth.AdoptUser(q.Context(), name, permissions)
	case token != "":
		result.Narrowed, err = h.Auth.AdoptToken(q.Context(), name, creator, token, permissions)
	default:
		result.Password, err = h.Auth.CreateApplication(q.Context(), name, permissions)
	}
	return result, err
}

func (h *applicationHandlers) setPermissions(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name, permissions := f.Required("name"), parsePermissions(&f, f.Required("permissions"))
	ctx := f.AccessContext(q)
	if f.Err != nil {
		return nil, f.Err
	}
	return applicationChange{Warnings: auth.Warnings(permissions)}, h.Auth.SetApplicationPermissions(ctx, name, permissions)
}

func (h *applicationHandlers) remove(q *middleware.Request) (any, error) {
	f := form.Of(q)
	x := auth.UserDeletion{User: f.Required("name"), Caller: q.User, Force: f.Strict("force")}
	ctx := f.AccessContext(q)
	if f.Err != nil {
		return nil, f.Err
	}
	return true, h.Auth.DeleteApplication(ctx, x)
}

func (h *applicationHandlers) rotate(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name := f.Required("name")
	if f.Err != nil {
		return nil, f.Err
	}
	q.Gin.Writer.Header().Set("Cache-Control", "no-store")
	password, err := h.Auth.RotatePassword(q.Context(), q.User, name)
	return applicationChange{Password: password}, err
}

// rotationResult is the response to a request that ends a rotation.
type rotationResult struct {
	Ended  bool                  `json:"ended"`  // false if no rotation was in progress
	CutOff []auth.PasswordClient `json:"cutOff"` // the running clients of the ended password
}

func (h *applicationHandlers) finishRotation(q *middleware.Request) (any, error) {
	return endRotation(q, h.Auth.FinishRotation)
}

func (h *applicationHandlers) cancelRotation(q *middleware.Request) (any, error) {
	return endRotation(q, h.Auth.CancelRotation)
}

func endRotation(q *middleware.Request, end func(context.Context, auth.RotationEnd) ([]auth.PasswordClient, bool, error)) (any, error) {
	f := form.Of(q)
	x := auth.RotationEnd{Name: f.Required("name"), Caller: q.User, Force: f.Strict("force")}
	if f.Err != nil {
		return nil, f.Err
	}
	cutOff, ended, err := end(q.Context(), x)
	return rotationResult{ended, append([]auth.PasswordClient{}, cutOff...)}, err
}

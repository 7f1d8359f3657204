// Package migration implements the HTTP handlers used by pharos migrate and pharos replicate.
package migration

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// Deps holds the dependencies of the handlers.
type Deps struct {
	Transfer *transfer.Server // server side of data migration
	MaxBody  int64            // maximum body size of a config publish, in bytes
	Masker   *mask.Masker
}

type handlers struct{ Deps }

// safeParams are the parameters of this package's routes whose values may be logged.
const safeParams = "kind name namespaces part sum"

// Routes returns the data migration routes, whose paths say "transfer". They require an
// administrator, because a listing filtered by permissions would hide differences.
func Routes(d Deps) []middleware.Route {
	const get, post, base = http.MethodGet, http.MethodPost, "/v3/admin/core/transfer/"
	a := &handlers{d}
	read, write := middleware.Manage(middleware.Read, "console/transfer"), middleware.Manage(middleware.Write, "console/transfer")
	return middleware.DeclareSafe(safeParams, dialect.V3Rows(middleware.Core, []middleware.Route{
		{Method: get, Path: base + "namespaces", Access: read, Do: a.listNamespaces},
		{Method: get, Path: base + "list", Access: read, Do: a.list},
		{Method: get, Path: base + "records", Access: read, Do: a.listRecords},
		{Method: get, Path: base + "history", Access: read, Do: a.history},
		{Method: get, Path: base + "record", Access: read, Do: a.get},
		{Method: post, Path: base + "record", Access: write, MaxBody: d.MaxBody + 3*transfer.MaxHistoryBytes, Do: a.put(false)},
		{Method: post, Path: base + "configs/read", Access: read, Unrecorded: true, Do: a.readBatch(d.Transfer.GetConfigs)},
		{Method: post, Path: base + "configs/history", Access: read, Unrecorded: true, Do: a.readBatch(d.Transfer.Histories)},
		{Method: post, Path: base + "configs", Access: write, MaxBody: d.MaxBody + 3*transfer.MaxHistoryBytes, Do: a.putBatch},
		{Method: post, Path: base + "account", Access: middleware.Manage(middleware.Write, "console/users").Closed().Always(), Do: a.put(true)},
	}))
}

func parseKey(q *middleware.Request) transfer.Key {
	p := func(name string) string { return strings.Clone(q.Params.Get(name)) } // the key outlives the request buffer
	return transfer.Key{Kind: transfer.Kind(p("kind")), Namespace: p("namespaceId"), Group: p("groupName"), Name: p("name"), Part: p("part")}
}

func (h *handlers) listNamespaces(q *middleware.Request) (any, error) {
	return h.Transfer.Namespaces(q.Context())
}

func (h *handlers) list(q *middleware.Request) (any, error) {
	return h.Transfer.List(q.Context(), q.Params.Get("sum"))
}

func (h *handlers) listRecords(q *middleware.Request) (any, error) {
	return h.Transfer.ListRecords(q.Context(), q.Params.Get("sum"))
}

func (h *handlers) history(q *middleware.Request) (any, error) {
	all, err := h.Transfer.History(q.Context(), parseKey(q))
	for i := range all {
		all[i].Content = h.revealContent(q, parseKey(q), all[i].Content)
	}
	return all, err
}

func (h *handlers) get(q *middleware.Request) (any, error) {
	r, err := h.Transfer.Get(q.Context(), parseKey(q))
	if content, ok := r["content"]; ok && parseKey(q).Kind.IsConfig() {
		r["content"] = h.revealContent(q, parseKey(q), content)
	}
	return r, err
}

// revealContent returns config content as the caller may see it. Administrators see it unmasked,
// and the audit log records that they viewed its secrets.
func (h *handlers) revealContent(q *middleware.Request, k transfer.Key, content string) string {
	return form.Secrets(q, h.Masker).Show(config.Key{Tenant: k.Namespace, Group: k.Group, DataID: k.Name}, content)
}

// put returns a handler that applies the change in the content parameter. The audit log stores only
// a digest of that parameter.
func (h *handlers) put(isAccountRoute bool) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		var c changeParam
		if json.Unmarshal([]byte(q.Params.Get("content")), &c) != nil {
			return nil, service.Errorf(service.BadParam, "content must be a JSON object with record, expect and origin")
		}
		c.Key = parseKey(q)
		if c.Key.Kind.IsAccount() != isAccountRoute {
			return nil, service.Errorf(service.BadParam, "wrong endpoint for this kind: send users, roles and permissions to transfer/account, and all other kinds to transfer/record")
		}
		return true, h.Transfer.Put(q.Context(), c.change(), form.Author(q, "srcUser"))
	}
}

// changeParam is a change in the content parameter.
type changeParam struct {
	transfer.Change

	Versions [transfer.MaxVersions + 1]*transfer.Version `json:"history"` // a fixed-size array limits how many versions are decoded
}

func (c *changeParam) change() transfer.Change {
	out := c.Change
	for _, v := range c.Versions {
		if v != nil {
			out.History = append(out.History, *v)
		}
	}
	return out
}

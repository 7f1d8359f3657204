// Package backups implements the HTTP handlers for backups, point-in-time restore, and data that an
// external database has lost.
package backups

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"slices"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config/dbsync"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/operations/backup"
	"github.com/pharos-registry/pharos/service/operations/restore"
)

// Deps holds the dependencies of the handlers.
type Deps struct {
	Backups    *backup.Service
	Restores   *restore.Service
	Missing    *dbsync.Resolver
	Copy       CopyHolder
	Namespaces *namespace.Service
	Masker     *mask.Masker
	Log        *slog.Logger
}

// CopyHolder decides which server holds the recovery copy.
type CopyHolder interface {
	// TakeOver makes this server the holder. It returns the directory that has the replaced data, if any,
	// and whether it ended the hold on a clone.
	TakeOver(context.Context) (kept string, holdEnded bool, _ error)
}

type handlers struct{ Deps }

// safeParams are the parameters of this package's routes whose values may be logged.
const safeParams = "at backup expect items kind name part prune secrets"

// Routes returns the backup and restore routes. They require permission to manage backups, except
// that namespace owners may list backups and restore their own namespaces.
func Routes(d Deps) []middleware.Route {
	const get, post = http.MethodGet, http.MethodPost
	a := &handlers{d}
	read, write := middleware.Manage(middleware.Read, "console/backups"), middleware.Manage(middleware.Write, "console/backups")
	file := middleware.Manage(middleware.Read, middleware.BackupFiles).Closed().Always()
	return middleware.DeclareSafe(safeParams, dialect.ExtRows(middleware.Core, []middleware.Route{
		{Method: get, Path: "/backups", Access: read.OrOwner(), Do: a.list},
		{Method: post, Path: "/backups", Access: write, Do: a.create},
		{Method: http.MethodDelete, Path: "/backups", Access: middleware.Manage(middleware.Write, middleware.BackupFiles).Closed().Always(), Holder: a.holder, Do: a.remove},
		{Method: get, Path: "/backups/verify", Access: read, Holder: a.holder, Do: a.verify},
		{Method: get, Path: "/backups/file", Access: file, Audited: true, Session: middleware.Alone, Holder: a.holder, Do: a.download},
		{Method: get, Path: "/timemachine", Access: read.OrOwner(), Holder: a.holder, Do: a.getRestoreView},
		{Method: get, Path: "/timemachine/namespaces", Access: read.OrOwner(), Holder: a.holder, Do: a.listNamespaces},
		{Method: get, Path: "/timemachine/item", Access: read.OrOwner(), Holder: a.holder, Do: a.getRestoreItem},
		{Method: post, Path: "/timemachine/restore", Access: write.OrOwner(), Proposes: true, Action: "restore-namespace", Holder: a.holder, Progress: middleware.OnRequest, Do: a.restore},
		// This is a separate path because an older server would ignore an unknown parameter and
		// restore everything.
		{Method: post, Path: "/timemachine/restore/chosen", Access: write.OrOwner(), Proposes: true, Action: "restore-namespace", Holder: a.holder, Progress: middleware.OnRequest, Do: a.restoreSelected},
		{Method: get, Path: "/database/missing", Access: read, Do: a.getMissing},
		{Method: post, Path: "/database/write-back", Access: write, Do: a.writeBack},
		{Method: post, Path: "/database/accept", Access: write, Do: a.acceptDatabase},
		{Method: post, Path: "/database/dismiss", Access: write, Do: a.dismissLosses},
		{Method: post, Path: "/database/take-over", Access: write, Do: a.takeOverCopy},
	}))
}

// holder locates the stored backup that a request names, if any.
func (h *handlers) holder(q *middleware.Request) (string, error) {
	return h.Backups.Holder(q.Context(), q.Params.Get("backup"))
}

func (h *handlers) list(q *middleware.Request) (any, error) {
	all, nodes, err := h.Backups.ListAll(q.Context())
	var schedule backup.Schedule // left empty for non-administrators, who need only the backup names
	if q.Viewer().Admin() {
		schedule = h.Backups.Schedule()
	}
	return struct {
		Schedule backup.Schedule `json:"schedule"`
		Backups  []backup.File   `json:"backups"`
		Nodes    []peers.Answer  `json:"nodes"`
	}{schedule, all, nodes}, err
}

func (h *handlers) create(q *middleware.Request) (any, error) {
	return h.Backups.Create(q.Context())
}

func (h *handlers) remove(q *middleware.Request) (any, error) {
	return true, h.Backups.Delete(q.Context(), q.Params.Get("backup"))
}

func (h *handlers) verify(q *middleware.Request) (any, error) {
	return h.Backups.Verify(q.Context(), q.Params.Get("backup"))
}

func (h *handlers) download(q *middleware.Request) (any, error) {
	name := q.Params.Get("backup")
	return dialect.Download(q, h.Log, cmp.Or(name, "pharos-backup.zip"), func(w io.Writer) error { return h.Backups.Download(q.Context(), w, name) })
}

func (h *handlers) parseQuery(q *middleware.Request) (restore.Query, error) {
	f := form.Of(q)
	query := restore.Query{
		Tenant: form.Tenant(q), Backup: q.Params.Get("backup"), At: f.Moment("at"), Group: q.Params.Get("groupName"), Name: q.Params.Get("name"),
	}
	query.Start = h.Namespaces.VisibleHistory(q.Viewer(), query.Tenant)
	return query, cmp.Or(q.Viewer().MustOwn(query.Tenant), f.Err, legal.NamespaceID(query.Tenant))
}

func (h *handlers) getRestoreView(q *middleware.Request) (any, error) {
	query, err := h.parseQuery(q)
	if err != nil {
		return nil, err
	}
	return h.Restores.View(q.Context(), &query)
}

func (h *handlers) getRestoreItem(q *middleware.Request) (any, error) {
	query, err := h.parseQuery(q)
	f := form.Of(q)
	query.Name = f.Required("name")
	if err != nil || f.Err != nil {
		return nil, cmp.Or(err, f.Err)
	}
	return h.Restores.Item(q.Context(), &query, f.Optional("kind", "config"), q.Params.Get("part"), form.Secrets(q, h.Masker).Show)
}

func (h *handlers) listNamespaces(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name := f.FullText("backup")
	if f.Err != nil {
		return nil, f.Err
	}
	all, err := h.Restores.Namespaces(q.Context(), name)
	return slices.DeleteFunc(all, func(n restore.Namespace) bool { return !q.Viewer().Owns(n.ID) }), err
}

func (h *handlers) parseRestoreRequest(q *middleware.Request) (*restore.Request, error) {
	query, err := h.parseQuery(q)
	f, in := form.Of(q), []string{query.Tenant}
	r := restore.Request{Query: query, Prune: f.Flag("prune", false), Expect: q.Params.Get("expect"), Secrets: f.SecretsChoice(), By: form.Signed(q)}
	return &r, cmp.Or(err, f.Err, h.Namespaces.Check(q.Context(), form.Consent(q), in, in))
}

func (h *handlers) restore(q *middleware.Request) (any, error) {
	r, err := h.parseRestoreRequest(q)
	if err != nil {
		return nil, err
	}
	return h.Restores.Restore(q.Context(), r)
}

func (h *handlers) restoreSelected(q *middleware.Request) (any, error) {
	r, err := h.parseRestoreRequest(q)
	if err != nil {
		return nil, err
	}
	var chosen []restore.Key
	if json.Unmarshal([]byte(q.Params.Get("items")), &chosen) != nil {
		return nil, service.Errorf(service.BadParam, "items must be a JSON array of objects with kind, groupName, name and part").
			Because("not_json").At("items")
	}
	return h.Restores.RestoreChosen(q.Context(), r, chosen)
}

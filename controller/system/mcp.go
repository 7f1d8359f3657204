package system

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/nacos3/mcp"
	"github.com/pharos-registry/pharos/service/naming"
)

type mcpHandlers struct {
	registry   *mcp.Registry
	intentions *intention.Gate
	masker     *mask.Masker
}

// MCPRoutes returns the routes of the MCP registry.
func MCPRoutes(registry *mcp.Registry, intentions *intention.Gate, masker *mask.Masker) []middleware.Route {
	const admin, console = "/v3/admin/ai/mcp", "/v3/console/ai/mcp"
	const maxBody = 7 << 20 // all specifications at their limits, percent-encoded
	h := &mcpHandlers{registry, intentions, masker}
	read, write := middleware.ManageEach(middleware.Read, auth.AI), middleware.ManageEach(middleware.Write, auth.AI)
	routes := dialect.V3Rows(middleware.Config, []middleware.Route{
		{Method: http.MethodGet, Path: admin + "/list", Access: read, Unmasked: true, Do: h.list},
		{Method: http.MethodGet, Path: admin, Access: read, Unmasked: true, Do: h.get},
		{Method: http.MethodGet, Path: console + "/list", Access: read, Do: h.list},
		{Method: http.MethodGet, Path: console, Access: read, Do: h.get},
		{Method: http.MethodPost, Path: console, Access: write, MaxBody: maxBody, Do: h.create},
		{Method: http.MethodPut, Path: console, Access: write, MaxBody: maxBody, Do: h.update},
		{Method: http.MethodDelete, Path: console, Access: write, Do: h.remove},
	})
	return middleware.DeclareSafe("latest mcpId mcpName search version", append(routes, dialect.ProgramRows(middleware.Config, []middleware.Route{
		{Method: http.MethodPost, Path: admin, Access: write, MaxBody: maxBody, Do: h.create},
		{Method: http.MethodPut, Path: admin, Access: write, MaxBody: maxBody, Do: h.update},
		{Method: http.MethodDelete, Path: admin, Access: write, Do: h.remove},
	})...))
}

// mcpRequest reads the parameters that all routes share. wildcards lists the characters that the server name may
// contain in addition to the usual ones.
func mcpRequest(q *middleware.Request, f *form.Form, wildcards string) *mcp.Request {
	r := &mcp.Request{Tenant: form.Tenant(q), Name: f.Optional("mcpName", ""), May: q.May, Nulls: true}
	f.Keep(cmp.Or(legal.NamespaceID(r.Tenant), legal.Chars("mcpName", r.Name, 128, "_./-"+wildcards)))
	return r
}

func mcpID(f *form.Form) string {
	id := f.Optional("mcpId", "")
	f.Keep(legal.Chars("mcpId", id, 128, "_:.-"))
	return id
}

func mcpWrite(q *middleware.Request, f *form.Form) *mcp.Request {
	r := mcpRequest(q, f, "")
	r.Server, r.Endpoint = f.Text("serverSpecification"), f.Text("endpointSpecification")
	r.Tools, r.Resources = f.Text("toolSpecification"), f.Text("resourceSpecification")
	r.By = form.Author(q, "srcUser")
	return r
}

// secrets is like form.Secrets, but a request from the console is subject to masking even on the Unmasked routes
// of the admin API, which accept a console session.
func (h *mcpHandlers) secrets(q *middleware.Request) mask.Viewer {
	if middleware.FromConsole(q) {
		return h.masker.Viewer(q.Reveals, q.Params.Get("masked") == "true").Telling(q.Shows)
	}
	return form.Secrets(q, h.masker)
}

func (h *mcpHandlers) list(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r := mcpRequest(q, &f, "*")
	search := strings.ToLower(f.Optional("search", "accurate"))
	if search != "accurate" && search != "blur" {
		f.Keep(service.Errorf(service.BadParam, "Request parameter `search` should be `accurate` or `blur`.").Because("not_a_choice").At("search"))
	}
	pageNo, size := f.Page()
	if f.Err != nil {
		return nil, f.Err
	}
	r.Secrets = h.secrets(q)
	page, total, err := h.registry.List(q.Context(), r, q.Sees, search == "blur", pageNo, size)
	return dialect.NewPage(total, pageNo, size, page), err
}

func (h *mcpHandlers) get(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r := mcpRequest(q, &f, "")
	r.ID = mcpID(&f)
	r.Version = f.Optional("version", "")
	r.Secrets = h.secrets(q)
	if f.Err != nil {
		return nil, f.Err
	}
	r.Lookup = func(k naming.Key) error {
		// As on other management routes, intentions do not apply to a caller who may read the service.
		if !h.intentions.Covers(k) || q.Sees(k.Resource()) {
			return nil
		}
		return h.intentions.Admit(k, q.Caller())
	}
	server, err := h.registry.Get(q.Context(), r)
	return server, mcpError(err)
}

func (h *mcpHandlers) create(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r := mcpWrite(q, &f)
	if f.Err != nil {
		return nil, f.Err
	}
	id, err := h.registry.Create(q.Context(), r)
	q.After = r.Saved
	return id, mcpError(err)
}

func (h *mcpHandlers) update(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r := mcpWrite(q, &f)
	latest := f.Flag("latest", true)
	r.ID = mcpID(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	err := h.registry.Update(q.Context(), r, latest)
	q.After = r.Saved
	return "ok", mcpError(err)
}

func (h *mcpHandlers) remove(q *middleware.Request) (any, error) {
	f := form.Of(q)
	r := mcpRequest(q, &f, "")
	r.ID = mcpID(&f)
	r.Version = f.Optional("version", "")
	r.By = form.Author(q, "srcUser")
	if f.Err != nil {
		return nil, f.Err
	}
	return "ok", mcpError(h.registry.Delete(q.Context(), r))
}

// mcpError applies the statuses and codes that Nacos uses only for MCP servers.
func mcpError(err error) error {
	switch service.CodeOf(err) {
	case service.NotFound:
		return dialect.Recoded(dialect.Wire{Status: http.StatusNotFound, Code: 50000, Text: "MCP server not found"}, err)
	case service.ServiceMissing:
		return dialect.Recoded(dialect.Wire{Status: http.StatusNotFound, Code: 50001, Text: "MCP server version not found"}, err)
	case service.Conflict:
		return dialect.Recoded(dialect.Wire{Status: http.StatusConflict, Code: 20005, Text: "resource conflict"}, err)
	default:
		return err
	}
}

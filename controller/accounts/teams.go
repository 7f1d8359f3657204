package accounts

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/console/team"
	"github.com/pharos-registry/pharos/service/monitoring/notify"
)

type teamHandlers struct{ *team.Service }

// TeamRoutes returns the team routes. The team service decides which teams a namespace owner may
// read and change.
func TeamRoutes(s *team.Service) []middleware.Route {
	a := &teamHandlers{s}
	return middleware.DeclareSafe(safeParams, dialect.ExtRows(middleware.Core, []middleware.Route{
		{Method: http.MethodGet, Path: "/teams", Access: readPermissionsOrOwner, Do: a.list},
		{Method: http.MethodGet, Path: "/teams/approval", Access: readPermissionsOrOwner, Do: a.participants},
		{Method: http.MethodPut, Path: "/team", Access: writePermissionsOrOwner, Do: a.save},
		{Method: http.MethodDelete, Path: "/team", Access: writePermissionsOrOwner, Do: a.remove},
	}))
}

func (h *teamHandlers) list(q *middleware.Request) (any, error) { return h.List(q.Viewer()), nil }

func (h *teamHandlers) participants(q *middleware.Request) (any, error) {
	f := form.Of(q)
	policy := &changerequest.Policy{Namespace: f.Required("namespaceId"), Approvers: form.SplitList(f.Text("approvers"))}
	var levels map[string]string
	if text := f.Text("levels"); text != "" && json.Unmarshal([]byte(text), &levels) != nil {
		f.Keep(service.Errorf(service.BadParam, "levels must be a JSON object that maps team names to r, rp, rw or an empty string").
			Because("not_json").At("levels"))
	}
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Participants(q.Context(), q.Viewer(), policy, levels)
}

// save creates or updates a team. It accepts separate form fields instead of one JSON body, so that
// the audit log can record everything except the secrets.
func (h *teamHandlers) save(q *middleware.Request) (any, error) {
	f := form.Of(q)
	c := &team.Change{
		Name: f.Required("name"), Language: f.Optional("language", "en"),
		Target: notify.Target{Type: f.Optional("type", notify.Webhook), URL: strings.TrimSpace(f.Text("secretUrl")), Secret: f.Text("secret")},
	}
	decode := func(name, text string, into any) {
		if text != "" && json.Unmarshal([]byte(text), into) != nil { // the JSON error could quote a password
			f.Keep(service.Errorf(service.BadParam, "%s is not valid JSON or has the wrong structure; see docs/reference/http-api.md", name).
				Because("not_json").At(name))
		}
	}
	decode("join", f.Text("join"), &c.Join)
	decode("leave", f.Text("leave"), &c.Leave)
	decode("passwords", f.Text("passwords"), &c.Passwords)
	decode("rights", f.Text("rights"), &c.Rights)
	decode("newNamespaces", f.Text("newNamespaces"), &c.NewNamespaces)
	decode("tell", f.Text("tell"), &c.Tell)
	decode("untell", f.Text("untell"), &c.Untell)
	ctx := f.AccessContext(q)
	if f.Err != nil {
		return nil, f.Err
	}
	return true, h.Save(ctx, q.Viewer(), c)
}

func (h *teamHandlers) remove(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name, ctx := f.Required("name"), f.AccessContext(q)
	if f.Err != nil {
		return nil, f.Err
	}
	return true, h.Remove(ctx, q.Viewer(), name)
}

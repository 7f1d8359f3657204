package accounts

import (
	"encoding/json"
	"net/http"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/auth/appfile"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
)

// applicationFileHandlers exports all applications as a file, and applies such a file.
type applicationFileHandlers struct {
	auth    *auth.Service
	clients *clients.Service
}

// ApplicationFileRoutes returns the routes that export and apply the file of all applications.
func ApplicationFileRoutes(accounts *auth.Service, inventory *clients.Service) []middleware.Route {
	const get, post = http.MethodGet, http.MethodPost
	const maxBody = 4 * appfile.MaxBytes // a file grows as JSON in a form
	h := &applicationFileHandlers{accounts, inventory}
	return middleware.DeclareSafe(safeParams, dialect.ExtRows(middleware.Core, []middleware.Route{
		{Method: get, Path: "/applications/file", Access: readUsers, Do: h.export},
		{Method: post, Path: "/applications/plan", Access: readUsers, MaxBody: maxBody, Do: h.plan},
		{Method: post, Path: "/applications/apply", Access: writeUsers.Always(), MaxBody: maxBody, Progress: middleware.OnRequest, Do: h.apply},
	}))
}

func (h *applicationFileHandlers) export(q *middleware.Request) (any, error) {
	f := form.Of(q)
	o := appfile.Options{
		Observed: f.Strict("observed"), Nacos: f.Strict("nacos"), DropUnused: f.Strict("dropUnused"),
		Anonymous: func() appfile.Clients { return h.anonymousClients(q) },
		IsMetadata: func(group, dataID string) bool {
			return config.SelfPublisher(config.Key{Group: group, DataID: dataID}) != ""
		},
	}
	if f.Err != nil {
		return nil, f.Err
	}
	return appfile.Export(q.Context(), h.auth, o)
}

func (h *applicationFileHandlers) anonymousClients(q *middleware.Request) appfile.Clients {
	found := h.clients.Anonymous(q.Context(), q.Viewer())
	all := appfile.Clients{Nodes: found.Nodes, Dropped: found.Dropped}
	for _, c := range found.Clients {
		client := appfile.Client{App: c.App, IP: c.IP, Agent: c.Agent, Registers: c.Registers, Seen: c.Seen}
		for _, d := range c.Examples {
			switch {
			case d.Resource == "": // hidden from the caller
			case d.IsLogin():
				client.Failures = append(client.Failures, d.Describe())
			case d.IsLongPoll():
				client.LongPolls = true
			default:
				client.Examples = append(client.Examples, auth.Permission{Resource: d.Resource, Action: d.Action})
			}
		}
		all.Items = append(all.Items, client)
	}
	return all
}

// newPlan plans the parameter applications.
func (h *applicationFileHandlers) newPlan(q *middleware.Request, f *form.Form) (*appfile.Plan, error) {
	var applications []auth.ApplicationSpec
	if text := f.Required("applications"); text != "" && json.Unmarshal([]byte(text), &applications) != nil {
		f.Keep(service.Errorf(service.BadParam, `applications must be a JSON list such as [{"name":"orders","permissions":[]}]`).Because("not_json").At("applications"))
	}
	ctx := f.AccessContext(q)
	if f.Err != nil {
		return nil, f.Err
	}
	return appfile.NewPlan(ctx, h.auth, applications)
}

func (h *applicationFileHandlers) plan(q *middleware.Request) (any, error) {
	f := form.Of(q)
	return h.newPlan(q, &f)
}

func (h *applicationFileHandlers) apply(q *middleware.Request) (any, error) {
	f := form.Of(q)
	var passwords map[string]string
	if text := f.Text("passwords"); text != "" && json.Unmarshal([]byte(text), &passwords) != nil {
		f.Keep(service.Errorf(service.BadParam, "passwords must be a JSON object with a password for each name").Because("not_json").At("passwords"))
	}
	plan, err := h.newPlan(q, &f)
	if err != nil {
		return nil, err
	}
	job := config.JobOf(q.Context())
	job.Expect(len(plan.Changes))
	return plan, plan.Apply(q.Context(), f.Text("expect"), passwords, func() { job.Advance(1) })
}

package configs

import (
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

// capacityAPI handles requests for config quotas.
type capacities struct{ Deps }

// capacityView holds the limits and usage of a group or namespace.
type capacityView struct {
	ID           string  `json:"id"`
	Quota        int64   `json:"quota"`
	Usage        int64   `json:"usage"`
	MaxSize      int64   `json:"maxSize"`
	MaxAggrCount int64   `json:"maxAggrCount"`
	MaxAggrSize  int64   `json:"maxAggrSize"`
	GmtCreate    *string `json:"gmtCreate"`   // always null, as in Nacos
	GmtModified  *string `json:"gmtModified"` // always null, as in Nacos
}

// Error messages of the capacity endpoints.
const (
	noSubject = "The parameter group and tenant cannot be empty at the same time"
	noNumber  = "The parameters quota, maxSize, maxAggrCount, maxAggrSize cannot be empty at the same time"
)

func refuse(msg string, data any) error {
	r := dialect.RestFail(http.StatusBadRequest, msg)
	r.Data = data
	return dialect.RestError(http.StatusBadRequest, r)
}

// get returns the capacity of a namespace, or of a group if no namespace is given.
func (a *capacities) get(q *middleware.Request) (any, error) {
	group, hasGroup := q.Params.Lookup("group")
	tenant, hasTenant := q.Params.Lookup("tenant")
	switch {
	case !hasGroup && !hasTenant:
		return nil, refuse(noSubject, nil)
	case !hasGroup && strings.TrimSpace(tenant) == "":
		return nil, refuse("tenant cannot be an empty string", nil)
	}
	of := config.CapacityOf{Name: group}
	if strings.TrimSpace(tenant) != "" {
		of = config.CapacityOf{Tenant: true, Name: tenant}
	}
	v, err := a.view(q, of)
	if err != nil {
		return nil, err
	}
	if of.Tenant {
		return dialect.RestOK(struct {
			capacityView
			Tenant string `json:"tenant"`
		}{v, tenant}), nil
	}
	return dialect.RestOK(struct {
		capacityView
		Group string `json:"group"`
	}{v, group}), nil
}

// set changes the limits of a namespace, or of a group if no namespace is given.
func (a *capacities) set(q *middleware.Request) (any, error) {
	f := form.Of(q)
	group, tenant := f.Text("group"), f.TextOrNil("tenant")
	change := capacityChangeOf(&f)
	switch {
	case f.Err != nil:
		return nil, f.Err
	case strings.TrimSpace(group) == "" && (tenant == nil || strings.TrimSpace(*tenant) == ""):
		// As in Nacos, a request without a group or namespace initializes the missing usage counts
		// before it is rejected.
		if err := a.Config.InitCapacity(q.Context()); err != nil {
			return nil, err
		}
		return nil, refuse(noSubject, false)
	case change == (config.CapacityChange{}):
		return nil, refuse(noNumber, false)
	case tenant != nil && strings.TrimSpace(*tenant) == "":
		return nil, refuse("parameter tenant is empty.", false)
	}
	of, what := config.CapacityOf{Name: group}, "group to "+group
	if tenant != nil {
		of, what = config.CapacityOf{Tenant: true, Name: *tenant}, "tenant to "+*tenant
	}
	const text = " updated the capacity information configuration of "
	if err := a.change(q, of, change); err != nil {
		return nil, err
	}
	msg := "successfully" + text + what
	return dialect.NewRest(http.StatusOK, msg, true), nil
}

func (a *capacities) view(q *middleware.Request, of config.CapacityOf) (capacityView, error) {
	c, err := a.Config.Capacity(q.Context(), of)
	if err != nil {
		return capacityView{}, err
	}
	return capacityView{ID: itoa(c.ID), Quota: c.Quota, Usage: c.Usage, MaxSize: c.MaxSize, MaxAggrCount: c.MaxAggrCount, MaxAggrSize: c.MaxAggrSize}, nil
}

func capacityChangeOf(f *form.Form) config.CapacityChange {
	return config.CapacityChange{
		Quota: f.IntegerOrNil("quota"), MaxSize: f.IntegerOrNil("maxSize"),
		MaxAggrCount: f.IntegerOrNil("maxAggrCount"), MaxAggrSize: f.IntegerOrNil("maxAggrSize"),
	}
}

func (a *capacities) change(q *middleware.Request, of config.CapacityOf, change config.CapacityChange) error {
	for _, n := range []*int64{change.Quota, change.MaxSize, change.MaxAggrCount, change.MaxAggrSize} {
		if n != nil && *n < 0 { // the database columns are unsigned
			return service.Errorf(service.BadParam, "capacity limits must not be negative")
		}
	}
	return a.Config.SetCapacity(q.Context(), of, change)
}

// parseSubjectV3 returns the request's namespace, or its group if no namespace is given.
func subjectV3(f *form.Form) config.CapacityOf {
	of := config.CapacityOf{Tenant: f.Optional("namespaceId", "") != "", Name: f.Either("namespaceId", "groupName", "")}
	if of.Name == "" {
		f.Fail(service.ParamMissing, "At least one of the parameters (groupName or namespaceId) must be provided")
	}
	return of
}

func (a *capacities) getV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	of := subjectV3(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	v, err := a.view(q, of)
	out := struct {
		capacityView
		Namespace string `json:"namespaceId,omitempty"`
		Group     string `json:"groupName,omitempty"`
	}{v, "", of.Name}
	if of.Tenant {
		out.Namespace, out.Group = of.Name, ""
	}
	return out, err
}

func (a *capacities) setV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	change, of := capacityChangeOf(&f), subjectV3(&f)
	if change == (config.CapacityChange{}) {
		f.Fail(service.ParamMissing, noNumber)
	}
	if f.Err != nil {
		return nil, f.Err
	}
	return true, a.change(q, of, change)
}

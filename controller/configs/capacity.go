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
type capacityAPI struct{ Deps }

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
	msgNoGroupOrTenant = "The parameter group and tenant cannot be empty at the same time"
	msgNoLimits        = "The parameters quota, maxSize, maxAggrCount, maxAggrSize cannot be empty at the same time"
)

func badRequestError(msg string, data any) error {
	r := dialect.RestFail(http.StatusBadRequest, msg)
	r.Data = data
	return dialect.RestError(http.StatusBadRequest, r)
}

// get returns the capacity of a namespace, or of a group if no namespace is given.
func (a *capacityAPI) get(q *middleware.Request) (any, error) {
	group, hasGroup := q.Params.Lookup("group")
	tenant, hasTenant := q.Params.Lookup("tenant")
	switch {
	case !hasGroup && !hasTenant:
		return nil, badRequestError(msgNoGroupOrTenant, nil)
	case !hasGroup && strings.TrimSpace(tenant) == "":
		return nil, badRequestError("tenant cannot be an empty string", nil)
	}
	subject := config.CapacityOf{Name: group}
	if strings.TrimSpace(tenant) != "" {
		subject = config.CapacityOf{Tenant: true, Name: tenant}
	}
	v, err := a.loadView(q, subject)
	if err != nil {
		return nil, err
	}
	if subject.Tenant {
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
func (a *capacityAPI) set(q *middleware.Request) (any, error) {
	f := form.Of(q)
	group, tenant := f.Text("group"), f.TextOrNil("tenant")
	change := parseCapacityChange(&f)
	switch {
	case f.Err != nil:
		return nil, f.Err
	case strings.TrimSpace(group) == "" && (tenant == nil || strings.TrimSpace(*tenant) == ""):
		// As in Nacos, a request without a group or namespace initializes the missing usage counts
		// before it is rejected.
		if err := a.Config.InitCapacity(q.Context()); err != nil {
			return nil, err
		}
		return nil, badRequestError(msgNoGroupOrTenant, false)
	case change == (config.CapacityChange{}):
		return nil, badRequestError(msgNoLimits, false)
	case tenant != nil && strings.TrimSpace(*tenant) == "":
		return nil, badRequestError("parameter tenant is empty.", false)
	}
	subject, description := config.CapacityOf{Name: group}, "group to "+group
	if tenant != nil {
		subject, description = config.CapacityOf{Tenant: true, Name: *tenant}, "tenant to "+*tenant
	}
	const text = " updated the capacity information configuration of "
	if err := a.applyChange(q, subject, change); err != nil {
		return nil, err
	}
	msg := "successfully" + text + description
	return dialect.NewRest(http.StatusOK, msg, true), nil
}

func (a *capacityAPI) loadView(q *middleware.Request, subject config.CapacityOf) (capacityView, error) {
	c, err := a.Config.Capacity(q.Context(), subject)
	if err != nil {
		return capacityView{}, err
	}
	return capacityView{ID: itoa(c.ID), Quota: c.Quota, Usage: c.Usage, MaxSize: c.MaxSize, MaxAggrCount: c.MaxAggrCount, MaxAggrSize: c.MaxAggrSize}, nil
}

func parseCapacityChange(f *form.Form) config.CapacityChange {
	return config.CapacityChange{
		Quota: f.IntegerOrNil("quota"), MaxSize: f.IntegerOrNil("maxSize"),
		MaxAggrCount: f.IntegerOrNil("maxAggrCount"), MaxAggrSize: f.IntegerOrNil("maxAggrSize"),
	}
}

func (a *capacityAPI) applyChange(q *middleware.Request, subject config.CapacityOf, change config.CapacityChange) error {
	for _, n := range []*int64{change.Quota, change.MaxSize, change.MaxAggrCount, change.MaxAggrSize} {
		if n != nil && *n < 0 { // the database columns are unsigned
			return service.Errorf(service.BadParam, "capacity limits must not be negative").Because("too_small", "min", 0)
		}
	}
	return a.Config.SetCapacity(q.Context(), subject, change)
}

// parseSubjectV3 returns the request's namespace, or its group if no namespace is given.
func parseSubjectV3(f *form.Form) config.CapacityOf {
	subject := config.CapacityOf{Tenant: f.Optional("namespaceId", "") != "", Name: f.Either("namespaceId", "groupName", "")}
	if subject.Name == "" {
		f.Fail(service.ParamMissing, "At least one of the parameters (groupName or namespaceId) must be provided")
	}
	return subject
}

func (a *capacityAPI) getV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	subject := parseSubjectV3(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	v, err := a.loadView(q, subject)
	out := struct {
		capacityView
		Namespace string `json:"namespaceId,omitempty"`
		Group     string `json:"groupName,omitempty"`
	}{v, "", subject.Name}
	if subject.Tenant {
		out.Namespace, out.Group = subject.Name, ""
	}
	return out, err
}

func (a *capacityAPI) setV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	change, subject := parseCapacityChange(&f), parseSubjectV3(&f)
	if change == (config.CapacityChange{}) {
		f.Fail(service.ParamMissing, msgNoLimits)
	}
	if f.Err != nil {
		return nil, f.Err
	}
	return true, a.applyChange(q, subject, change)
}

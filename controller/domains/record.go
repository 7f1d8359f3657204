package domains

import (
	"strings"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/dns/zones"
	"github.com/pharos-registry/pharos/service/naming"
)

// recordView is a DNS record with its health check status on this node.
type recordView struct {
	ID string `json:"id"`
	zones.Record

	Failing bool   `json:"failing"`
	Cause   string `json:"cause,omitempty"` // why the check fails or is skipped
}

func (h *handlers) newRecordView(e *zones.Entry) recordView {
	v := recordView{ID: e.ID, Record: e.Record}
	switch {
	case e.Check == "": // the record has no health check
	case h.Resolver == nil:
		v.Cause = "not checked: DNS is disabled on this node"
	default:
		v.Failing, v.Cause = h.Zones.Checks.Down(e), h.Zones.Checks.Cause(e)
	}
	return v
}

func serviceReadCheck(q *middleware.Request) zones.Permit {
	return func(k naming.Key) error { return q.May(k.Resource(), auth.Read) }
}

// applyRecordParams updates the fields of r that the request specifies. An empty ttl, networks or
// check parameter clears the field.
func applyRecordParams(f *form.Form, r *zones.Record) {
	for name, field := range map[string]*string{"name": &r.Name, "type": &r.Type, "value": &r.Value, "check": &r.Check} {
		if v := f.OrNil(name); v != nil {
			*field = strings.TrimSpace(*v)
		}
	}
	r.Weight = f.Double("weight", r.Weight)
	if v := f.TextOrNil("networks"); v != nil {
		r.Networks = service.Items(*v)
	}
	if f.Optional("ttl", "") != "" {
		r.TTL = new(f.Int("ttl", 0))
	} else if f.OrNil("ttl") != nil {
		r.TTL = nil
	}
}

func (h *handlers) addRecord(q *middleware.Request) (any, error) {
	f := form.Of(q)
	for _, required := range []string{"name", "type", "value"} {
		f.FullText(required) // records an error in f if the parameter is missing
	}
	return h.putRecord(q, &f, "")
}

func (h *handlers) updateRecord(q *middleware.Request) (any, error) {
	f := form.Of(q)
	return h.putRecord(q, &f, f.FullText("id"))
}

// putRecord updates the record with the given ID, or adds a record if id is empty.
func (h *handlers) putRecord(q *middleware.Request, f *form.Form, id string) (any, error) {
	ref := parseZoneRef(f)
	applyRecordParams(f, &zones.Record{}) // only validates the parameters, before anything is written
	if f.Err != nil {
		return nil, f.Err
	}
	e, err := h.Zones.PutRecord(q.Context(), ref, id, func(r *zones.Record) { applyRecordParams(f, r) }, serviceReadCheck(q))
	if err != nil {
		return nil, err
	}
	return h.newRecordView(e), nil
}

func (h *handlers) removeRecord(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref, id := parseZoneRef(&f), f.FullText("id")
	if f.Err != nil {
		return nil, f.Err
	}
	return true, h.Zones.RemoveRecord(q.Context(), ref, id)
}

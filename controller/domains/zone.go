package domains

import (
	"io"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/dns/zones"
)

// zoneView is a zone without its records.
type zoneView struct {
	Name string `json:"name"`
	zones.Settings

	Serial  uint32 `json:"serial"`
	Count   int    `json:"recordCount"`
	Failing int    `json:"failingCount"`
}

func (h *handlers) newZoneView(z *zones.Zone) zoneView {
	v := zoneView{Name: trimDot(z.Name), Settings: z.Settings, Serial: z.Serial, Count: len(z.Entries)}
	for _, e := range z.Entries {
		if h.Zones.Checks.Down(e) {
			v.Failing++
		}
	}
	return v
}

// trimDot removes the trailing dot from a fully qualified name, for display.
func trimDot(name string) string { return strings.TrimSuffix(name, ".") }

// parseZoneRef returns the zone that a write applies to, with its expected serial.
func parseZoneRef(f *form.Form) zones.Ref {
	serial, err := strconv.ParseUint(f.Optional("serial", "0"), 10, 32)
	if err != nil {
		f.Keep(service.Errorf(service.BadParam, "serial must be a non-negative integer; use the serial returned when you read the zone").
			Because("too_small", "min", 0).At("serial"))
	}
	return zones.Ref{Name: f.FullText("zone"), Serial: uint32(serial)}
}

func (h *handlers) list(*middleware.Request) (any, error) {
	out := []zoneView{}
	for _, z := range h.Zones.List() {
		out = append(out, h.newZoneView(z))
	}
	return out, nil
}

func (h *handlers) requestedZone(q *middleware.Request) (*zones.Zone, error) {
	f := form.Of(q)
	name := f.FullText("zone")
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Zones.Get(name)
}

func (h *handlers) getZone(q *middleware.Request) (any, error) {
	z, err := h.requestedZone(q)
	if err != nil {
		return nil, err
	}
	records := make([]recordView, len(z.Entries))
	for i, e := range z.Entries {
		records[i] = h.newRecordView(e)
	}
	return struct {
		zoneView

		Records []recordView `json:"records"`
	}{h.newZoneView(z), records}, nil
}

// applySettingsParams updates the zone settings that the request specifies.
func applySettingsParams(f *form.Form, s *zones.Settings) {
	s.TTL = f.Int("ttl", s.TTL)
	if v := f.TextOrNil("networks"); v != nil {
		s.Networks = service.Items(*v)
	}
	if v := f.TextOrNil("comment"); v != nil {
		s.Comment = *v
	}
}

func (h *handlers) create(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name, set := f.FullText("zone"), zones.Settings{TTL: zones.DefaultTTL}
	applySettingsParams(&f, &set)
	if f.Err != nil {
		return nil, f.Err
	}
	return true, h.Zones.Create(q.Context(), name, set)
}

func (h *handlers) update(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref := parseZoneRef(&f)
	applySettingsParams(&f, &zones.Settings{}) // only validates the parameters, before anything is written
	if f.Err != nil {
		return nil, f.Err
	}
	return true, h.Zones.Update(q.Context(), ref, func(s *zones.Settings) { applySettingsParams(&f, s) })
}

func (h *handlers) remove(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref := parseZoneRef(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	return true, h.Zones.Remove(q.Context(), ref)
}

func (h *handlers) export(q *middleware.Request) (any, error) {
	z, err := h.requestedZone(q)
	if err != nil {
		return nil, err
	}
	q.Gin.Header("Content-Disposition", `attachment; filename="`+z.Name+`zone"`) // z.Name ends with a dot
	return middleware.Raw{ContentType: middleware.TextPlain, Body: z.File(h.Scheme.NameServer())}, nil
}

func (h *handlers) importFile(q *middleware.Request) (any, error) {
	f := form.Of(q)
	in := zones.Import{Ref: parseZoneRef(&f), Replace: f.Strict("replace"), DryRun: f.Strict("dryRun"), May: serviceReadCheck(q)}
	in.FileName, in.SkipUnsupported = f.Optional("fileName", ""), f.Strict("skipUnsupported")
	if file, ok := q.Params.File("file"); ok {
		b, err := io.ReadAll(io.NewSectionReader(file, 0, min(file.Size(), zones.MaxBytes+1)))
		f.Keep(err)
		in.File = b
	} else {
		in.File = []byte(f.FullText("content"))
	}
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Zones.Import(q.Context(), in)
}

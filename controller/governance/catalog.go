package governance

import (
	"cmp"
	"encoding/json"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/governance/catalog"
	"github.com/pharos-registry/pharos/service/naming"
)

func parseNamespace(f *form.Form) string {
	ns := f.Namespace()
	f.Keep(legal.NamespaceID(ns))
	return ns
}

// parseServiceKey parses and validates the service parameters. The service name may have the form
// GROUP@@NAME.
func parseServiceKey(f *form.Form) naming.Key {
	k := f.ServiceKey()
	f.Keep(legal.NamespaceID(k.Namespace))
	if strings.Count(f.Optional("serviceName", ""), "@@") > 1 {
		f.Keep(service.Errorf(service.BadParam, "serviceName must have the form NAME or GROUP@@NAME").
			Because("format", "example", "NAME, GROUP@@NAME").At("serviceName"))
	}
	return k
}

func parseCatalogRef(q *middleware.Request, f *form.Form) catalog.Ref {
	ref := catalog.Ref{Key: parseServiceKey(f), Revision: catalog.AnyRevision, Author: q.User}
	if text := f.Optional("revision", ""); text != "" {
		var err error
		if ref.Revision, err = strconv.ParseInt(text, 10, 64); err != nil || ref.Revision < 0 {
			f.Keep(service.Errorf(service.BadParam, "revision must be a non-negative integer; use the revision returned when you read the catalog entry").
				Because("too_small", "min", 0).At("revision"))
		}
	}
	return ref
}

// maxWarnings limits each list of deprecated calls in a catalogEntryView. The findings endpoint returns
// more.
const maxWarnings = 20

// catalogEntryView is a catalog entry with the calls to or from its service that involve a deprecated
// service.
type catalogEntryView struct {
	*catalog.Row `nullable:"false"`

	UsesDeprecated []catalog.Call `json:"usesDeprecated,omitempty"`
	StillCalledBy  []catalog.Call `json:"stillCalledBy,omitempty"`
	Callers        int            `json:"stillCalledByCount,omitempty"`
}

func newCatalogEntryView(e *catalog.Row, warnings map[naming.Key][]catalog.Call) catalogEntryView {
	v := catalogEntryView{Row: e}
	k := naming.Key{Namespace: e.Namespace, Group: e.Group, Service: e.Service}
	for _, c := range warnings[k] {
		list := &v.UsesDeprecated
		if c.To.Key() == k { // this service is the deprecated target of the call
			list = &v.StillCalledBy
			v.Callers++
		}
		if len(*list) < maxWarnings {
			*list = append(*list, c)
		}
	}
	return v
}

func (h *handlers) getCatalogEntry(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := parseServiceKey(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	return newCatalogEntryView(h.Catalog.Get(k), h.Catalog.Warnings(q.Context(), k.Namespace, q.Viewer())), nil
}

func (h *handlers) saveCatalogEntry(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref := parseCatalogRef(q, &f)
	change := catalog.Change{}
	for _, field := range catalog.Fields() {
		if text := f.TextOrNil(field); text != nil {
			change[field] = *text
		}
	}
	if f.Err == nil && !h.Naming.View(ref.Key).Exists { // an existing service may have any name if validation is disabled
		f.Keep(cmp.Or(legal.Group(ref.Key.Group), legal.ServiceName(ref.Key.Service)))
	}
	if f.Err != nil {
		return nil, f.Err
	}
	revision, err := h.Catalog.Save(q.Context(), ref, change)
	return map[string]int64{"revision": revision}, err
}

func (h *handlers) removeCatalogEntry(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ref := parseCatalogRef(q, &f)
	if f.Err != nil {
		return nil, f.Err
	}
	return true, h.Catalog.Remove(q.Context(), ref)
}

func (h *handlers) catalogEntryHistory(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := parseServiceKey(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	all, err := h.Catalog.History(q.Context(), k)
	start := h.Namespaces.VisibleHistory(q.Viewer(), k.Namespace).Time
	return slices.DeleteFunc(all, func(v *catalog.Version) bool { return v.Modified < start }), err
}

// findEntries returns the catalog entries that match the request's filters.
func (h *handlers) findEntries(q *middleware.Request, f *form.Form) ([]*catalog.Row, error) {
	filter := catalog.Filter{
		Namespace: parseNamespace(f), Text: f.Search("q"), Unowned: f.Strict("unowned"), Team: f.Optional("team", ""), Tag: f.Optional("tag", ""),
		Lifecycle: f.Optional("lifecycle", ""), Criticality: f.Optional("criticality", ""),
	}
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Catalog.List(filter, q.Viewer())
}

func (h *handlers) listCatalog(q *middleware.Request) (any, error) {
	f := form.Of(q)
	pageNo, size := f.Page()
	all, err := h.findEntries(q, &f)
	if err != nil {
		return nil, err
	}
	warnings := h.Catalog.Warnings(q.Context(), f.Namespace(), q.Viewer())
	rows := []catalogEntryView{}
	from, to := dialect.Window(len(all), pageNo, size)
	for _, e := range all[from:to] {
		rows = append(rows, newCatalogEntryView(e, warnings))
	}
	return dialect.NewPage(len(all), pageNo, size, rows), nil
}

// parseFormat returns the requested export format, which must be "json" or otherFormat.
func parseFormat(f *form.Form, otherFormat string) string {
	format := f.Optional("format", "json")
	if format != "json" && format != otherFormat {
		f.Keep(service.Errorf(service.BadParam, "format must be json or %s", otherFormat).Because("not_a_choice").At("format"))
	}
	return format
}

func (h *handlers) exportCatalog(q *middleware.Request) (any, error) {
	f := form.Of(q)
	format := parseFormat(&f, "csv")
	all, err := h.findEntries(q, &f)
	if err != nil {
		return nil, err
	}
	return dialect.Download(q, h.Log, "catalog."+format, func(w io.Writer) error {
		if format == "csv" {
			return catalog.WriteCSV(w, all)
		}
		return json.NewEncoder(w).Encode(all)
	})
}

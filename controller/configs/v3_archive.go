package configs

import (
	"cmp"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

// exportV3 adapts a v3 export request to the v1 handler. A missing ID list counts as empty.
func (a *archiveAPI) exportV3(q *middleware.Request) (any, error) {
	if g := q.Params.Get("groupName"); g != "" {
		q.Params.Set("group", g)
	}
	return a.export(true)(q)
}

func (a *archiveAPI) importV3(q *middleware.Request) (any, error) {
	if ns, ok := q.Params.Lookup("namespaceId"); ok {
		q.Params.Set("namespace", ns)
	}
	return toImportResultV3(a.importFile(q))
}

// importAdmin imports an archive for the v3 admin API. As in Nacos, it translates the reasons for
// unrecognized items to English.
func (a *archiveAPI) importAdmin(q *middleware.Request) (any, error) {
	v, err := a.importV3(q)
	if out, ok := v.(*config.Imported); ok {
		english := strings.NewReplacer(msgUnlisted, "Item not found in metadata: ", msgMissing, "Item not found in file: ")
		for i := range out.Unrecognized {
			out.Unrecognized[i].Name = english.Replace(out.Unrecognized[i].Name)
		}
	}
	return v, err
}

func (a *archiveAPI) cloneV3(q *middleware.Request) (any, error) {
	target, ok := q.Params.Lookup("targetNamespaceId")
	if !ok {
		return nil, service.Errorf(service.ParamMissing, "required parameter 'targetNamespaceId' is missing").Because("required").At("targetNamespaceId")
	}
	q.Params.Set("tenant", target)
	return toImportResultV3(a.clone(q))
}

func (a *archiveAPI) cloneAdmin(q *middleware.Request) (any, error) {
	f := form.Of(q)
	q.Params.Set("targetNamespaceId", f.Declared("namespaceId", "String"))
	if f.Err != nil {
		return nil, f.Err
	}
	return a.cloneV3(q)
}

// toImportResultV3 converts a v1 import or clone result to its v3 form.
func toImportResultV3(v any, err error) (any, error) {
	r, ok := v.(dialect.RestResult)
	if !ok {
		return v, err
	}
	if out, ok := r.Data.(*config.Imported); ok {
		return out, err
	}
	const codeNoNamespace = 100001
	if r.Code == codeNoNamespace {
		return dialect.NewResult(22001, "namespace not exist", r.Data), err
	}
	english := map[string]string{msgBadMetadata: "Imported metadata is invalid", msgEmptyArchive: "Imported file data is empty", msgNoneSelected: "No configuration selected"}
	return dialect.NewResult(r.Code, cmp.Or(english[*r.Message], *r.Message), r.Data), err
}

package console

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/keypaths"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/console/replace"
	"github.com/pharos-registry/pharos/service/namespace"
)

// maxSearchPaths limits the patterns that a search compares with each config.
const maxSearchPaths = 1000

// keyHandlers serves find, replace, compare and copy for individual keys within configs.
type keyHandlers struct {
	keys       *replace.Service
	namespaces *namespace.Service
	masker     *mask.Masker
}

// KeyRoutes returns the routes that find, replace and copy config values. A value may be a secret,
// so it is sent in the request body, in a parameter that is never logged.
func KeyRoutes(keys *replace.Service, spaces *namespace.Service, masker *mask.Masker) []middleware.Route {
	const get, post = http.MethodGet, http.MethodPost
	a := &keyHandlers{keys, spaces, masker}
	read, write := middleware.ManageEach(middleware.Read, middleware.ConfigResource), middleware.ManageEach(middleware.Write, middleware.ConfigResource)
	return middleware.DeclareSafe(safeParams, dialect.ExtRows(middleware.Config, []middleware.Route{
		{Method: post, Path: "/keys/find", Access: read, Do: a.find},
		{Method: post, Path: "/keys/replace/preview", Access: read, MaxBody: maxBulkBody, Progress: middleware.OnRequest, Do: a.previewReplace},
		{Method: post, Path: "/keys/replace", Access: write, MaxBody: maxBulkBody, Proposes: true, Action: "replace", Progress: middleware.OnRequest, Do: a.replace},
		{Method: post, Path: "/keys/secret", Access: middleware.Manage(middleware.Write, middleware.ConfigResource), Proposes: true, Action: "publish", Do: a.setSecret},
		{Method: get, Path: "/keys/compare", Access: read, Do: a.compare},
		{Method: post, Path: "/keys/copy/preview", Access: read, MaxBody: maxBulkBody, Do: a.previewCopy},
		{Method: post, Path: "/keys/copy", Access: write, MaxBody: maxBulkBody, Proposes: true, Action: "copy", Do: a.copyKeys},
		{Method: post, Path: "/keys/check", Access: read, MaxBody: maxCheckBody, Do: checkRewrite},
	}))
}

func parseKeyQuery(f *form.Form) keypaths.Query {
	return keypaths.Query{Key: strings.TrimSpace(f.Text("key")), Value: f.Text("secretValue"), Match: f.Text("match")}
}

func (h *keyHandlers) find(q *middleware.Request) (any, error) {
	f := form.Of(q)
	query, scope := parseKeyQuery(&f), replace.Scope{Tenant: f.TenantFilter()}
	for path := range strings.Lines(f.Text("paths")) {
		scope.Paths = append(scope.Paths, service.NewPattern(strings.TrimSpace(path)))
	}
	if len(scope.Paths) > maxSearchPaths {
		f.Keep(service.Errorf(service.BadParam, "paths is limited to %d patterns; use * to select more configs", maxSearchPaths).
			Because("select_some", "limit", maxSearchPaths).At("paths"))
	}
	if f.Err != nil {
		return nil, f.Err
	}
	return h.keys.Find(q.Context(), form.Actor(q, h.masker), scope, query)
}

func parseReplacement(q *middleware.Request) (*replace.Replacement, error) {
	f := form.Of(q)
	r := &replace.Replacement{Query: parseKeyQuery(&f), With: f.Declared("secretReplacement", "String")}
	if json.Unmarshal([]byte(f.FullText("selection")), &r.Chosen) != nil {
		f.Keep(service.Errorf(service.BadParam, "selection must be a JSON array of configs, each with the hits to replace").
			Because("not_json").At("selection"))
	}
	return r, f.Err
}

func (h *keyHandlers) previewReplace(q *middleware.Request) (any, error) {
	r, err := parseReplacement(q)
	if err != nil {
		return nil, err
	}
	return h.keys.Preview(q.Context(), form.Actor(q, h.masker), r)
}

func (h *keyHandlers) checkConfirmation(q *middleware.Request) error {
	in := []string{form.Tenant(q)}
	return h.namespaces.Check(q.Context(), form.Consent(q), in, in)
}

func (h *keyHandlers) replace(q *middleware.Request) (any, error) {
	r, err := parseReplacement(q)
	who := form.Actor(q, h.masker)
	var out *config.Applied
	if err = cmp.Or(err, h.checkConfirmation(q)); err == nil {
		out, err = h.keys.Replace(q.Context(), who, form.Tenant(q), r)
	}
	if err != nil && r.In(who.By.Note) {
		q.Params.Set("note", "***") // the note may contain the value, and rejected requests are audited too
	}
	return out, err
}

func (h *keyHandlers) setSecret(q *middleware.Request) (any, error) {
	f, who := form.Of(q), form.Actor(q, h.masker)
	x := &replace.Secret{Config: f.ConfigKeyV3(), Type: f.Text("type"), Key: strings.TrimSpace(f.Text("key")), Value: f.Declared("secretValue", "String")}
	if x.In(who.By.Note) {
		defer q.Params.Set("note", "***") // rejected requests are audited too
	}
	if err := cmp.Or(f.Err, h.checkConfirmation(q)); err != nil {
		return nil, err
	}
	return h.keys.SetSecret(q.Context(), who, x)
}

func parseKeyCopy(q *middleware.Request, f *form.Form) *replace.Transfer {
	target := replace.Copy{Namespace: service.NamespaceID(form.Tenant(q)), Group: f.FullText("groupName"), DataID: f.FullText("dataId")}
	t := &replace.Transfer{Source: target, Target: target}
	t.Source.Namespace = f.FullText("sourceNamespaceId")
	t.Source.Group, t.Source.DataID = cmp.Or(f.Text("sourceGroupName"), target.Group), cmp.Or(f.Text("sourceDataId"), target.DataID)
	return t
}

func (h *keyHandlers) compare(q *middleware.Request) (any, error) {
	f := form.Of(q)
	t := parseKeyCopy(q, &f)
	if f.Err != nil {
		return nil, f.Err
	}
	return h.keys.Compare(q.Context(), form.Actor(q, h.masker), t)
}

func parseKeySelection(q *middleware.Request) (*replace.Transfer, error) {
	f := form.Of(q)
	t := parseKeyCopy(q, &f)
	t.Source.MD5, t.Target.MD5 = f.FullText("sourceMd5"), f.FullText("targetMd5")
	if json.Unmarshal([]byte(f.FullText("keys")), &t.Paths) != nil {
		f.Keep(service.Errorf(service.BadParam, "keys must be a JSON array of paths").Because("not_json").At("keys"))
	}
	return t, f.Err
}

func (h *keyHandlers) previewCopy(q *middleware.Request) (any, error) {
	t, err := parseKeySelection(q)
	if err != nil {
		return nil, err
	}
	return h.keys.PreviewCopy(q.Context(), form.Actor(q, h.masker), t)
}

func (h *keyHandlers) copyKeys(q *middleware.Request) (any, error) {
	t, err := parseKeySelection(q)
	if err = cmp.Or(err, h.checkConfirmation(q)); err != nil {
		return nil, err
	}
	return h.keys.Copy(q.Context(), form.Actor(q, h.masker), t)
}

// maxCheckBody allows two percent-encoded texts.
const maxCheckBody = 2*3*keypaths.MaxText + 4096

// rewriteCheck is the result of comparing the values of rewritten content with its source.
type rewriteCheck struct {
	Valid     bool     `json:"valid"`   // the content has no syntax error
	Checked   bool     `json:"checked"` // all texts could be parsed into keys
	Conflicts []string `json:"conflicts"`
}

func checkRewrite(q *middleware.Request) (any, error) {
	f := form.Of(q)
	format, base, content := keypaths.Format(f.Text("type"), f.Text("dataId")), f.Text("baseContent"), f.Text("content")
	if f.Err != nil {
		return nil, f.Err
	}
	keys, err := keypaths.MergeConflicts(format, base, base, base, content)
	return rewriteCheck{len(keypaths.Check(format, "", content)) == 0, err == nil, append([]string{}, keys...)}, nil
}

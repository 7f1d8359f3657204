package configs

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
)

// archiveAPI handles config export, import and cloning.
type archiveAPI struct{ Deps }

// export returns the export handler. v2 selects the newer archive format.
func (a *archiveAPI) export(v2 bool) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		f := form.Of(q)
		if _, ok := q.Params.Lookup("ids"); !ok {
			q.Params.Set("ids", "")
		}
		e := config.Export{
			IDs: f.IDs("ids"), Tenant: form.Tenant(q), Group: f.Text("group"), DataID: f.Text("dataId"), AppName: f.Text("appName"),
		}
		if f.Err != nil {
			return nil, f.Err
		}
		return a.downloadArchive(q, e, v2)
	}
}

// downloadArchive responds with a ZIP archive of the configs that selection matches.
func (a *archiveAPI) downloadArchive(q *middleware.Request, selection config.Export, v2 bool) (any, error) {
	x, err := a.Config.Export(q.Context(), selection, form.Permit(q, auth.Read))
	if err != nil {
		return nil, err
	}
	return dialect.Download(q, a.Log, "nacos_config_export_"+time.Now().Format("20060102150405")+".zip", func(w io.Writer) error {
		return x.WriteTo(q.Context(), w, v2, form.Secrets(q, a.Masker).Show)
	})
}

// exportFiltered responds with a ZIP archive of configs. With query=true it exports every config
// that matches the console's list filter. Otherwise it reads the parameters of a v3 export request.
func (a *archiveAPI) exportFiltered(q *middleware.Request) (any, error) {
	f := form.Of(q)
	if !f.Bool("query", false) {
		return a.exportV3(q)
	}
	filter := f.ConfigFilter()
	if f.Err != nil {
		return nil, f.Err
	}
	found, err := a.catalog().FindIn(q.Context(), q.Viewer(), form.Secrets(q, a.Masker), &filter, form.Tenant(q))
	if err != nil {
		return nil, err
	}
	e := config.Export{}
	for _, x := range found {
		e.IDs = append(e.IDs, x.About().ID)
	}
	if len(e.IDs) == 0 { // an empty list would export everything
		return nil, service.Errorf(service.NotFound, "no configs match the filter").Because("nothing_matches")
	}
	return a.downloadArchive(q, e, true)
}

// importFile publishes the configs in an uploaded archive.
func (a *archiveAPI) importFile(q *middleware.Request) (any, error) {
	f := form.Of(q)
	policy := parsePolicy(q, &f)
	path := q.Gin.FullPath()
	isOwn := strings.HasSuffix(path, "/dry-run") || strings.HasSuffix(path, "/propose") // Nacos does not have these variants of the endpoint
	var secrets *config.SecretsChoice
	if isOwn {
		secrets = new(f.SecretsChoice())
	}
	if f.Err != nil {
		return nil, f.Err
	}
	file, ok := q.Params.File("file")
	if !ok {
		return importFailed(100005, msgEmptyArchive, struct{}{}), nil
	}
	tenant := q.Params.Get("namespace")
	t := a.Config.Touched()
	out, err := a.Config.Import(q.Context(), config.Namespace(tenant), file, config.Importing{
		Policy: policy, By: form.Author(q, "src_user"), May: t.Watch(form.PermitRequested(q, auth.Write)), Look: mask.Reject, Secrets: secrets,
	})
	q.Before, q.After = t.Before(), t.After()
	if isOwn && isArchiveError(err) {
		return nil, convertArchiveError(err)
	}
	for i := 0; out != nil && i < len(out.Unrecognized); i++ {
		out.Unrecognized[i] = config.Entry{Name: nacosItemName(out.Unrecognized[i])}
	}
	return importResult(out, err, "import success")
}

func isArchiveError(err error) bool {
	archiveErr, _ := errors.AsType[*config.ArchiveError](err)
	return archiveErr != nil
}

// nacosItemName describes a skipped entry as Nacos does.
func nacosItemName(e config.Entry) string {
	switch e.Reason {
	case config.SkipUnlisted:
		return msgUnlisted + e.File
	case config.SkipMissing:
		return msgMissing + e.File
	case config.SkipNoGroup, config.SkipNested, config.SkipInvalidName:
		return e.File
	default:
		return e.Name
	}
}

// clone copies the configs listed in the request body into the target namespace.
func (a *archiveAPI) clone(q *middleware.Request) (any, error) {
	mayRead := func(k config.Key) error { return form.Secrets(q, a.Masker).MayCopy(q.Context(), a.Config, k, q.May) }
	f := form.Of(q)
	tenant, policy := f.Declared("tenant", "String"), parsePolicy(q, &f)
	if f.Err != nil {
		return nil, f.Err
	}
	chosen, err := parseCloneBody(q.HTTP().Body)
	if err != nil {
		return nil, err
	}
	author := form.Author(q, "src_user")
	if middleware.FromConsole(q) { // the Pharos console must satisfy the namespace's write policy
		author.Note, err = form.Signed(q).Note, a.checkWritePolicy(q, config.Namespace(tenant))
	}
	if err != nil {
		return nil, err
	}
	t := a.Config.Touched()
	out, err := a.Config.Clone(q.Context(), config.Namespace(tenant), chosen, policy, author, mayRead, t.Watch(form.Permit(q, auth.Write)))
	q.Before, q.After = t.Before(), t.After()
	return importResult(out, err, "Clone Completed Successfully")
}

// Limits on one clone request: its body in bytes, and its number of configs.
const (
	maxCloneBody     = 4 << 20
	maxClonedConfigs = 10_000
)

// parseCloneBody parses the list of configs to clone. An ID may be a JSON number or string.
func parseCloneBody(body io.Reader) ([]config.Chosen, error) {
	var in []struct {
		ID     json.Number `json:"cfgId"`
		DataID string      `json:"dataId"`
		Group  string      `json:"group"`

		// The admin API uses different names for the same fields.
		AdminID     json.Number `json:"configId"`
		AdminDataID string      `json:"targetDataId"`
		AdminGroup  string      `json:"targetGroupName"`
	}
	b, err := io.ReadAll(io.LimitReader(body, maxCloneBody+1))
	if err == nil && len(b) > maxCloneBody {
		return nil, service.Errorf(service.TooLarge, "the request body is larger than %d bytes", maxCloneBody).
			Because("request_too_large", "limit", maxCloneBody)
	}
	if err == nil {
		err = json.Unmarshal(b, &in)
	}
	if err != nil {
		return nil, service.Wrap(service.Internal, err, "JSON parse error")
	}
	if len(in) > maxClonedConfigs {
		return nil, service.Errorf(service.TooLarge, "a clone is limited to %d configs", maxClonedConfigs).
			Because("selection_too_large", "limit", maxClonedConfigs)
	}
	out := make([]config.Chosen, 0, len(in))
	for _, c := range in {
		id, err := cmp.Or(c.ID, c.AdminID).Int64()
		if err != nil {
			return nil, service.Wrap(service.Internal, err, "JSON parse error")
		}
		out = append(out, config.Chosen{ID: id, DataID: cmp.Or(c.DataID, c.AdminDataID), Group: cmp.Or(c.Group, c.AdminGroup)})
	}
	return out, nil
}

// parsePolicy returns the conflict policy for configs that already exist. The default is to abort.
func parsePolicy(q *middleware.Request, f *form.Form) config.Policy {
	v, ok := q.Params.Lookup("policy")
	if !ok || v == "" {
		return config.Abort
	}
	switch p := config.Policy(strings.TrimSpace(v)); p {
	case config.Abort, config.Skip, config.Overwrite:
		return p
	}
	f.Keep(&form.ConversionError{Name: "policy", Value: v, Kind: "com.alibaba.nacos.config.server.model.SameConfigPolicy"})
	return ""
}

// Messages for an import that published nothing. Consoles display them verbatim.
const (
	msgNoNamespace  = "目标 namespace 不存在"
	msgBadMetadata  = "导入的元数据非法"
	msgEmptyArchive = "导入的文件数据为空"
	msgNoneSelected = "没有选择任何配置"
)

// Prefixes of the names of skipped entries.
const (
	msgUnlisted = "未在元数据中找到: "
	msgMissing  = "未在文件中找到: "
)

// none is the response data of an import that published nothing. Its name is published in the
// OpenAPI document.
type none struct {
	Succeeded int `json:"succCount"`
}

func importResult(out *config.Imported, err error, successMsg string) (any, error) {
	archiveErr, _ := errors.AsType[*config.ArchiveError](err)
	switch {
	case err == nil:
		return dialect.NewRest(http.StatusOK, successMsg, out), nil
	case errors.Is(err, config.ErrNoNamespace):
		return importFailed(100001, msgNoNamespace, none{}), nil
	case errors.Is(err, config.ErrMetadata):
		return importFailed(100002, msgBadMetadata, none{}), nil
	case errors.Is(err, config.ErrNoConfigs):
		return importFailed(100005, msgEmptyArchive, none{}), nil
	case archiveErr != nil:
		return importFailed(100004, archiveErr.Reason, none{}), nil //nolint:nilerr // the response body reports the failure
	case errors.Is(err, config.ErrNoneChosen):
		return importFailed(100006, msgNoneSelected, none{}), nil
	}
	return nil, err
}

func importFailed(code int, msg string, data any) dialect.RestResult {
	return dialect.NewRest(code, msg, data)
}

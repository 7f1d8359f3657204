package configs

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/config/mask"
)

// importPlan is the result of an import dry run.
type importPlan struct {
	Namespace    string         `json:"namespaceId"`
	Exists       bool           `json:"exists"`
	Items        []plannedItem  `json:"items"`
	Unrecognized []string       `json:"unrecognized"` // the skipped files with their reasons, in English
	Skipped      []config.Entry `json:"skipped"`
	Counts       map[string]int `json:"counts"`

	Preview      *service.Preview `json:"preview,omitempty"`      // the dry run with the policy OVERWRITE
	PreviewError string           `json:"previewError,omitempty"` // the reason why that import would be rejected
}

// plannedItem describes what an import would do with one archived config.
type plannedItem struct {
	Group   string  `json:"groupName"`
	DataID  string  `json:"dataId"`
	Type    string  `json:"type"`
	Size    int     `json:"size"`
	State   string  `json:"state" enum:"different,new,same"`
	Content *string `json:"content"`
	Current *string `json:"current"`
	May     bool    `json:"may"` // the caller may write the config

	Warnings []service.Warning `json:"warnings,omitempty"`
}

// Limits on the content in an importPlan, in bytes: per config and in total.
const (
	maxPreviewBytes      = 64 << 10
	maxPreviewTotalBytes = 4 << 20
)

// Values of plannedItem.State, which compare an archived config with the existing one.
const (
	importStateNew       = "new"
	importStateSame      = "same"
	importStateDifferent = "different"
)

func (a *consoleWriteAPI) previewImport(q *middleware.Request) (any, error) {
	file, ok := q.Params.File("file")
	if !ok {
		return nil, service.Errorf(service.ParamMissing, "Required parameter 'file' is not present").Because("required").At("file")
	}
	f := form.Of(q)
	ns, secrets := form.Tenant(q), f.SecretsChoice()
	if f.Err != nil {
		return nil, f.Err
	}
	checkReadable := func(k config.Key) error {
		if !q.Sees(config.Resource(k)) {
			return service.Errorf(service.Forbidden, "no permission to read this config").Because("no_read_permission")
		}
		return nil
	}
	out := importPlan{Namespace: service.NamespaceID(ns), Items: []plannedItem{}, Counts: map[string]int{importStateNew: 0, importStateSame: 0, importStateDifferent: 0}}
	budget := maxPreviewTotalBytes
	summary, err := a.Config.ListArchive(q.Context(), ns, file, checkReadable, func(c *config.ArchiveItem) {
		item := plannedItem{Group: c.Key.Group, DataID: c.Key.DataID, Type: c.Type, Size: len(c.Content), State: importStateNew, May: q.Allows(config.Resource(c.Key), auth.Write)}
		switch {
		case c.Same:
			item.State = importStateSame
		case c.Exists:
			item.State = importStateDifferent
			budget -= a.addDiffContent(q, c, &item, budget)
		}
		out.Counts[item.State]++
		out.Items = append(out.Items, item)
	})
	if err != nil {
		return nil, convertArchiveError(err)
	}
	out.Exists, out.Skipped, out.Unrecognized = summary.Exists, append([]config.Entry{}, summary.Unrecognized...), []string{}
	for _, e := range summary.Unrecognized {
		out.Unrecognized = append(out.Unrecognized, e.Name)
	}
	if a.Previews != nil {
		a.addPreview(q, file, secrets, &out)
	}
	return out, nil
}

// addPreview runs the import as a dry run, and adds its effects and warnings to the plan.
func (a *consoleWriteAPI) addPreview(q *middleware.Request, file config.Source, secrets config.SecretsChoice, plan *importPlan) {
	actor := changerequest.Actor{Viewer: q.Viewer(), Secrets: form.Secrets(q, a.Masker), Address: q.Address()}
	p, err := a.Previews.OfImport(q.Context(), actor, form.Tenant(q), file, secrets, mask.Reject)
	if err != nil {
		plan.PreviewError = err.Error()
		if e, ok := errors.AsType[*service.Error](err); ok {
			plan.PreviewError = e.Msg // without the internal cause
		}
		return
	}
	warnings := map[config.Named][]service.Warning{}
	for i := range p.Effects {
		name := config.Named{Group: p.Effects[i].Group, DataID: p.Effects[i].Name}
		warnings[name] = append(warnings[name], p.Effects[i].Warnings...)
	}
	for i := range plan.Items {
		item := &plan.Items[i]
		item.Warnings = warnings[config.Named{Group: item.Group, DataID: item.DataID}]
	}
	plan.Preview = p
}

// addDiffContent adds the archived and the current content to item, if neither exceeds
// maxPreviewBytes and together they fit in budget. It returns the number of bytes added.
func (a *consoleWriteAPI) addDiffContent(q *middleware.Request, c *config.ArchiveItem, item *plannedItem, budget int) int {
	if len(c.Content) > min(budget, maxPreviewBytes) {
		return 0
	}
	now, err := a.Config.Detail(q.Context(), c.Key)
	if err != nil || now == nil || len(now.Content) > maxPreviewBytes || len(c.Content)+len(now.Content) > budget {
		return 0
	}
	item.Content, item.Current = &c.Content, form.Secrets(q, a.Masker).ShowAny(c.Key, &now.Content)
	return len(c.Content) + len(now.Content)
}

// importFile imports an archive.
func (a *consoleWriteAPI) importFile(q *middleware.Request) (any, error) {
	f := form.Of(q)
	policy, secrets := parsePolicy(q, &f), f.SecretsChoice()
	if err := cmp.Or(f.Err, a.checkWritePolicy(q, form.Tenant(q))); err != nil {
		return nil, err
	}
	file, ok := q.Params.File("file")
	if !ok {
		return nil, service.Errorf(service.ParamMissing, "Required parameter 'file' is not present").Because("required").At("file")
	}
	t := a.Config.Touched()
	out, err := a.Config.Import(q.Context(), form.Tenant(q), file, config.Importing{
		Policy: policy, By: form.Signed(q), May: t.Watch(form.PermitRequested(q, auth.Write)), Look: mask.Reject, Secrets: &secrets,
	})
	q.Before, q.After = t.Before(), t.After()
	switch {
	case errors.Is(err, config.ErrNoNamespace):
		return nil, service.Errorf(service.NamespaceMissing, "namespace not found").Because("namespace_missing")
	case err != nil:
		return nil, convertArchiveError(err)
	}
	return out, nil
}

// convertArchiveError converts the error for an invalid archive to a 400 error. It returns other
// errors unchanged.
func convertArchiveError(err error) error {
	archiveErr, ok := errors.AsType[*config.ArchiveError](err)
	if !ok {
		return err
	}
	refusal := dialect.Refuse(http.StatusBadRequest, service.BadParam, "invalid", archiveErr.Reason)
	refusal.Params = archiveErr.Params
	return refusal
}

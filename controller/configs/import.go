package configs

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
)

// importPlan is the result of an import dry run.
type importPlan struct {
	Namespace    string         `json:"namespaceId"`
	Exists       bool           `json:"exists"`
	Items        []plannedItem  `json:"items"`
	Unrecognized []string       `json:"unrecognized"`
	Counts       map[string]int `json:"counts"`
}

type plannedItem struct {
	Group   string  `json:"groupName"`
	DataID  string  `json:"dataId"`
	Type    string  `json:"type"`
	Size    int     `json:"size"`
	State   string  `json:"state"`
	Content *string `json:"content"`
	Current *string `json:"current"`
	May     bool    `json:"may"`
}

// Limits on the content in an importPlan, in bytes: per config and in total.
const (
	maxPlanned    = 64 << 10
	maxPlannedAll = 4 << 20
)

// Values of plannedItem.State, which compare an archived config with the existing one.
const (
	planNew       = "new"
	planSame      = "same"
	planDifferent = "different"
)

func (a *editor) previewImport(q *middleware.Request) (any, error) {
	file, ok := q.Params.File("file")
	if !ok {
		return nil, service.Errorf(service.ParamMissing, "Required parameter 'file' is not present")
	}
	ns := form.Tenant(q)
	seen := func(k config.Key) error {
		if !q.Sees(config.Resource(k)) {
			return service.Errorf(service.Forbidden, "no permission to read this config")
		}
		return nil
	}
	out := importPlan{Namespace: service.NamespaceID(ns), Items: []plannedItem{}, Counts: map[string]int{planNew: 0, planSame: 0, planDifferent: 0}}
	room := maxPlannedAll
	plan, err := a.Config.PlanImport(q.Context(), ns, file, seen, func(c *config.Planned) {
		item := plannedItem{Group: c.Key.Group, DataID: c.Key.DataID, Type: c.Type, Size: len(c.Content), State: planNew, May: q.Allows(config.Resource(c.Key), auth.Write)}
		switch {
		case c.Same:
			item.State = planSame
		case c.Exists:
			item.State = planDifferent
			room -= a.showBoth(q, c, &item, room)
		}
		out.Counts[item.State]++
		out.Items = append(out.Items, item)
	})
	if err != nil {
		return nil, archiveRefusal(err)
	}
	out.Exists, out.Unrecognized = plan.Exists, dialect.NotNull(plan.Unrecognized)
	return out, nil
}

// addDiffContent adds the archived and the current content to item if both fit in budget. It
// returns the number of bytes added.
func (a *editor) showBoth(q *middleware.Request, c *config.Planned, item *plannedItem, room int) int {
	if len(c.Content) > min(room, maxPlanned) {
		return 0
	}
	now, err := a.Config.Detail(q.Context(), c.Key)
	if err != nil || now == nil || len(now.Content) > maxPlanned || len(c.Content)+len(now.Content) > room {
		return 0
	}
	item.Content, item.Current = &c.Content, form.Secrets(q, a.Masker).ShowAny(c.Key, &now.Content)
	return len(c.Content) + len(now.Content)
}

// The minimum interval between progress lines of an import, and the timeout for writing one.
const (
	progressEvery = 100 * time.Millisecond
	progressWrite = 10 * time.Second
)

// progressWriter streams NDJSON progress lines ahead of the response body. A request that finishes
// quickly gets none.
type progress struct {
	q    *middleware.Request
	last time.Time
}

// report writes a progress line unless the previous one is too recent. It ignores write errors, so
// the import continues if the client disconnects.
func (p *progress) tell(done, of int) {
	if time.Since(p.last) < progressEvery {
		return
	}
	p.last = time.Now()
	w := p.q.Gin.Writer
	if !w.Written() {
		dialect.NoStore(p.q)
		w.Header().Set("Content-Type", "application/x-ndjson")
		w.Header().Set("X-Accel-Buffering", "no")
	}
	b, err := json.Marshal(map[string]int{"done": done, "of": of})
	if err != nil {
		return
	}
	conn := http.NewResponseController(w)
	_ = conn.SetWriteDeadline(p.last.Add(progressWrite)) // test writers do not support deadlines
	_, _ = w.Write(append(b, '\n'))
	_ = conn.Flush()
	_ = conn.SetWriteDeadline(time.Time{})
}

// importFile imports an archive and streams its progress. The HTTP status is sent with the first
// line, so clients must read the result from the last line.
func (a *editor) importFile(q *middleware.Request) (any, error) {
	f := form.Of(q)
	policy := policyOf(q, &f)
	if err := cmp.Or(f.Err, a.consent(q, form.Tenant(q))); err != nil {
		return nil, err
	}
	file, ok := q.Params.File("file")
	if !ok {
		return nil, service.Errorf(service.ParamMissing, "Required parameter 'file' is not present")
	}
	t, p := a.Config.Touched(), progress{q: q, last: q.Arrived}
	out, err := a.Config.Import(q.Context(), form.Tenant(q), file, config.Importing{
		Policy: policy, By: form.Signed(q), May: t.Watch(form.PermitRequested(q, auth.Write)), Look: whole, Tell: p.tell,
	})
	q.Before, q.After = t.Before(), t.After()
	switch {
	case errors.Is(err, config.ErrNoNamespace):
		return nil, service.Errorf(service.NamespaceMissing, "namespace not found")
	case err != nil:
		return nil, archiveRefusal(err)
	}
	return out, nil
}

// convertArchiveError converts the error for an invalid archive to a 400 error. It returns other
// errors unchanged.
func archiveRefusal(err error) error {
	unusable, _ := errors.AsType[*config.ArchiveError](err)
	switch {
	case unusable != nil:
		return dialect.Refuse(http.StatusBadRequest, service.BadParam, "invalid", unusable.Reason)
	case errors.Is(err, config.ErrNoConfigs):
		return dialect.Refuse(http.StatusBadRequest, service.BadParam, "invalid", "the archive contains no configs")
	case errors.Is(err, config.ErrMetadata):
		return dialect.Refuse(http.StatusBadRequest, service.BadParam, "invalid", "the archive's metadata file is invalid")
	}
	return err
}

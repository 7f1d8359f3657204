package configs

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

// editor changes configs for the console of Pharos. Its writes say which state they are
// based on.
type editor struct{ Deps }

// expectOf returns what the writer has seen: a digest, absent or any.
func expectOf(f *form.Form) string { return strings.ToLower(strings.TrimSpace(f.FullText("expect"))) }

// consent returns an error if the policy of a namespace requires more than the caller has
// given.
func (d Deps) consent(q *middleware.Request, tenant string) error {
	in := []string{tenant}
	return d.Namespaces.Check(q.Context(), form.Consent(q), in, in)
}

// answer returns the result of a write. If others were first, the console gets the present
// state to merge it.
func (a *editor) answer(q *middleware.Request, k config.Key, v any, err error) (any, error) {
	late, ok := errors.AsType[*config.OvertakenError](err)
	if !ok {
		return v, err
	}
	late.Now.Content = form.Secrets(q, a.Masker).Show(k, late.Now.Content)
	e := dialect.Refuse(http.StatusConflict, service.Conflict, "conflict", late.Error())
	e.Data = map[string]any{"current": late.Now}
	return nil, e
}

// written is answer for a publish, whose digest the audit log records.
func (a *editor) written(q *middleware.Request, k config.Key, p *config.Published, err error) (any, error) {
	if err == nil {
		q.After = p.MD5
	}
	return a.answer(q, k, p, err)
}

// publish publishes a config or a gray copy.
func (a *editor) publish(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.CheckedConfigKey()
	if err != nil {
		return nil, err
	}
	if err := checkNamesV3(q); err != nil && !a.NoParamCheck {
		return nil, err
	}
	p := config.Publish{Key: k, Content: f.FullText("content"), BetaIPs: f.Text("betaIps"), Tag: f.Text("tag"), BaseMD5: f.Text("baseMd5"), By: form.Signed(q)}
	p.AppName, p.Desc, p.Type, p.Tags = f.TextOrNil("appName"), f.TextOrNil("desc"), f.TextOrNil("type"), f.TextOrNil("tags")
	expect := expectOf(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	if err := cmp.Or(whole(p.Content), a.consent(q, k.Tenant)); err != nil {
		return nil, err
	}
	if p.BetaIPs, err = a.Listeners.ResolveTarget(q.Context(), k, p.BetaIPs); err != nil {
		return nil, err
	}
	q.Before = a.Config.MD5(k, config.GrayName(p.Tag, p.BetaIPs))
	out, err := a.Config.PublishExpecting(q.Context(), p, expect)
	return a.written(q, k, out, err)
}

// remove removes a config.
func (a *editor) remove(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.CheckedConfigKey()
	if err != nil {
		return nil, err
	}
	expect := expectOf(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	if err := a.consent(q, k.Tenant); err != nil {
		return nil, err
	}
	q.Before = a.Config.MD5(k, "")
	err = a.Config.RemoveExpecting(q.Context(), k, expect, form.Signed(q))
	return a.answer(q, k, err == nil, err)
}

// removeGray removes a gray copy.
func (a *editor) removeGray(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.CheckedConfigKey()
	if err != nil {
		return nil, err
	}
	name := f.FullText("name")
	if f.Err != nil {
		return nil, f.Err
	}
	if err := a.consent(q, k.Tenant); err != nil {
		return nil, err
	}
	q.Before = a.Config.MD5(k, name)
	return true, a.Config.RemoveGray(q.Context(), k, name, "", form.Signed(q))
}

// promote publishes a gray copy as the formal one.
func (a *editor) promote(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.CheckedConfigKey()
	if err != nil {
		return nil, err
	}
	name, expect, seen := f.FullText("name"), expectOf(&f), f.Text("expectGray")
	if f.Err != nil {
		return nil, f.Err
	}
	if err := a.consent(q, k.Tenant); err != nil {
		return nil, err
	}
	q.Before = a.Config.MD5(k, "")
	out, err := a.Config.Promote(q.Context(), k, name, seen, expect, form.Signed(q))
	return a.written(q, k, out, err)
}

// restore publishes a former version again.
func (a *editor) restore(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.CheckedConfigKey()
	if err != nil {
		return nil, err
	}
	nid, expect := f.Long("nid"), expectOf(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	if err := a.consent(q, k.Tenant); err != nil {
		return nil, err
	}
	q.Before = a.Config.MD5(k, "")
	out, err := a.Config.Restore(form.HistoryContext(q), k, nid, expect, form.Signed(q))
	return a.written(q, k, out, err)
}

// maxRepush limits the connections of one call.
const maxRepush = 1000

// connectionsOf returns the addresses of connections.
func connectionsOf(f *form.Form) []string {
	var out []string
	for c := range strings.SplitSeq(f.FullText("connections"), ",") {
		if c = strings.TrimSpace(c); c != "" && len(out) <= maxRepush {
			out = append(out, c)
		}
	}
	if len(out) > maxRepush {
		f.Fail(service.BadParam, "connections is limited to %d addresses", maxRepush)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// repush notifies clients of a config again, on whichever node they listen.
func (a *editor) repush(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.CheckedConfigKey()
	if err != nil {
		return nil, err
	}
	wanted := connectionsOf(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	return a.Listeners.Repush(q.Context(), k, wanted), nil
}

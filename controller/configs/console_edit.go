package configs

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/apply"
	"github.com/pharos-registry/pharos/service/governance/rollout"
)

// consoleWriteAPI handles the Pharos console's config writes. Most use optimistic concurrency: the
// request names the version that it is based on.
type consoleWriteAPI struct {
	Deps

	guards *rollout.Configs // may be nil
	files  *apply.Service
}

// parseExpect returns the write's precondition from the "expect" parameter: the MD5 that the config
// must have, "absent" if it must not exist, or "any".
func parseExpect(f *form.Form) string {
	return strings.ToLower(strings.TrimSpace(f.FullText("expect")))
}

// checkWritePolicy returns an error if the request does not satisfy the namespace's write policy,
// such as a required confirmation or note.
func (d Deps) checkWritePolicy(q *middleware.Request, tenant string) error {
	in := []string{tenant}
	return d.Namespaces.Check(q.Context(), form.Consent(q), in, in)
}

// writeResult returns the result of a write. It converts a conflict to a 409 error with the current
// version, so that the console can merge. A caller who may not read the config gets no content.
func (a *consoleWriteAPI) writeResult(q *middleware.Request, k config.Key, v any, err error) (any, error) {
	conflict, ok := errors.AsType[*config.OvertakenError](err)
	if !ok {
		return v, err
	}
	if !q.Viewer().Sees(config.Resource(k)) {
		conflict.Now.Content = ""
	}
	conflict.Now.Content = form.Secrets(q, a.Masker).Show(k, conflict.Now.Content)
	e := dialect.Refuse(http.StatusConflict, service.Conflict, "conflict", conflict.Error()).Because("changed")
	e.Data = map[string]any{"current": conflict.Now}
	return nil, e
}

// publishResult returns the result of a publish, with a conflict converted to a 409 error. On
// success it records the new MD5 for the audit log.
func (a *consoleWriteAPI) publishResult(q *middleware.Request, k config.Key, p *config.Published, err error) (any, error) {
	if err == nil {
		q.After = p.MD5
	}
	return a.writeResult(q, k, p, err)
}

// publish publishes a config or a canary version of it.
func (a *consoleWriteAPI) publish(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	if err := a.checkNamesV3(q); err != nil && !a.NoParamCheck {
		return nil, err
	}
	p := config.Publish{Key: k, Content: f.FullText("content"), BetaIPs: f.Text("betaIps"), Tag: f.Text("tag"), BaseMD5: f.Text("baseMd5"), By: form.Signed(q)}
	p.AppName, p.Desc, p.Type, p.Tags = f.TextOrNil("appName"), f.TextOrNil("desc"), f.TextOrNil("type"), f.TextOrNil("tags")
	expect := parseExpect(&f)
	return a.publishGuarded(q, &f, k, p.Tag, &p.BetaIPs, func(ctx context.Context) (*config.Published, error) {
		filled := p
		expect, err := a.files.FillPublish(ctx, &filled, expect)
		if err != nil {
			return nil, err
		}
		return a.Config.PublishExpecting(ctx, filled, expect)
	})
}

// remove deletes a config if it matches the precondition.
func (a *consoleWriteAPI) remove(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	expect := parseExpect(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	if err := a.checkWritePolicy(q, k.Tenant); err != nil {
		return nil, err
	}
	q.Before = a.Config.MD5(k, "")
	err = a.Config.RemoveExpecting(q.Context(), k, expect, form.Signed(q))
	return a.writeResult(q, k, err == nil, err)
}

// removeGray deletes a canary version, which aborts its rollout.
func (a *consoleWriteAPI) removeGray(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	name := f.FullText("name")
	if f.Err != nil {
		return nil, f.Err
	}
	if err := a.checkWritePolicy(q, k.Tenant); err != nil {
		return nil, err
	}
	q.Before = a.Config.MD5(k, name)
	return true, a.Config.RemoveGray(q.Context(), k, name, "", form.Signed(q))
}

// promote publishes a canary version to all clients.
func (a *consoleWriteAPI) promote(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	name, expect, seen := f.FullText("name"), parseExpect(&f), f.Text("expectGray")
	if f.Err != nil {
		return nil, f.Err
	}
	if err := a.checkWritePolicy(q, k.Tenant); err != nil {
		return nil, err
	}
	q.Before = a.Config.MD5(k, "")
	out, err := a.Config.Promote(q.Context(), k, name, seen, expect, form.Signed(q))
	return a.publishResult(q, k, out, err)
}

// restore republishes an earlier version.
func (a *consoleWriteAPI) restore(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	nid, expect, secrets := f.Long("nid"), parseExpect(&f), f.SecretsChoice()
	if f.Err != nil {
		return nil, f.Err
	}
	if err := a.checkWritePolicy(q, k.Tenant); err != nil {
		return nil, err
	}
	q.Before = a.Config.MD5(k, "")
	out, err := a.Config.Restore(form.HistoryContext(q), k, nid, expect, secrets, form.Signed(q))
	return a.publishResult(q, k, out, err)
}

// maxRepushConnections limits the connections in one request to resend a notification.
const maxRepushConnections = 1000

// parseConnections returns the addresses in the "connections" parameter, sorted and without
// duplicates.
func parseConnections(f *form.Form) []string {
	var out []string
	for c := range strings.SplitSeq(f.FullText("connections"), ",") {
		c = strings.TrimSpace(c)
		if c != "" && len(out) <= maxRepushConnections {
			out = append(out, c)
		}
	}
	if len(out) > maxRepushConnections {
		f.Keep(service.Errorf(service.BadParam, "connections is limited to %d addresses", maxRepushConnections).
			Because("selection_too_large", "limit", maxRepushConnections).At("connections"))
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// repush resends a config's change notification to its listeners on any node.
func (a *consoleWriteAPI) repush(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, err := f.StoredConfigKey(a.Config)
	if err != nil {
		return nil, err
	}
	wanted := parseConnections(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	return a.Listeners.Repush(q.Context(), k, wanted), nil
}

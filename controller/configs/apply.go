package configs

import (
	"cmp"
	"encoding/json"
	"net/http"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/apply"
)

// changeSetAPI handles requests that apply several config changes together.
type changeSetAPI struct {
	Deps

	applier *config.Applier
	files   *apply.Service
}

// ApplyRoutes returns the change set routes. The dry run has its own path because an older server
// would ignore a dry-run parameter and publish.
func ApplyRoutes(d Deps, applier *config.Applier, files *apply.Service) []middleware.Route {
	const encoded = 3*config.MaxChangeSetLen + 16384 // each byte may be percent-encoded
	a := &changeSetAPI{d, applier, files}
	return middleware.DeclareSafe(safeParams, dialect.ExtRows(middleware.Config, []middleware.Route{
		{Method: http.MethodPost, Path: "/config/apply", Access: writeEach, MaxBody: encoded, Proposes: true, Action: "apply", Do: a.apply},
		{Method: http.MethodPost, Path: "/config/apply/check", Access: readEach, MaxBody: encoded, Do: a.check},
		{Method: http.MethodPost, Path: "/config/apply/unchanged", Access: writeEach, MaxBody: encoded, Do: a.recordUnchanged},
	}))
}

// parseSteps parses the "content" parameter. The audit log records only the digest of that parameter.
func (a *changeSetAPI) parseSteps(f *form.Form, tenant string) (all []config.Step) {
	content := f.FullText("content")
	// Decoding into an array limits how many steps are decoded. The extra element detects too many steps.
	var steps [config.MaxSteps + 1]*config.Step
	if len(content) > config.MaxChangeSetLen {
		f.Fail(service.TooLarge, "a change set is limited to %d MiB; apply one group at a time", config.MaxChangeSetLen>>20)
	} else if json.Unmarshal([]byte(content), &steps) != nil {
		f.Fail(service.BadParam, "content must be a JSON array of changes")
	}
	if steps[config.MaxSteps] != nil {
		f.Fail(service.TooLarge, "a change set is limited to %d changes; apply one group at a time", config.MaxSteps)
	}
	for _, s := range &steps {
		if s == nil {
			continue
		}
		all = append(all, *s)
		k := config.Key{Tenant: tenant, Group: s.Group, DataID: s.DataID}
		if !a.NoParamCheck && a.Config.UnlessStored(k, legal.ConfigKey("", k.DataID, k.Group)) != nil {
			f.Fail(service.BadParam, "config name %.400q is too long or contains characters other than letters, digits and _-.:", s.Group+"/"+s.DataID)
		}
	}
	return all
}

func (a *changeSetAPI) parseChangeSet(q *middleware.Request) (*config.ChangeSet, error) {
	f := form.Of(q)
	set := &config.ChangeSet{Tenant: form.Tenant(q), By: form.Signed(q), Unchecked: f.Flag("skipCheck", false)}
	set.Resolver = a.files.Resolver(apply.Options{Track: f.Flag("track", false), Force: f.Flag("force", false)})
	set.Steps = a.parseSteps(&f, set.Tenant)
	return set, f.Err
}

// recordUnchanged records the configs that already match their files.
func (a *changeSetAPI) recordUnchanged(q *middleware.Request) (any, error) {
	f, tenant := form.Of(q), form.Tenant(q)
	steps, prune := a.parseSteps(&f, tenant), f.Flag("prune", false)
	if f.Err != nil {
		return nil, f.Err
	}
	versions := make([]apply.Version, len(steps))
	for i := range steps {
		versions[i] = apply.Version{Group: steps[i].Group, DataID: steps[i].DataID, MD5: steps[i].Expect}
	}
	mayChange := func(k config.Key) bool { return q.Viewer().Allows(config.Resource(k), auth.Propose) }
	return true, a.files.Record(q.Context(), tenant, versions, prune, mayChange)
}

// check performs a dry run. It requires only read permission, which is all that a pull request's CI
// job has.
func (a *changeSetAPI) check(q *middleware.Request) (any, error) {
	set, err := a.parseChangeSet(q)
	if err != nil {
		return nil, err
	}
	return a.applier.Check(q.Context(), set, form.PermitRequested(q, auth.Read))
}

func (a *changeSetAPI) apply(q *middleware.Request) (any, error) {
	set, err := a.parseChangeSet(q)
	if err = cmp.Or(err, a.checkWritePolicy(q, set.Tenant)); err != nil {
		return nil, err
	}
	t := a.Config.Touched()
	out, err := a.applier.Apply(q.Context(), set, t.Watch(form.PermitRequested(q, auth.Write)))
	q.Before, q.After = t.Before(), t.After()
	return out, err
}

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
)

// changeSetAPI handles requests that apply several config changes together.
type changeSetAPI struct {
	Deps

	applier *config.Applier
}

// ApplyRoutes returns the change set routes. The dry run has its own path because an older server
// would ignore a dry-run parameter and publish.
func ApplyRoutes(d Deps, applier *config.Applier) []middleware.Route {
	const encoded = 3*config.MaxChangeSetLen + 16384 // each byte may be percent-encoded
	a := &changeSetAPI{d, applier}
	return middleware.DeclareSafe(safeParams, dialect.ExtRows(middleware.Config, []middleware.Route{
		{Method: http.MethodPost, Path: "/config/apply", Access: writeEach, MaxBody: encoded, Proposes: true, Action: "apply", Do: a.apply},
		{Method: http.MethodPost, Path: "/config/apply/check", Access: readEach, MaxBody: encoded, Do: a.check},
	}))
}

// parseChangeSet parses the steps in the "content" parameter. The audit log records only the digest
// of that parameter.
func (a *changeSetAPI) parseChangeSet(q *middleware.Request) (*config.ChangeSet, error) {
	f := form.Of(q)
	set := &config.ChangeSet{Tenant: form.Tenant(q), By: form.Signed(q), Unchecked: f.Flag("skipCheck", false)}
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
		set.Steps = append(set.Steps, *s)
		k := config.Key{Tenant: set.Tenant, Group: s.Group, DataID: s.DataID}
		f.Keep(rejectMasked(s.Content))
		if !a.NoParamCheck && a.Config.UnlessStored(k, legal.ConfigKey("", k.DataID, k.Group)) != nil {
			f.Fail(service.BadParam, "config name %.400q is too long or contains characters other than letters, digits and _-.:", s.Group+"/"+s.DataID)
		}
	}
	return set, f.Err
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

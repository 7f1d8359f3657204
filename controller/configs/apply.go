package configs

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"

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

	expanding chan struct{} // holds a value while a request has decompressed content in memory
}

const (
	maxApplyBody     = 48 << 20
	maxExpansionWait = 5 * time.Minute
)

// ApplyRoutes returns the change set routes. The dry run has its own path because an older server
// would ignore a dry-run parameter and publish.
func ApplyRoutes(d Deps, applier *config.Applier, files *apply.Service) []middleware.Route {
	a := &changeSetAPI{d, applier, files, make(chan struct{}, 1)}
	return middleware.DeclareSafe(safeParams, dialect.ExtRows(middleware.Config, []middleware.Route{
		{Method: http.MethodPost, Path: "/config/apply", Access: writeEach, MaxBody: maxApplyBody, Proposes: true, Action: "apply", Progress: middleware.OnRequest, Do: a.oneCompressedAtATime(a.apply)},
		{Method: http.MethodPost, Path: "/config/apply/check", Access: readEach, MaxBody: maxApplyBody, Progress: middleware.OnRequest, Do: a.oneCompressedAtATime(a.check)},
		{Method: http.MethodPost, Path: "/config/apply/unchanged", Access: writeEach, MaxBody: maxApplyBody, Progress: middleware.OnRequest, Do: a.oneCompressedAtATime(a.recordUnchanged)},
		{Method: http.MethodGet, Path: "/config/apply/commits", Access: readEach, Do: a.commits},
	}))
}

// oneCompressedAtATime serializes the requests with compressed content, because the memory budget of request
// bodies knows only their compressed size.
func (a *changeSetAPI) oneCompressedAtATime(do middleware.Handler) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		if f := form.Of(q); !strings.HasPrefix(f.FullText("content"), gzipPrefix) {
			return do(q)
		}
		ctx, cancel := context.WithTimeout(q.Context(), maxExpansionWait)
		defer cancel()
		select {
		case a.expanding <- struct{}{}:
			defer func() { <-a.expanding }()
			return do(q)
		case <-ctx.Done():
			return nil, service.Errorf(service.TooMany, "this node is busy with another large apply, so nothing was written; try again").Because("busy")
		}
	}
}

// gzipPrefix marks content that is compressed with gzip, and then encoded as unpadded base64url.
const gzipPrefix = "gzip:"

// expand returns the JSON in the "content" parameter. It stops decompressing just above the size limit.
func expand(content string) ([]byte, error) {
	encoded, isCompressed := strings.CutPrefix(content, gzipPrefix)
	if !isCompressed {
		return []byte(content), nil
	}
	z, err := gzip.NewReader(base64.NewDecoder(base64.RawURLEncoding, strings.NewReader(encoded)))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(z, config.MaxChangeSetLen+1))
}

// parseSteps parses the "content" parameter. The audit log records only the digest of that parameter.
func (a *changeSetAPI) parseSteps(f *form.Form, tenant string) (all []config.Step) {
	content, err := expand(f.FullText("content"))
	// Decoding into an array limits how many steps are decoded. The extra element detects too many steps.
	var steps [config.MaxSteps + 1]*config.Step
	if len(content) > config.MaxChangeSetLen {
		f.Keep(service.Errorf(service.TooLarge, "one apply is limited to %d MiB; apply one group at a time", config.MaxChangeSetLen>>20).
			Because("change_set_too_large"))
	} else if err != nil || json.Unmarshal(content, &steps) != nil {
		f.Keep(service.Errorf(service.BadParam, "content must be a JSON array of changes").Because("not_json").At("content"))
	}
	if steps[config.MaxSteps] != nil {
		f.Keep(service.Errorf(service.TooLarge, "one apply is limited to %d changes; apply one group at a time", config.MaxSteps).
			Because("selection_too_large", "limit", config.MaxSteps))
	}
	for _, s := range &steps {
		if s == nil {
			continue
		}
		all = append(all, *s)
		k := config.Key{Tenant: tenant, Group: s.Group, DataID: s.DataID}
		if !a.NoParamCheck && a.Config.UnlessStored(k, legal.ConfigKey("", k.DataID, k.Group)) != nil {
			f.Keep(service.Errorf(service.BadParam, "config name %.400q is too long or contains characters other than letters, digits and _-.:", s.Group+"/"+s.DataID).
				Because("invalid_name", "name", s.Group+"/"+s.DataID))
		}
	}
	return all
}

func parseSource(f *form.Form) *apply.Source {
	source, err := apply.ParseSource(f.Text("commit"))
	f.Keep(err)
	return source
}

// commits lists the recorded commits of a namespace for a user who can read any of its configs.
func (a *changeSetAPI) commits(q *middleware.Request) (any, error) {
	tenant := form.Tenant(q)
	if some, _ := q.Viewer().SeesIn(service.NamespaceID(tenant), auth.Config); !some {
		return []apply.Commit{}, nil
	}
	return a.files.Commits(q.Context(), tenant)
}

func (a *changeSetAPI) parseChangeSet(q *middleware.Request) (*config.ChangeSet, error) {
	f := form.Of(q)
	set := &config.ChangeSet{Tenant: form.Tenant(q), By: form.Signed(q), Unchecked: f.Flag("skipCheck", false)}
	set.Resolver = a.files.Resolver(apply.Options{Track: f.Flag("track", false), Force: f.Flag("force", false), Source: parseSource(&f)})
	set.Steps = a.parseSteps(&f, set.Tenant)
	return set, f.Err
}

// recordUnchanged records the configs that already match their files.
func (a *changeSetAPI) recordUnchanged(q *middleware.Request) (any, error) {
	f, tenant := form.Of(q), form.Tenant(q)
	steps, prune, source := a.parseSteps(&f, tenant), f.Flag("prune", false), parseSource(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	versions := make([]apply.Version, len(steps))
	for i := range steps {
		versions[i] = apply.Version{Group: steps[i].Group, DataID: steps[i].DataID, MD5: steps[i].Expect}
	}
	mayChange := func(k config.Key) bool { return q.Viewer().Allows(config.Resource(k), auth.Propose) }
	return true, a.files.Record(q.Context(), &apply.Unchanged{Tenant: tenant, Configs: versions, Prune: prune, Source: source}, mayChange)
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

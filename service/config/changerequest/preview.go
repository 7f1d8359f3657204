package changerequest

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/config/mask"
)

const (
	maxPreviewBytes  = 16 << 20        // bytes of content in one preview; further effects omit their content
	listenersTimeout = 5 * time.Second // for finding the listeners of all configs in a preview
	listenerQueries  = 16              // concurrent queries to the other nodes
)

// Preview calls the write function as a dry run and describes what it would do. As in a real
// request, write must check the caller's permissions and input. The action argument names the
// operation, and namespace is the ID to report if the write has no effect.
func (s *Service) Preview(ctx context.Context, actor Actor, action, namespace string, write func(context.Context) error) (*service.Preview, error) {
	if action != actionInstance {
		if err := s.o.Configs.CatchUp(ctx); err != nil {
			return nil, err
		}
	}
	planned := &plannedWrites{configs: s.o.Configs, changes: map[versionID]*Change{}, omitted: map[config.Key]bool{}}
	dry, plan := service.WithPlan(ctx, service.ForPreview, s.o.Configs.NewDryRunSet(planned.record))
	if err := write(dry); err != nil {
		return nil, err
	}
	all := planned.byConfig()
	if err := s.loadCurrent(ctx, all); err != nil {
		return nil, err
	}
	p := s.buildPreview(actor, action, namespace, all, plan.Secrets())
	p.EarlierSecrets = plan.EarlierSecrets()
	s.addRolloutWarnings(ctx, actor, p, all)
	s.addLeftoverWarnings(ctx, actor, action, p, all)
	others := mergeGuardEffects(p, plan.Effects())
	p.RequiresApproval = p.RequiresApproval || s.guardsRequireApproval(actor, others)
	if action == "restore" && len(all) == 1 && len(p.Effects) > 0 {
		p.Effects[0].Warnings = append(p.Effects[0].Warnings, s.rollbackWarnings(ctx, all[0])...)
	}
	p.Effects = append(p.Effects, maskMetadata(actor.Secrets, s.withInstanceEffects(actor.Viewer, others, plan))...)
	if len(p.Effects) > 0 {
		p.Namespace = cmp.Or(p.Effects[0].Namespace, namespace)
	}
	return p, nil
}

// previewOf describes the changes of a change request. An open request is compared with what clients
// receive now. Any other request is compared with the content at its submission.
func (s *Service) previewOf(ctx context.Context, actor Actor, d *Request, changes []Change, extras []config.Extra) (*service.Preview, error) {
	planned := &plannedWrites{changes: map[versionID]*Change{}}
	for _, c := range changes {
		planned.changes[versionID{d.configKey(c.Target), c.Gray}] = &c
	}
	all := planned.byConfig()
	load := s.loadSubmitted
	if d.State == Open {
		load = s.loadCurrent
	}
	if err := load(ctx, all); err != nil {
		return nil, err
	}
	p := s.buildPreview(actor, d.Action, d.Namespace, all, nil)
	p.Action = "approve"
	if d.State == Open {
		s.addRolloutWarnings(ctx, actor, p, all)
		s.addLeftoverWarnings(ctx, actor, d.Action, p, all)
		s.addProposedGuards(ctx, actor, p, d, extras)
	}
	return p, nil
}

// versionID identifies the main version of a config, or one of its canary versions.
type versionID struct {
	key     config.Key
	rollout string
}

// plannedWrites collects the config writes of a dry plan. Unlike a change request, it can span
// namespaces and has no limit on the number of configs.
type plannedWrites struct {
	configs *config.Service
	changes map[versionID]*Change
	omitted map[config.Key]bool // configs whose content was dropped to limit memory
	size    int
}

func (p *plannedWrites) record(ctx context.Context, w *config.Write) error {
	id := versionID{w.Key, w.Gray}
	c, err := applyWrite(ctx, p.configs, w, p.changes[id])
	if err != nil {
		return err
	}
	if c.isNoop() {
		delete(p.changes, id)
		return nil
	}
	p.size += len(c.Before.Content) + len(c.After.Content)
	if p.size > maxPreviewBytes {
		c.Before.omitContent()
		c.After.omitContent()
		p.omitted[w.Key] = true
	}
	p.changes[id] = c
	return nil
}

// omitContent replaces the content with its digest, which still distinguishes versions.
func (v *Version) omitContent() {
	if v.exists() {
		v.MD5 = v.digest()
		v.Content = v.MD5
	}
}

// digest returns the MD5 of the content, or "" if the version does not exist.
func (v *Version) digest() string {
	if v.MD5 == "" && v.exists() { // a row that was inserted by hand
		return config.Digest(v.Content)
	}
	return v.MD5
}

// byConfig groups the changes by config, in the order of their names.
func (p *plannedWrites) byConfig() (all []*configChange) {
	for _, id := range slices.SortedFunc(maps.Keys(p.changes), func(a, b versionID) int {
		return cmp.Or(cmp.Compare(a.key.Tenant, b.key.Tenant), cmp.Compare(a.key.Group, b.key.Group), cmp.Compare(a.key.DataID, b.key.DataID), cmp.Compare(a.rollout, b.rollout))
	}) {
		if len(all) == 0 || all[len(all)-1].key != id.key {
			all = append(all, &configChange{key: id.key, before: map[string]Version{}, omitted: p.omitted[id.key]})
		}
		c := all[len(all)-1]
		c.changes = append(c.changes, p.changes[id])
		c.before[id.rollout] = p.changes[id].Before
	}
	return all
}

// loadSubmitted sets the earlier main version of each config whose change request changes only
// rollouts. It uses the version that was stored at submission, or the current version if none was
// stored.
func (s *Service) loadSubmitted(ctx context.Context, all []*configChange) (err error) {
	for _, c := range all {
		switch first := c.changes[0]; {
		case first.Gray == "": // the main version changes, so byConfig has already set it
		case first.Stable != nil:
			c.before[""] = *first.Stable
		default: // the request did not store the main version
			if c.before[""], err = readVersion(ctx, s.o.Configs, c.key, ""); err != nil {
				return err
			}
		}
	}
	return nil
}

// loadCurrent adds the current versions and listeners of each config.
func (s *Service) loadCurrent(ctx context.Context, all []*configChange) (err error) {
	size := 0
	for _, c := range all {
		c.itemBefore = s.o.Configs.Cache().Get(c.key)
		c.itemAfter = c.itemBefore
		for _, x := range c.changes {
			c.itemAfter = s.o.Configs.Project(c.key, c.itemAfter, x.Gray, x.After.digest(), x.After.Attributes.Rule)
		}
		names := []string{""}
		for _, g := range c.itemBefore.Grays() {
			names = append(names, g.Name)
		}
		for _, name := range names {
			if _, known := c.before[name]; known {
				continue
			}
			v, err := readVersion(ctx, s.o.Configs, c.key, name)
			if err != nil {
				return err
			}
			size += len(v.Content)
			if size > maxPreviewBytes {
				v.omitContent()
				c.omitted = true
			}
			c.before[name] = v
		}
	}
	s.loadListeners(ctx, all)
	return nil
}

// loadListeners finds the listeners of each config. It lists them for configs that have rollouts.
// For the other configs, whose listeners all receive the same content, it only counts them, in one
// query. It does nothing if Options.Listeners is nil.
func (s *Service) loadListeners(ctx context.Context, all []*configChange) {
	if s.o.Listeners == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, listenersTimeout)
	defer cancel()
	incomplete := func(nodes []peers.Answer) bool {
		return slices.ContainsFunc(nodes, func(n peers.Answer) bool { return !n.OK })
	}
	var g errgroup.Group
	g.SetLimit(listenerQueries)
	var plain []*configChange
	var keys []config.Key
	for _, c := range all {
		if len(c.itemBefore.Grays())+len(c.itemAfter.Grays()) == 0 {
			plain = append(plain, c)
			keys = append(keys, c.key)
			continue
		}
		g.Go(func() error {
			lines, nodes := s.o.Listeners.ConnectedOf(ctx, c.key)
			c.setListeners(lines, incomplete(nodes))
			return nil
		})
	}
	if len(keys) > 0 {
		counts, nodes := s.o.Listeners.CountConnected(ctx, keys)
		for _, c := range plain {
			c.setListenerCount(counts[c.key], incomplete(nodes))
		}
	}
	_ = g.Wait() // the functions return no errors
}

func (c *configChange) setListeners(lines []listeners.Line, incomplete bool) {
	c.clients = &service.AffectedClients{Total: len(lines), Incomplete: incomplete}
	c.moves = map[move]int{}
	c.addresses = map[string][]string{}
	c.proxy = possibleProxy(lines)
	for i := range lines {
		v := lines[i].Viewer()
		m := c.moveOf(v)
		c.moves[m]++
		c.addresses[m.to] = append(c.addresses[m.to], v.IP)
	}
}

func (c *configChange) moveOf(v config.Viewer) move {
	return move{rolloutNameOf(c.itemBefore.View(v)), rolloutNameOf(c.itemAfter.View(v))}
}

// possibleProxy returns the address from which all of several listeners poll, if none of them has
// another address in a forwarding header. Otherwise it returns "".
func possibleProxy(lines []listeners.Line) string {
	for i := range lines {
		host, _, _ := net.SplitHostPort(lines[i].Address) // an unknown address matches no listener
		if !lines[i].Polls() || lines[i].IP != lines[0].IP || !service.SameIP(host, lines[i].IP) {
			return ""
		}
	}
	if len(lines) < 2 {
		return ""
	}
	return lines[0].IP
}

func (c *configChange) setListenerCount(total int, incomplete bool) {
	c.clients = &service.AffectedClients{Total: total, Incomplete: incomplete}
	c.moves = map[move]int{{}: total} // all listeners stay on the main version
}

// rolloutNameOf returns the rollout name of a canary version. It returns "" if c is nil or is the
// main version.
func rolloutNameOf(c *config.Copy) string {
	if c == nil {
		return ""
	}
	return c.Gray
}

func (s *Service) buildPreview(actor Actor, action, namespace string, all []*configChange, secrets []string) *service.Preview {
	p := &service.Preview{Action: action, Namespace: namespace, Effects: []service.Effect{}}
	for _, c := range all {
		onlyProposes := actor.Viewer.Rights(config.Resource(c.key)) == auth.ReadPropose
		p.RequiresApproval = p.RequiresApproval || onlyProposes || (s.o.Gate.Admit(c.key) != nil && !c.onlyAborts())
		for _, e := range c.effects(action) {
			if x := c.changeOf(""); x != nil && e.Action == "update" && s.o.RolledBackWarnings != nil {
				e.Warnings = append(s.o.RolledBackWarnings(c.key, x.After.digest()), e.Warnings...)
			}
			s.describeContent(actor, c, &e, secrets)
			p.Effects = append(p.Effects, e)
		}
	}
	return p
}

// maskEffect hides the secrets in e if the actor may not see them. If the secrets argument is not
// empty, it holds one secret's old and new value, which are then hidden even where no key marks
// them as secret.
func (a Actor) maskEffect(k config.Key, e *service.Effect, secrets []string) {
	if !a.Secrets.Hides(k) { // ShowAny records in the audit log that the actor saw the secrets
		e.Before, e.After = a.Secrets.ShowAny(k, e.Before), a.Secrets.ShowAny(k, e.After)
		return
	}
	before, after := a.Secrets.Text(k, textutil.Deref(e.Before)), a.Secrets.Text(k, textutil.Deref(e.After))
	e.SecretsDiffer = !slices.EqualFunc(before.Places, after.Places, func(x, y mask.Place) bool { return x.Value == y.Value })
	if e.Before != nil {
		after.Shown = after.MarkChanges(before)
	}
	for i, secret := range secrets {
		token := mask.Token
		if i > 0 { // the new value
			token = mask.NewToken
		}
		if secret != "" {
			before.Shown, after.Shown = hideValue(before.Shown, secret, token), hideValue(after.Shown, secret, token)
		}
	}
	if e.Before != nil {
		e.Before = &before.Shown
	}
	if e.After != nil {
		e.After = &after.Shown
	}
}

// hideValue replaces each occurrence of value in masked content by token, and leaves existing tokens intact.
func hideValue(content, value, token string) string {
	return strings.NewReplacer(mask.NewToken, mask.NewToken, mask.Token, mask.Token, value, token).Replace(content)
}

// rollbackWarnings returns a warning if the config's latest change was a rollback, and c would
// publish the content that the rollback removed. The warning is only a hint, so a failure to read
// the history is ignored.
func (s *Service) rollbackWarnings(ctx context.Context, c *configChange) []service.Warning {
	const recent = 50
	_, rows, _ := s.o.Configs.Releases(ctx, c.key, 1, recent)
	rows = slices.DeleteFunc(rows, func(r config.Release) bool { return r.Gray != "" })
	next := c.after("")
	// rows[0] is the latest change. It must have replaced the content that c would publish with older
	// content.
	if len(rows) == 0 || rows[0].MD5 == "" || rows[0].Previous != next.digest() || !appearedFirst(rows, rows[0].MD5, rows[0].Previous) {
		return nil
	}
	return []service.Warning{{
		Key:     "undoes_rollback",
		Message: "the last change was a restore, and this brings back the content that it removed; to go further back, choose an earlier version",
	}}
}

// appearedFirst reports whether a config had the content with MD5 a before it first had the content with MD5
// b. The history does not mark restores, so a change from b to a counts as a restore only if a appeared
// first. rows are sorted newest first.
func appearedFirst(rows []config.Release, a, b string) bool {
	for _, row := range slices.Backward(rows) {
		for _, md5 := range []string{row.Previous, row.MD5} {
			if md5 == a || md5 == b {
				return md5 != b
			}
		}
	}
	return false
}

package replace

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/keypaths"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/console/bulk"
)

// maxTotalBytes limits the content of a replacement, which is held in memory.
const maxTotalBytes = 32 << 20

// Chosen is a config version from a search result, with the indexes of the hits to replace.
type Chosen struct {
	Copy

	Hits []int `json:"hits"`
	// Occurrences replaces Hits if the query has a Match.
	Occurrences []int `json:"occurrences,omitempty"`
}

// Replacement is a request to replace the chosen hits of a query with a new value.
type Replacement struct {
	Query  keypaths.Query
	With   string // the new value
	Chosen []Chosen
}

// Line is one changed line, with its secrets masked.
type Line struct {
	Line   int    `json:"line"`
	Before string `json:"before"`
	After  string `json:"after"`
}

// Change is the effect of a replacement on one config version.
type Change struct {
	Copy

	Lines   []Line `json:"lines"`                                                                 // empty if the config already has the new value
	Problem string `json:"problem,omitempty" enum:"changed,format,invalid,rights,secrets,unsafe"` // the reason why the change cannot be applied; empty if it can
	Review  bool   `json:"review"`                                                                // the change requires approval
	// Outdates lists the rollouts that would lack this change to the main version, and so could no
	// longer be promoted.
	Outdates []string `json:"outdates"`

	before, after string
	typ           string
	edits         []keypaths.Edit
}

// Plan is the preview of a replacement.
type Plan struct {
	Changes []*Change `json:"changes"`
	Secret  bool      `json:"secret"` // a secret changes, so the old and new values are masked everywhere
}

// normalizeAndCheck validates r. It also sorts the chosen versions and their hits, and copies
// Occurrences to Hits if the query has a Match.
func (r *Replacement) normalizeAndCheck(configs *config.Service) error {
	if err := cmp.Or(checkQuery(r.Query), checkValue("secretReplacement", "the new value", r.With)); err != nil {
		return err
	}
	if mask.Holds(r.With) {
		return service.Errorf(service.BadParam, "the new value contains %s, the placeholder for a masked secret; enter the actual value", mask.Token).
			Because("placeholder").At("secretReplacement")
	}
	hits := 0
	for i := range r.Chosen {
		c := &r.Chosen[i]
		if r.Query.Match != keypaths.MatchValue {
			c.Hits = c.Occurrences
		}
		c.Namespace = service.NamespaceID(c.key().Tenant)
		c.Hits = slices.Compact(slices.Sorted(slices.Values(c.Hits)))
		if err := configs.CheckKey(c.key()); err != nil {
			return err
		}
		hits += len(c.Hits)
		if len(c.Hits) == 0 || c.Hits[0] < 0 || c.Hits[len(c.Hits)-1] >= maxHits {
			return service.Errorf(service.BadParam, "hits (or occurrences, if match is set) must contain the indexes of matches that the search found in that config version")
		}
	}
	slices.SortFunc(r.Chosen, func(a, b Chosen) int { return a.compare(b.Copy) })
	hasDuplicates := len(slices.CompactFunc(slices.Clone(r.Chosen), func(a, b Chosen) bool { return a.compare(b.Copy) == 0 })) < len(r.Chosen)
	if hits == 0 || hits > maxHits || hasDuplicates {
		return service.Errorf(service.BadParam, "select 1 to %d matches, and list each config version only once", maxHits).
			Because("select_some", "limit", maxHits).At("selection")
	}
	return nil
}

// Preview validates a replacement in any number of namespaces and returns its effects, without
// writing.
func (s *Service) Preview(ctx context.Context, actor *bulk.Actor, r *Replacement) (*Plan, error) {
	p, err := s.planReplacement(ctx, actor, r)
	if err != nil {
		return nil, err
	}
	for _, c := range p.Changes {
		s.addLines(c, r.Query, p.Secret)
		if c.Gray == "" && len(c.edits) > 0 {
			if err := s.addOutdatedRollouts(ctx, p, c); err != nil {
				return nil, err
			}
		}
	}
	return p, nil
}

func (s *Service) planReplacement(ctx context.Context, actor *bulk.Actor, r *Replacement) (*Plan, error) {
	if err := r.normalizeAndCheck(s.configs); err != nil {
		return nil, err
	}
	p := &Plan{}
	ctx = s.configs.ReadAhead(ctx, r.keys())
	job, totalBytes := config.JobOf(ctx), 0
	job.Expect(len(r.Chosen))
	for _, chosen := range r.Chosen {
		c, err := s.planChange(ctx, actor, r, chosen)
		if err != nil {
			return nil, err
		}
		totalBytes += max(len(c.before), len(c.after))
		if totalBytes > maxTotalBytes {
			return nil, service.Errorf(service.TooLarge, "a replacement is limited to %d MiB of content; select fewer configs", maxTotalBytes>>20).
				Because("replacement_too_large", "mib", maxTotalBytes>>20).At("selection")
		}
		if !p.Secret && len(c.edits) > 0 {
			secrets := s.masker.Spans(c.DataID, c.before)
			p.Secret = slices.ContainsFunc(c.edits, func(e keypaths.Edit) bool { return overlaps(secrets, e.From, e.To) })
		}
		job.CountChecked()
		p.Changes = append(p.Changes, c)
	}
	return p, nil
}

// keys returns the config of each chosen version.
func (r *Replacement) keys() []config.Key {
	keys := make([]config.Key, len(r.Chosen))
	for i := range r.Chosen {
		keys[i] = r.Chosen[i].key()
	}
	return keys
}

// readChosen is like readVersion, but reads a main version from the database, where a read-ahead applies.
func (s *Service) readChosen(ctx context.Context, actor *bulk.Actor, c Copy) (*config.Text, error) {
	cached := s.configs.Copy(c.key(), "")
	if c.Gray != "" || cached == nil {
		return s.readVersion(ctx, actor, c)
	}
	if err := actor.May(config.Resource(c.key()), auth.Read); err != nil {
		return nil, err
	}
	row, err := s.configs.Detail(ctx, c.key())
	if err != nil || row == nil || row.EncryptedDataKey != "" {
		return nil, err
	}
	return &config.Text{Copy: cached, Content: []byte(row.Content)}, nil
}

// readVersion checks the caller's read permission and returns a config version. It returns nil if the
// version does not exist or a client encrypted it.
func (s *Service) readVersion(ctx context.Context, actor *bulk.Actor, c Copy) (*config.Text, error) {
	if err := cmp.Or(s.configs.CheckKey(c.key()), actor.May(config.Resource(c.key()), auth.Read)); err != nil {
		return nil, err
	}
	t, err := s.configs.Text(ctx, c.key(), c.Gray)
	if t == nil || t.EncryptedKey != "" {
		return nil, err
	}
	return t, nil
}

func (s *Service) planChange(ctx context.Context, actor *bulk.Actor, r *Replacement, chosen Chosen) (*Change, error) {
	k := chosen.key()
	c := &Change{Copy: chosen.Copy, Lines: []Line{}, Outdates: []string{}}
	c.Review = s.checkApproval(k) != nil || actor.Viewer.Rights(config.Resource(k)) == auth.ReadPropose
	t, err := s.readChosen(ctx, actor, c.Copy)
	if err != nil {
		return nil, err
	}
	if t == nil || config.Digest(string(t.Content)) != c.MD5 {
		c.Problem = lockedChanged
		return c, nil
	}
	c.Problem = s.lockReason(actor, k, string(t.Content))
	if c.Problem != "" {
		return c, nil
	}
	c.before, c.typ = string(t.Content), t.Type
	after, edits, err := keypaths.Replace(t.Type, k.DataID, c.before, r.Query, chosen.Hits, r.With)
	switch {
	case err != nil:
		c.Problem = lockedUnsafe
	case !s.isValid(k, t.Type, after):
		c.Problem = lockedInvalid
	case after != c.before:
		c.after, c.edits = after, edits
	}
	return c, nil
}

func (s *Service) isValid(k config.Key, typ, content string) bool {
	return s.configs.CheckNamed(k, content) == nil && s.configs.Readable(k, typ, content)
}

// addLines fills in c.Lines, with secrets masked. If secret is set, it also masks the old and new values, and
// the other occurrences of the search value.
func (s *Service) addLines(c *Change, q keypaths.Query, secret bool) {
	if len(c.edits) == 0 {
		return
	}
	hiddenBefore, hiddenAfter := s.masker.Spans(c.DataID, c.before), s.masker.Spans(c.DataID, c.after)
	if secret {
		var oldSpans, newSpans []span
		for _, e := range c.edits {
			oldSpans, newSpans = append(oldSpans, span{e.From, e.To}), append(newSpans, span{e.NewFrom, e.NewTo})
		}
		hiddenBefore = concatSorted(hiddenBefore, append(oldSpans, valueSpans(c.typ, c.DataID, c.before, q)...))
		hiddenAfter = concatSorted(hiddenAfter, append(newSpans, valueSpans(c.typ, c.DataID, c.after, q)...))
	}
	for _, e := range c.edits {
		c.Lines = append(c.Lines, Line{textutil.LineAt(c.before, e.From), excerpt(c.before, e.From, e.To, hiddenBefore), excerpt(c.after, e.NewFrom, e.NewTo, hiddenAfter)})
	}
}

// addOutdatedRollouts fills in mainChange.Outdates. If p also changes a canary version, its new content counts.
func (s *Service) addOutdatedRollouts(ctx context.Context, p *Plan, mainChange *Change) error {
	k, format := mainChange.key(), ""
	if stable := s.configs.Copy(k, ""); stable != nil {
		format = keypaths.Format(stable.Type, k.DataID)
	}
	for _, g := range s.configs.Cache().Get(k).Grays() {
		t, err := s.configs.Text(ctx, k, g.Gray)
		if err != nil {
			return err
		}
		if t == nil {
			continue
		}
		content := string(t.Content)
		if i := slices.IndexFunc(p.Changes, func(c *Change) bool { return c.key() == k && c.Gray == g.Gray }); i >= 0 {
			content = cmp.Or(p.Changes[i].after, content)
		}
		if !config.RolloutIncludes(format, mainChange.before, mainChange.after, content) {
			mainChange.Outdates = append(mainChange.Outdates, g.Gray)
		}
	}
	return nil
}

// Replace applies a replacement in one namespace, in change sets of bounded size. It writes nothing if
// any chosen config has a problem.
func (s *Service) Replace(ctx context.Context, actor *bulk.Actor, tenant string, r *Replacement) (*config.Applied, error) {
	for _, c := range r.Chosen {
		if c.key().Tenant != tenant {
			return nil, service.Errorf(service.BadParam, "a change set cannot span namespaces; send a separate request for each namespace").
				Because("one_namespace")
		}
		if err := actor.May(config.Resource(c.key()), auth.Write); err != nil {
			return nil, err
		}
	}
	p, err := s.planReplacement(ctx, actor, r)
	if err != nil {
		return nil, err
	}
	if p.Secret && r.In(actor.By.Note) {
		return nil, service.Errorf(service.BadParam, "the note contains the old or new secret; remove the secret, because notes are stored in the history").
			Because("note_has_secret").At("note")
	}
	if p.Secret {
		service.PlanOf(ctx).Conceal(r.Query.Value, r.With)
	}
	set := s.configs.NewSet("replace", tenant, actor.By)
	ctx = s.configs.ReadAhead(ctx, r.keys())
	for _, c := range p.Changes {
		if c.Problem != "" {
			return nil, lockedError(c.Problem, c.Copy)
		}
		if len(c.edits) > 0 {
			if err := s.publish(set.Plan(ctx), actor, c.Copy, c.after); err != nil {
				return nil, err
			}
		}
	}
	return set.ApplyInParts(ctx)
}

// In reports whether text contains the old or the new value.
func (r *Replacement) In(text string) bool {
	return (r.Query.Value != "" && strings.Contains(text, r.Query.Value)) || (r.With != "" && strings.Contains(text, r.With))
}

// publish writes content to the config version c if that version still has the MD5 in c. A canary
// version retains its rollout rule.
func (s *Service) publish(ctx context.Context, actor *bulk.Actor, c Copy, content string) error {
	p := config.Publish{Key: c.key(), Content: content, CASMD5: c.MD5, Present: true, By: actor.By}
	if c.Gray == "" {
		return mapConflict(s.configs.Publish(ctx, p), c)
	}
	g, err := s.configs.Gray(ctx, p.Key, c.Gray)
	if g == nil || err != nil {
		return cmp.Or(err, lockedError(lockedChanged, c))
	}
	rule, err := persistence.ParseGrayRule(g.Rule)
	if err != nil {
		return service.Stored(err)
	}
	return mapConflict(s.configs.PublishGray(ctx, p, c.Gray, rule), c)
}

func mapConflict(err error, c Copy) error {
	if config.Overtook(err) {
		return lockedError(lockedChanged, c)
	}
	return err
}

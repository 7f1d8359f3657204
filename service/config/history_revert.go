package config

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/merge"
)

// Made is a change record: a past change to one version of a config. Before and After are MD5s or
// ExpectAbsent.
type Made struct {
	Group  string `json:"groupName"`
	DataID string `json:"dataId"`
	Gray   string `json:"grayName,omitempty"`
	Before string `json:"before"`
	After  string `json:"after"`
	NID    int64  `json:"-"` // the history row ID; 0 until Locate finds it

	// KeepDesc and KeepTags tell Revert that the description or the tags were edited after the
	// change. The config history does not record such edits.
	KeepDesc bool `json:"-"`
	KeepTags bool `json:"-"`
}

// MadeBy returns the change recorded in the history row nid.
func (s *Service) MadeBy(ctx context.Context, nid int64) (_ *Release, m Made, _ error) {
	h, err := s.db.History(ctx, nid)
	if h == nil {
		return nil, m, cmp.Or[error](service.Stored(err), service.Errorf(service.NotFound, "this change is no longer in the config history").
			Because("version_missing"))
	}
	r, err := s.Release(ctx, h.ConfigKey, nid)
	return &r.Release, Made{Group: h.Group, DataID: h.DataID, Gray: r.Gray, Before: cmp.Or(r.Previous, ExpectAbsent), After: cmp.Or(r.MD5, ExpectAbsent), NID: nid}, err
}

// Locate sets the NID of each change that lacks one, for the changes of one change set. A NID stays 0 if the
// change is not among its config's MaxHistoryPage newest rows. If the same change was made several times, Locate
// selects the latest row written no later than atMillis, a Unix time in milliseconds, or else the oldest row.
func (s *Service) Locate(ctx context.Context, tenant string, changes []Made, atMillis int64) error {
	var keys []Key
	for _, m := range changes {
		if m.NID == 0 {
			keys = append(keys, m.key(tenant))
		}
	}
	histories, err := s.db.HistoriesOf(ctx, keys, s.HistoryStart(ctx, tenant))
	if err != nil {
		return service.Stored(err)
	}
	for i, m := range changes {
		if m.NID != 0 {
			continue
		}
		rows, ok := histories[m.key(tenant)]
		if !ok {
			page, err := s.History(ctx, m.key(tenant), 1, MaxHistoryPage)
			if err != nil {
				return err
			}
			rows = page.Items
		}
		changes[i].NID = m.locateIn(rows[:min(len(rows), MaxHistoryPage)], atMillis)
	}
	return nil
}

func (m Made) key(tenant string) Key { return Key{Tenant: tenant, Group: m.Group, DataID: m.DataID} }

// ReadAheadForRevert returns a context for calling Revert with the given changes, in order.
func (s *Service) ReadAheadForRevert(ctx context.Context, tenant string, changes []Made) context.Context {
	keys, nids := make([]Key, len(changes)), make([]int64, len(changes))
	for i, m := range changes {
		keys[i], nids[i] = m.key(tenant), m.NID
	}
	return s.db.ReadHistoryAhead(s.ReadAhead(ctx, keys), nids)
}

// locateIn returns the NID of m in its config's history, which is sorted newest first.
func (m Made) locateIn(rows []HistoryRow, atMillis int64) (nid int64) {
	matches := func(want, md5 string) bool { return want == ExpectAny || want == cmp.Or(md5, ExpectAbsent) }
	after := m.After // the MD5 that the next newer row replaced; assume m.After for the newest row
	for i := range rows {
		r := ReleaseOf(&rows[i])
		if r.Gray != m.Gray {
			continue
		}
		sameKind := r.isRemoval() == (m.After == ExpectAbsent)                // both are removals, or neither is
		sameResult := r.isRemoval() || matches(m.After, cmp.Or(r.MD5, after)) // r.MD5 is empty for an update
		if sameKind && matches(m.Before, r.Previous) && sameResult {
			nid = rows[i].NID
			if r.At <= atMillis {
				break
			}
		}
		after = r.Previous
	}
	return nid
}

// Revertible reports whether a history row records enough for Revert. A removed rollout cannot be
// restored without its target, nor a purged config without its content.
func Revertible(h *HistoryRow) bool {
	if checkNotPurged(h) != nil {
		return false
	}
	return h.PublishType != "gray" || strings.TrimSpace(h.Op) != "D" || stateOfRow(h).rule != GrayRule{}
}

// checkNotPurged returns an error if h records a deletion without the deleted content.
func checkNotPurged(h *HistoryRow) error {
	if !h.IsDirect() || strings.TrimSpace(h.Op) != "D" || h.MD5 != Digest("") {
		return nil
	}
	return service.Errorf(service.NotFound, "%s/%s was deleted with SQL together with its history, so its content was not retained; restore it from a backup", h.Group, h.DataID).
		Keyed("content_purged")
}

// versionState is the state of a config or of one of its rollouts.
type versionState struct {
	content merge.Content
	md5     string
	app     string
	rule    GrayRule // set for a rollout; zero if unknown

	hasAttributes                               bool // the following attributes are known
	configType, tags, desc, use, effect, schema *string
}

func (s *versionState) attributes() []**string {
	return []**string{&s.configType, &s.tags, &s.desc, &s.use, &s.effect, &s.schema}
}

func sameAttribute(a, b *string) bool {
	return strings.TrimSpace(textutil.Deref(a)) == strings.TrimSpace(textutil.Deref(b)) // the history stores trimmed values
}

func (s *versionState) equal(o *versionState) bool {
	return s.content == o.content && s.app == o.app && s.rule == o.rule &&
		slices.EqualFunc(s.attributes(), o.attributes(), func(a, b **string) bool { return sameAttribute(*a, *b) })
}

// stateOfRow returns the state that an update or a removal replaced.
func stateOfRow(h *HistoryRow) *versionState {
	n := parseExtInfo(h.ExtInfo)
	rule, _ := persistence.ParseGrayRule(n.Rule) // the zero value stands for a missing rule
	return &versionState{
		content: merge.Content{Text: h.Content, DataKey: h.EncryptedDataKey}, md5: h.MD5, app: h.AppName, rule: rule,
		hasAttributes: h.ExtInfo != nil, // Nacos before 2.5 records no attributes
		configType:    n.Type, tags: n.Tags, desc: n.Desc, use: n.Use, effect: n.Effect, schema: n.Schema,
	}
}

// storedState returns the state of t in the database, or nil if t does not exist.
func (s *Service) storedState(ctx context.Context, t versionRef) (*versionState, error) {
	if t.gray != "" {
		g, err := s.Gray(ctx, t.key, t.gray)
		if g == nil || err != nil {
			return nil, err
		}
		rule, _ := persistence.ParseGrayRule(g.Rule) // as in stateOfRow
		return &versionState{content: merge.Content{Text: g.Content, DataKey: g.EncryptedDataKey}, md5: g.MD5, app: g.AppName, rule: rule}, nil
	}
	r, err := s.Detail(ctx, t.key)
	if r == nil || err != nil {
		return nil, err
	}
	return &versionState{
		content: merge.Content{Text: r.Content, DataKey: r.EncryptedDataKey}, md5: r.MD5, app: r.AppName,
		hasAttributes: true, configType: r.Type, tags: r.Tags, desc: r.Desc, use: r.Use, effect: r.Effect, schema: r.Schema,
	}, nil
}

// plannedState returns the state of t after the writes that the change set in ctx already contains,
// or nil if t would not exist.
func (s *Service) plannedState(ctx context.Context, t versionRef) (*versionState, error) {
	switch o := lastPlanned(ctx, t).(type) {
	case nil:
		return s.storedState(ctx, t)
	case persistence.PublishConfig:
		return &versionState{
			content: merge.Content{Text: o.Content, DataKey: o.EncryptedDataKey}, md5: o.MD5, app: textutil.Deref(o.AppName),
			hasAttributes: !o.Keep, configType: o.Type, tags: o.Tags, desc: o.Desc, use: o.Use, effect: o.Effect, schema: o.Schema,
		}, nil
	case persistence.PublishGray:
		return &versionState{content: merge.Content{Text: o.Content, DataKey: o.EncryptedDataKey}, md5: o.MD5, app: o.AppName, rule: o.Rule}, nil
	}
	return nil, nil
}

// lastPlanned returns the last op on t in the change set of ctx, or nil.
func lastPlanned(ctx context.Context, t versionRef) persistence.Op {
	c := plannedSet(ctx)
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range slices.Backward(c.Writes) {
		if w.Key == t.key && w.Gray == t.gray {
			return w.Op
		}
	}
	return nil
}

// Revert undoes a change. It keeps later changes to other lines, to attributes and to a rollout's
// target, and writes nothing if the change is already undone. If a later change conflicts, it
// returns service.Conflict. ctx must plan a change set, which the caller applies only if guard has no error.
func (s *Service) Revert(ctx context.Context, tenant string, m Made, guard *SecretGuard, author Author) error {
	t := versionRef{m.key(tenant), m.Gray}
	now, err := s.plannedState(ctx, t)
	if err != nil {
		return err
	}
	if m.Before == ExpectAbsent {
		return s.revertCreation(ctx, t, m.After, now, author)
	}
	h, err := s.historyRowOf(ctx, t.key, m)
	if err != nil {
		return err
	}
	next := stateOfRow(h) // the state to publish; initially the state from before the change
	removal := strings.TrimSpace(h.Op) == "D"
	if removal && t.gray != "" && (now == nil || now.content != next.content) {
		if next.content, err = s.rebasedContent(ctx, h, next.content); err != nil {
			return err
		}
	}
	switch {
	case removal && now == nil && t.gray != "": // the rollout is still absent, so publish next below
	case removal && now == nil: // the config may have been created and deleted again since
		next.content, err = guard.resolve(ctx, mainWrite(t.key, textutil.Deref(next.configType), nil, next.content))
	case removal && now.content == next.content && now.rule == next.rule: // already restored
		return nil
	case removal: // created again, with other content or another target
		return revertConflict(t, "the undo would replace its new content", now.content, next.content)
	case now == nil:
		return revertConflict(t, "it was deleted", merge.Content{}, next.content)
	default:
		next, err = s.revertedState(ctx, h, m, now, guard)
	}
	if err != nil || (now != nil && next.equal(now)) {
		return err
	}
	return s.publishState(ctx, t, now, next, author)
}

func (s *Service) revertCreation(ctx context.Context, t versionRef, md5 string, now *versionState, author Author) error {
	switch {
	case now == nil:
		return nil
	case md5 != ExpectAny && now.md5 != md5:
		return revertConflict(t, "undoing its creation would delete the later edits", now.content, merge.Content{})
	case t.gray != "":
		return s.RemoveGray(ctx, t.key, t.gray, now.md5, author)
	case s.hasRemainingGrays(ctx, t.key):
		return service.Errorf(service.Stale, "a rollout of %s/%s was started after this change; roll back the rollout first", t.key.Group, t.key.DataID).
			Because("rollout_started", "name", t.key.Group+"/"+t.key.DataID)
	}
	return s.RemoveExactly(ctx, t.key, now.md5, author)
}

func revertConflict(t versionRef, reason string, current, restored merge.Content) error {
	if merge.Encrypted(t.key.DataID, current, restored) {
		return conflictError(&merge.ConflictError{Reason: reason})
	}
	return conflictError(merge.Differing(reason, current.Text, restored.Text))
}

func conflictError(c *merge.ConflictError) error {
	return service.Wrap(service.Conflict, c, "the change conflicts with a later change")
}

// stateAfter returns the state that the update h produced, or nil if it is unknown.
func (s *Service) stateAfter(ctx context.Context, h *HistoryRow, t versionRef) (*versionState, error) {
	stored, err := s.storedState(ctx, t) // read first: a publish in between then adds the next row
	if err != nil {
		return nil, err
	}
	next, err := s.db.HistoryNext(ctx, *h)
	if next == nil || err != nil {
		return stored, service.Stored(err)
	}
	return stateOfRow(next), service.Stored(next.Err)
}

// revertedState returns the state that results from undoing the update h on the state current.
func (s *Service) revertedState(ctx context.Context, h *HistoryRow, m Made, current *versionState, guard *SecretGuard) (*versionState, error) {
	t := versionRef{h.ConfigKey, m.Gray}
	after, err := s.stateAfter(ctx, h, t)
	if after == nil || err != nil {
		return nil, cmp.Or(err, errNotInHistory())
	}
	before := stateOfRow(h)
	next := *current
	if current.app == after.app {
		next.app = before.app
	}
	if before.hasAttributes && after.hasAttributes {
		next.revertAttributes(before, after, m)
	}
	rulesKnown := before.rule != (GrayRule{}) && after.rule != (GrayRule{})
	if rulesKnown && before.rule != after.rule { // the update changed the rollout's target
		if current.rule != after.rule && current.rule != before.rule {
			return nil, conflictError(merge.Differing("both changes affect the rollout's target", current.rule.Expr, before.rule.Expr))
		}
		next.rule = before.rule
	}
	kind := textutil.Deref(next.configType)
	if c := s.Copy(t.key, t.gray); c != nil && t.gray != "" {
		kind = c.Type
	}
	var conflict *merge.ConflictError
	next.content, conflict = merge.Config(kind, h.DataID, after.content, current.content, before.content)
	if conflict != nil {
		return nil, conflictError(conflict)
	}
	if t.gray != "" && next.content != current.content {
		if next.content, err = s.rebasedContent(ctx, h, next.content); err != nil {
			return nil, err
		}
	}
	undone := guard.compare(t.key, kind, after.content, before.content, nil).Changes
	next.content, err = guard.resolve(ctx, &secretWrite{versionRef: t, kind: kind, current: current.content, next: next.content, undone: undone})
	if err == nil && next.content != before.content && next.content != current.content {
		err = s.CheckNamed(t.key, next.content.Text) // merged content can exceed the size limit
	}
	return &next, err
}

// revertAttributes restores each attribute that changed from before to after and has not changed again.
func (s *versionState) revertAttributes(before, after *versionState, m Made) {
	old, became := before.attributes(), after.attributes()
	for i, a := range s.attributes() {
		edited := (m.KeepDesc && a == &s.desc) || (m.KeepTags && a == &s.tags)
		if !edited && sameAttribute(*a, *became[i]) && !sameAttribute(*a, *old[i]) {
			*a = *old[i]
		}
	}
}

// publishState publishes the state next, on the condition that t still has the state current.
// current is nil if t does not exist.
func (s *Service) publishState(ctx context.Context, t versionRef, current, next *versionState, author Author) error {
	p := Publish{Key: t.key, Content: next.content.Text, EncryptedKey: next.content.DataKey, AppName: &next.app, Absent: current == nil, By: author}
	if current != nil {
		p.CASMD5, p.Present = current.md5, true
	}
	if t.gray != "" {
		if next.rule == (GrayRule{}) {
			return service.Errorf(service.NotFound, "the config history does not record which clients this rollout targeted; start a new rollout instead").
				Because("rollout_target_unknown")
		}
		return s.publishGray(ctx, p, t.gray, next.rule)
	}
	if next.hasAttributes {
		p.Type = next.configType
		p.Tags, p.ExactTags = new(textutil.Deref(next.tags)), true
		p.Desc = next.desc
		p.Use = next.use
		p.Effect = next.effect
		p.Schema = next.schema
		p.Whole = true
	}
	p.NewType = typeFromExtension(t.key.DataID)
	return s.publishMain(ctx, p, p.Absent)
}

// hasRemainingGrays reports whether a config has a canary version that the change set in ctx does
// not remove.
func (s *Service) hasRemainingGrays(ctx context.Context, k Key) bool {
	c := plannedSet(ctx)
	it := s.cache.Get(k)
	return it != nil && slices.ContainsFunc(it.grays, func(g grayEntry) bool { return c == nil || !c.removes(versionRef{k, g.Gray}) })
}

func (s *Set) removes(t versionRef) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.plannedMD5[t] == ExpectAbsent
}

// historyRowOf returns the history row of m, which holds the state that m replaced.
func (s *Service) historyRowOf(ctx context.Context, k Key, m Made) (*HistoryRow, error) {
	located := []Made{m}
	if err := s.Locate(ctx, k.Tenant, located, math.MaxInt64); located[0].NID == 0 {
		return nil, cmp.Or(err, errNotInHistory())
	}
	h, err := s.requireVersion(ctx, k, located[0].NID)
	if err != nil {
		return nil, err
	}
	return h, checkNotPurged(h)
}

func errNotInHistory() error {
	return service.Errorf(service.NotFound, "the previous content is no longer in the config history").Because("version_missing")
}

package changerequest

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/merge"
)

// Target identifies a config in a change request's namespace, or a canary version of that config.
// Gray, the Nacos term for canary, names the rollout and is empty for the main version.
type Target struct {
	Group  string `json:"groupName"`
	DataID string `json:"dataId"`
	Gray   string `json:"grayName,omitempty"`
}

// String returns GROUP/NAME, followed by a space and the rollout name if t is a rollout.
func (t Target) String() string { return strings.TrimSpace(t.Group + "/" + t.DataID + " " + t.Gray) }

// main returns the main version of t's config.
func (t Target) main() Target { return Target{Group: t.Group, DataID: t.DataID} }

// Attributes holds everything that a config write can set besides the content.
type Attributes struct {
	Type    string `json:"type,omitempty"`
	App     string `json:"appName,omitempty"`
	Tags    string `json:"tags,omitempty"`
	Desc    string `json:"desc,omitempty"`
	Use     string `json:"use,omitempty"`
	Effect  string `json:"effect,omitempty"`
	Schema  string `json:"schema,omitempty"`
	Rule    string `json:"grayRule,omitempty"`
	DataKey string `json:"encryptedDataKey,omitempty"`
}

// Version is the state of a Target at one time. The zero value means that the target does not
// exist.
type Version struct {
	Content    string     `json:"content"`
	MD5        string     `json:"md5"`
	Modified   int64      `json:"modified,omitempty"` // distinguishes this version from a later one with the same content
	Attributes Attributes `json:"attributes"`
}

// Exists reports whether the target exists in this state.
func (v *Version) Exists() bool { return *v != Version{} }

// Digest returns the MD5 of the content, or "" if the version does not exist.
func (v *Version) Digest() string {
	if v.MD5 == "" && v.Exists() { // a row that was inserted by hand
		return config.Digest(v.Content)
	}
	return v.MD5
}

// Mergeable returns the content with its data key.
func (v *Version) Mergeable() merge.Content {
	return merge.Content{Text: v.Content, DataKey: v.Attributes.DataKey}
}

// sameAs reports whether v is still the version that was read earlier. It allows for a migration to
// an external database in between, which truncates the modification time to seconds.
func (v *Version) sameAs(earlier Version) bool {
	if v.Modified == time.UnixMilli(earlier.Modified).Truncate(time.Second).UnixMilli() {
		earlier.Modified = v.Modified
	}
	return *v == earlier
}

// Change replaces one version of a Target with another.
type Change struct {
	Target

	Before Version `json:"before,omitzero"`
	After  Version `json:"after,omitzero"`

	SecretsDiffer bool `json:"secretsDiffer,omitempty"` // whether a masked secret differs between Before and After; set only in a View

	// Stable is the main version at the time that a rollout change was submitted. A change that starts
	// a rollout depends on it. For other changes, it serves the preview of a closed change request,
	// and is stored only if there is room. A View never includes it.
	Stable *Version `json:"stable,omitempty"`

	held bool // the config has vanished from the database, so even an identical write has an effect
}

// ReadVersion returns the current state of the main version of a config, or of the canary version named gray.
func ReadVersion(ctx context.Context, configs *config.Service, k config.Key, gray string) (Version, error) {
	if gray != "" {
		g, err := configs.Gray(ctx, k, gray)
		if g == nil {
			return Version{}, err
		}
		return Version{g.Content, g.MD5, g.Modified.UnixMilli(), Attributes{App: g.AppName, Rule: g.Rule, DataKey: g.EncryptedDataKey}}, err
	}
	r, err := configs.Detail(ctx, k)
	if r == nil {
		return Version{}, err
	}
	return Version{r.Content, r.MD5, r.Modified.UnixMilli(), Attributes{
		Type: textutil.Deref(r.Type), App: r.AppName, Tags: textutil.Deref(r.Tags), Desc: textutil.Deref(r.Desc), Use: textutil.Deref(r.Use), Effect: textutil.Deref(r.Effect), Schema: textutil.Deref(r.Schema),
		DataKey: r.EncryptedDataKey,
	}}, err
}

// write applies the change with a compare-and-set against the digest of c.Before.
func (c *Change) write(ctx context.Context, configs *config.Service, k config.Key, author config.Author) error {
	if !c.After.Exists() {
		if c.Gray != "" {
			return configs.RemoveGray(ctx, k, c.Gray, c.Before.MD5, author)
		}
		return configs.RemoveExactly(ctx, k, c.Before.MD5, author)
	}
	old, a := &c.Before.Attributes, &c.After.Attributes
	p := config.Publish{
		Key: k, Content: c.After.Content, EncryptedKey: a.DataKey, By: author, CASMD5: c.Before.MD5, Present: c.Before.Exists(), Absent: !c.Before.Exists(),
		Type: ifChanged(old.Type, a.Type), AppName: ifChanged(old.App, a.App), Tags: ifChanged(old.Tags, a.Tags), Desc: ifChanged(old.Desc, a.Desc),
		Use: ifChanged(old.Use, a.Use), Effect: ifChanged(old.Effect, a.Effect), Schema: ifChanged(old.Schema, a.Schema), ExactType: true, ExactTags: true,
	}
	if c.Gray == "" {
		return configs.Publish(ctx, p)
	}
	rule, err := persistence.ParseGrayRule(a.Rule)
	if err != nil {
		return err
	}
	return configs.PublishGray(ctx, p, c.Gray, rule)
}

func ifChanged(old, next string) *string {
	if old == next {
		return nil
	}
	return &next
}

// changeRecorder collects the planned writes of a new change request as Changes.
type changeRecorder struct {
	configs *config.Service
	tenant  string
	changes map[Target]Change
	size    int

	stableSize int // bytes of content in the optional Stable versions

	// sameRollout is the last write that leaves a rollout unchanged. A request that only resumes the rollout
	// or changes its guard includes this write, so that the approval applies to that exact version.
	sameRollout *Change
}

// versionAfter returns the version that results from applying op to v.
func versionAfter(op persistence.Op, v Version) Version {
	switch o := op.(type) {
	case persistence.PublishConfig:
		return publishedVersion(&o, &v)
	case persistence.PublishGray:
		return Version{Content: o.Content, MD5: o.MD5, Attributes: Attributes{App: o.AppName, Rule: o.Rule.String(), DataKey: o.EncryptedDataKey}}
	case persistence.UpdateMetadata:
		v.Attributes.Desc = *cmp.Or(o.Desc, &v.Attributes.Desc)
		v.Attributes.Tags = *cmp.Or(o.Tags, &v.Attributes.Tags)
		return v
	}
	return Version{}
}

// publishedVersion returns the version that o produces. An attribute that o does not set keeps its previous
// value if o.Keep is set and the config exists. Otherwise only the application and tags keep theirs.
func publishedVersion(o *persistence.PublishConfig, before *Version) Version {
	a := before.Attributes
	if !o.Keep || !before.Exists() {
		a = Attributes{Type: o.NewType, App: a.App, Tags: a.Tags}
	}
	return Version{Content: o.Content, MD5: o.MD5, Attributes: Attributes{
		Type: *cmp.Or(o.Type, &a.Type), App: *cmp.Or(o.AppName, &a.App), Tags: *cmp.Or(o.Tags, &a.Tags), Desc: *cmp.Or(o.Desc, &a.Desc),
		Use: *cmp.Or(o.Use, &a.Use), Effect: *cmp.Or(o.Effect, &a.Effect), Schema: *cmp.Or(o.Schema, &a.Schema), DataKey: o.EncryptedDataKey,
	}}
}

// ChangeOf returns the Change that a planned write makes to a main or canary version; it stores
// nothing. If previous writes have changed the same version, earlier is their Change, and the
// result includes it. Otherwise earlier is nil.
func ChangeOf(ctx context.Context, configs *config.Service, w *config.Write, earlier *Change) (c *Change, err error) {
	if earlier != nil {
		c = new(*earlier)
	} else {
		c = &Change{Target: Target{w.Key.Group, w.Key.DataID, w.Gray}}
		if c.Before, err = ReadVersion(ctx, configs, w.Key, w.Gray); err != nil {
			return nil, err
		}
		if c.Before.Exists() && c.Before.MD5 != w.Before && w.Before != config.ExpectAny {
			return nil, &config.OvertakenError{}
		}
		c.After = c.Before
		c.held = w.Gray == "" && configs.IsHeld(ctx, w.Key)
	}
	c.After = versionAfter(w.Op, c.After)
	return c, nil
}

// IsHeld reports whether the config has vanished from the database, and c stores it again.
func (c *Change) IsHeld() bool { return c.held }

// IsNoop reports whether applying c would have no effect.
func (c *Change) IsNoop() bool {
	return !c.held && c.After.Content == c.Before.Content && c.After.Attributes == c.Before.Attributes
}

func (c *Change) isRolloutWrite() bool { return c.Gray != "" && c.After.Exists() }

func (c *Change) startsRollout() bool { return c.isRolloutWrite() && !c.Before.Exists() }

// newBase returns the main version if c starts a rollout and the main content has changed since the
// submission, and nil otherwise. A rollout takes the main version at its start as its [config.Base],
// so promoting it would overwrite that change unnoticed.
func (c *Change) newBase(ctx context.Context, configs *config.Service, k config.Key) (*Version, error) {
	if !c.startsRollout() || c.Stable == nil { // earlier releases can omit Stable
		return nil, nil
	}
	main, err := ReadVersion(ctx, configs, k, "")
	if err != nil || main.Mergeable() == c.Stable.Mergeable() {
		return nil, err
	}
	return &main, nil
}

func (r *changeRecorder) record(ctx context.Context, w *config.Write) error {
	var earlier *Change
	if c, ok := r.changes[Target{w.Key.Group, w.Key.DataID, w.Gray}]; ok {
		earlier = &c
	}
	c, err := ChangeOf(ctx, r.configs, w, earlier)
	if err != nil {
		return err
	}
	if c.IsNoop() {
		delete(r.changes, c.Target)
		if len(r.changes) == 0 && c.isRolloutWrite() {
			r.tenant = w.Key.Tenant
			r.sameRollout = c
		}
		return nil
	}
	if c.Gray != "" && c.Stable == nil {
		const maxStableBytes = maxBytes / 16 // for all optional Stable versions together, so that they rarely push a request over its limit
		stable, err := ReadVersion(ctx, r.configs, w.Key, "")
		if err != nil {
			return err
		}
		if c.startsRollout() { // Stable is required, so it counts toward the size limit
			c.Stable = &stable
			r.size += len(stable.Content)
		} else {
			r.stableSize += len(stable.Content)
			if r.stableSize <= maxStableBytes {
				c.Stable = &stable
			}
		}
	}
	return r.add(w.Key.Tenant, c)
}

func (r *changeRecorder) add(tenant string, c *Change) error {
	if len(r.changes) > 0 && tenant != r.tenant {
		return service.Errorf(service.BadParam, "a change request cannot span namespaces; submit a separate change request for each namespace").
			Because("one_namespace")
	}
	r.size += len(c.Before.Content) + len(c.After.Content)
	if r.size > maxBytes || len(r.changes) == MaxChanges {
		return tooLargeError()
	}
	r.tenant = tenant
	r.changes[c.Target] = *c
	return nil
}

func tooLargeError() error {
	return service.Errorf(service.TooLarge, "a change request is limited to %d configs and %d MiB of old and new content combined; split it into several change requests", MaxChanges, maxBytes>>20).
		Because("change_too_large", "limit", MaxChanges, "mib", maxBytes>>20)
}

// newRequest returns a change request for the recorded changes. A config sorts before its rollouts,
// so that a promotion publishes the main version before it removes the rollout.
func (r *changeRecorder) newRequest(actor Actor, note string) (*Request, []Change) {
	const idLength = 10
	changes := slices.SortedFunc(maps.Values(r.changes), func(a, b Change) int { return cmp.Compare(a.String(), b.String()) })
	d := &Request{
		ID: strings.ToLower(rand.Text()[:idLength]), Namespace: service.NamespaceID(r.tenant), State: saving,
		Author: actor.name(), Address: actor.Address, Note: note, Created: time.Now().UnixMilli(),
	}
	for i := range changes {
		d.Targets = append(d.Targets, changes[i].Target)
	}
	return d, changes
}

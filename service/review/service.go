package review

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/doctable"
	"github.com/pharos-registry/pharos/service/listeners"
)

const (
	draftKind = "draft"
	topic     = "drafts" // of the console's live feed

	maxDrafts  = 500 // of one namespace
	allDrafts  = 10 * maxDrafts
	maxOpen    = 50 // of one author
	maxChanges = 200
	maxBytes   = 8 << 20
	maxNote    = 500 // characters

	awaitFor   = 20 * time.Second // below the timeout of clients
	awaitEvery = 20 * time.Millisecond
)

// Options are what a Service needs.
type Options struct {
	Store   doctable.Store
	Gate    *Gate
	Configs *config.Service
	Keys    *seal.Keyring // encrypts contents at rest; may be nil
	Leads   func() bool
	Elected func() <-chan struct{} // as in service.LeaderLoop

	// Listeners finds the clients that a preview reports. If it is nil, previews omit them.
	Listeners *listeners.Service
}

// Service keeps drafts. Their contents are read from the database when they are needed.
type Service struct {
	o        Options
	drafts   *doctable.Table[Draft]
	contents contents
	wake     service.Signal // for Run

	contentWarnings func(config.Key, string) []service.Warning // may be nil
}

// New reads the drafts. Run has to be called.
func New(ctx context.Context, o Options) (s *Service, err error) {
	if o.Store.Current == nil {
		o.Store.Current = func(context.Context) error { return nil }
	}
	s = &Service{o: o, contents: contents{o.Store, o.Keys}, wake: make(service.Signal, 1)}
	o.Configs.Finish(draftKind, config.Finisher{Before: s.started, After: s.ended})
	s.drafts, err = doctable.Open(ctx, o.Store, doctable.Kind{
		Name: draftKind, Plural: "open change requests", Limit: maxDrafts, Total: allDrafts, Topic: topic,
	}, doctable.Hooks[Draft]{
		Namespace: func(d *Draft) string { return d.Namespace },
		Changed:   func(doctable.Key, *Draft) { s.wake.Notify() },
		Removing:  func(ctx context.Context, k doctable.Key) error { return s.contents.remove(ctx, k.Name) },
	})
	return s, err
}

// Concerns reports whether an op changes a draft or a policy.
//
// Deprecated: Use doctable.Registry.Observe.
func Concerns(op persistence.Op) bool {
	put, ok := op.(persistence.PutDocument)
	return ok && (put.Kind == draftKind || put.Kind == policyKind)
}

// Reload reads drafts and policies again.
func (s *Service) Reload(ctx context.Context) error {
	return errors.Join(s.drafts.Reload(ctx), s.o.Gate.policies.Reload(ctx))
}

// Propose calls write as a dry run, and saves its changes of configs as a draft. write checks
// the author's permissions, as it does for a real write.
func (s *Service) Propose(ctx context.Context, who Actor, note string, write func(context.Context) error) (*Draft, error) {
	if err := cmp.Or(who.known(), checkNote(note), s.o.Store.Current(ctx)); err != nil {
		return nil, err
	}
	r := &recorder{configs: s.o.Configs, changes: map[Target]Change{}}
	dry, set := s.o.Configs.Propose(ctx, r.record)
	if err := write(dry); err != nil {
		return nil, err
	}
	d, changes := r.draft(who, note)
	if len(changes) == 0 {
		return nil, service.Errorf(service.BadParam, "the request does not change any config, so there is nothing to approve").Keyed("review_empty")
	}
	text, err := s.contents.encode(d.ID, body{changes, set.Extras})
	if err == nil {
		err = s.makeRoom(ctx, who, d.Namespace)
	}
	if err == nil { // the draft comes first, so that no contents are ever without an owner that expires
		err = s.drafts.Update(ctx, d.ID, func(*Draft) (*Draft, error) { return d, nil })
	}
	if err == nil {
		err = s.contents.put(ctx, d.ID, 0, text)
	}
	if err != nil {
		return nil, err
	}
	return s.advance(ctx, d, func(d *Draft) { d.State = Open })
}

// makeRoom removes the oldest closed draft of a full namespace, or else of a full server.
func (s *Service) makeRoom(ctx context.Context, who Actor, namespace string) error {
	full, open := s.drafts.Room(namespace), 0
	var oldest *Draft
	for _, d := range s.drafts.All() {
		if d.State == Open && who.is(d.Author) {
			open++
		}
		if d.State.Closed() && (full == nil || d.Namespace == namespace) && (oldest == nil || d.Decided < oldest.Decided) {
			oldest = d
		}
	}
	switch {
	case open >= maxOpen:
		return service.Errorf(service.TooLarge, "you have reached the limit of %d open change requests; withdraw one or wait until one is approved or rejected", open)
	case full == nil && s.drafts.Len() < allDrafts:
		return nil
	case oldest == nil:
		return service.Errorf(service.TooLarge, "too many open change requests; approve, reject or withdraw some first")
	}
	return s.remove(ctx, oldest.ID)
}

func (s *Service) remove(ctx context.Context, id string) error {
	err := s.contents.remove(ctx, id)
	if err == nil {
		err = s.drafts.Remove(ctx, id)
	}
	if service.Is(err, service.NotFound) { // another node was first
		return nil
	}
	return err
}

// advance changes a draft that is still in the state of d. Of several callers one succeeds.
func (s *Service) advance(ctx context.Context, d *Draft, edit func(*Draft)) (*Draft, error) {
	var next Draft
	err := s.drafts.Update(ctx, d.ID, func(old *Draft) (*Draft, error) {
		switch {
		case old == nil:
			return nil, missing()
		case old.State != d.State:
			return nil, decided(old)
		}
		next = *old
		edit(&next)
		return &next, nil
	})
	if err != nil {
		return nil, err
	}
	return &next, nil
}

func missing() error {
	return service.Errorf(service.NotFound, "change request not found, or you do not have permission to read all of its configs")
}

func decided(d *Draft) error {
	return service.Errorf(service.Conflict, "the change request is no longer open (state: %s)", d.State).Keyed("review_decided")
}

// List returns the drafts of a namespace, or with "" of all, that the actor may see, the newest first.
func (s *Service) List(who Actor, namespace string, closedToo bool) []*Draft {
	all := slices.DeleteFunc(s.drafts.All(), func(d *Draft) bool {
		return namespace != "" && d.Namespace != namespace || d.State.Closed() && !closedToo || !who.sees(d)
	})
	slices.SortStableFunc(all, func(a, b *Draft) int { return cmp.Compare(b.Created, a.Created) })
	return all
}

// Waiting returns the open drafts of all namespaces.
func (s *Service) Waiting() []*Draft {
	return slices.DeleteFunc(s.drafts.All(), func(d *Draft) bool { return d.State != Open })
}

// View is a draft as one actor sees it.
type View struct {
	*Draft

	Changes []Change `json:"changes"`
	Also    []string `json:"also,omitempty"`    // what it changes besides configs
	Stale   []string `json:"stale,omitempty"`   // of an open draft: the configs that have changed since
	Gray    []string `json:"gray,omitempty"`    // of an open draft: the running gray copies of its configs that it does not name
	Refusal string   `json:"refusal,omitempty"` // the key of the error that an approval would get

	// Preview shows Changes as clients would see them.
	Preview *service.Preview `json:"preview,omitempty"`

	CanResubmit bool `json:"canResubmit"`
}

func (s *Service) find(ctx context.Context, who Actor, id string) (*Draft, error) {
	if err := s.o.Store.Current(ctx); err != nil {
		return nil, err
	}
	if d := s.drafts.Get(id); who.sees(d) {
		return d, nil
	}
	return nil, missing()
}

// Get returns a draft with its changes.
func (s *Service) Get(ctx context.Context, who Actor, id string) (v View, err error) {
	if v.Draft, err = s.find(ctx, who, id); err != nil {
		return v, err
	}
	all, err := s.contents.read(ctx, id)
	v.CanResubmit = err == nil && who.mayResubmit(v.Draft, all) == nil
	for _, x := range all.Extras {
		v.Also = append(v.Also, x.Says...)
	}
	if v.Changes = all.Changes; err == nil && v.State == Open {
		v.Stale, err = s.stale(ctx, v.Draft, v.Changes)
		v.Gray = s.running(v.Draft)
	}
	if err == nil {
		v.Preview, err = s.previewOf(ctx, who, v.Draft, v.Changes)
	}
	if e := who.mayReview(v.Draft, s.o.Gate.policy(v.Namespace)); e != nil {
		v.Refusal = e.Key
	}
	for i := range v.Changes {
		v.Changes[i].Stable = nil
		who.hide(v.key(v.Changes[i].Target), &v.Changes[i])
	}
	return v, err
}

// running names the gray copies whose clients do not get what a draft publishes.
func (s *Service) running(d *Draft) (names []string) {
	for _, t := range d.Targets {
		if t.Gray != "" {
			continue
		}
		for _, g := range s.o.Configs.Cache().Get(d.key(t)).Grays() {
			if copied := (Target{t.Group, t.DataID, g.Name}); !slices.Contains(d.Targets, copied) {
				names = append(names, copied.String())
			}
		}
	}
	return names
}

// Decide moves an open draft to Approved, Rejected or Withdrawn. After an approval it waits a
// while for the outcome; the leader applies the draft whether or not anybody waits.
func (s *Service) Decide(ctx context.Context, who Actor, id string, to State, comment string) (*Draft, error) {
	d, err := s.find(ctx, who, id)
	if err = cmp.Or(who.known(), checkNote(comment), err); err != nil {
		return nil, err
	}
	switch refusal := who.mayReview(d, s.o.Gate.policy(d.Namespace)); {
	case to == Withdrawn && (!who.is(d.Author) || auth.Person(who.name()) != who.name() && who.name() != d.Author): // a token only its own
		return nil, service.Errorf(service.Forbidden, "only the author can withdraw a change request; reject it instead")
	case to != Withdrawn && refusal != nil:
		return nil, refusal
	case d.State != Open:
		return nil, decided(d)
	}
	d, err = s.advance(ctx, d, func(d *Draft) {
		d.State, d.Reviewer, d.Comment, d.Decided = to, who.name(), comment, time.Now().UnixMilli()
	})
	if err != nil {
		return nil, err
	}
	if d = s.await(ctx, d); d.Problem != "" {
		return d, service.Errorf(service.Conflict, "%s", d.Problem).Keyed("review_" + string(d.State))
	}
	if d.State.running() {
		if err := s.o.Configs.Unlocked(ctx, config.Namespace(d.Namespace), lockOf(d)); persistence.IsSealed(err) {
			return d, service.Wrap(service.Unavailable, err, "the change request is approved and will be applied later, but "+service.Text(err))
		}
	}
	return d, nil
}

func (s *Service) await(ctx context.Context, d *Draft) *Draft {
	ctx, cancel := context.WithTimeout(ctx, awaitFor)
	defer cancel()
	for tick := time.Tick(awaitEvery); d.State.running() && ctx.Err() == nil; {
		<-tick
		d = cmp.Or(s.drafts.Get(d.ID), d)
	}
	return d
}

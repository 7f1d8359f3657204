package changerequest

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/internal/tables"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
)

// MaxChanges is the maximum number of config versions in a change request.
const MaxChanges = 200

const (
	requestKind = "draft"
	liveTopic   = "drafts" // for live updates in the console

	maxRequests      = 500 // per namespace
	maxTotalRequests = 10 * maxRequests
	maxOpenRequests  = 50 // per author
	maxBytes         = 8 << 20
	maxNoteLength    = 500 // characters

	outcomeTimeout      = 20 * time.Second // how long Decide waits for an approved request; shorter than the clients' request timeout
	outcomePollInterval = 20 * time.Millisecond
)

// Options configures a Service.
type Options struct {
	Store   records.Store
	Gate    *Gate
	Configs *config.Service
	Keys    *seal.Keyring          // encrypts the content of change requests at rest; may be nil
	Leads   func() bool            // reports whether this node is the leader
	Elected func() <-chan struct{} // signals that leadership may have changed

	// Preview computes [View.Preview]. If it is nil, views have no preview.
	Preview func(context.Context, Actor, *Submitted) (*service.Preview, error)

	Retention wallclock.Retention // the clock for deleting old data; nil means the wall clock
}

// Service manages change requests. Their metadata is held in memory, and their content is read from
// the database on demand.
type Service struct {
	o        Options
	requests tables.Table[Request]
	contents contentStore
	wake     service.Signal // wakes Run
}

// New loads the change requests. The caller must also call Run, which applies the approved ones.
func New(ctx context.Context, o Options) (s *Service, err error) {
	s = &Service{o: o, contents: contentStore{o.Store, o.Keys}, wake: make(service.Signal, 1)}
	o.Configs.Finish(requestKind, config.Finisher{Before: s.beforeApply, After: s.afterApply})
	s.requests, err = records.Open(ctx, o.Store, records.Kind{
		Name: requestKind, Plural: "open change requests", Limit: maxRequests, Total: maxTotalRequests, Topic: liveTopic,
	}, records.Hooks[Request]{
		Namespace: func(d *Request) string { return d.Namespace },
		Changed:   func(records.Key, *Request) { s.wake.Notify() },
		Removing:  func(ctx context.Context, k records.Key) error { return s.contents.remove(ctx, k.Name) },
	})
	return s, err
}

// Propose calls the write function as a dry run, and saves its config changes as a change request.
// As in a real request, that function must check the author's permissions. action names the operation,
// so that the approver gets the same preview as the author; see [service.Preview] for its values.
func (s *Service) Propose(ctx context.Context, actor Actor, action, note string, write func(context.Context) error) (*Request, error) {
	if err := cmp.Or(actor.requireLogin(), checkNote(note), s.o.Store.Current(ctx)); err != nil {
		return nil, err
	}
	r := &changeRecorder{configs: s.o.Configs, changes: map[Target]Change{}}
	set := s.o.Configs.NewDryRunSet(r.record)
	dry, _ := service.WithPlan(ctx, service.ForProposal, set)
	if err := write(dry); err != nil {
		return nil, err
	}
	if c := r.sameRollout; c != nil && len(r.changes) == 0 && len(set.Extras) > 0 {
		r.changes[c.Target] = *c
	}
	d, changes := r.newRequest(actor, note)
	d.Action = action
	if len(changes) == 0 {
		return nil, service.Errorf(service.BadParam, "the request does not change any config, so there is nothing to approve").Keyed("review_empty")
	}
	text, err := s.contents.encode(d.ID, requestBody{changes, set.Extras})
	if err == nil {
		err = s.makeRoom(ctx, actor, d.Namespace)
	}
	if err == nil { // store the request before its content, because content is removed only when its request expires
		err = s.requests.Update(ctx, d.ID, func(*Request) (*Request, error) { return d, nil })
	}
	if err == nil {
		err = s.contents.put(ctx, d.ID, 0, text)
	}
	if err != nil {
		return nil, err
	}
	return s.transition(ctx, d, func(d *Request) { d.State = Open })
}

// makeRoom checks the limits for a new change request. If the namespace is full, it removes the
// namespace's oldest closed request; if only the server is full, it removes the oldest closed
// request of any namespace. It fails if there is no such request, or if the actor has too many open
// requests.
func (s *Service) makeRoom(ctx context.Context, actor Actor, namespace string) error {
	namespaceFullErr, openCount := s.requests.Room(namespace), 0
	var oldest *Request
	for _, d := range s.requests.All() {
		if d.State == Open && actor.isUser(d.Author) {
			openCount++
		}
		if d.State.Closed() && (namespaceFullErr == nil || d.Namespace == namespace) && (oldest == nil || d.Decided < oldest.Decided) {
			oldest = d
		}
	}
	switch {
	case openCount >= maxOpenRequests:
		return service.Errorf(service.TooLarge, "you have reached the limit of %d open change requests; withdraw one or wait until one is approved or rejected", openCount).
			Because("too_many_own_requests", "limit", openCount)
	case namespaceFullErr == nil && s.requests.Len() < maxTotalRequests:
		return nil
	case oldest == nil:
		return service.Errorf(service.TooLarge, "too many open change requests; approve, reject or withdraw some first").Because("too_many_requests")
	}
	return s.remove(ctx, oldest.ID)
}

func (s *Service) remove(ctx context.Context, id string) error {
	err := s.contents.remove(ctx, id)
	if err == nil {
		err = s.requests.Remove(ctx, id)
	}
	if service.Is(err, service.NotFound) { // another node has already removed it
		return nil
	}
	return err
}

// transition edits a change request if its state is still d.State. If concurrent callers change the
// state, only one succeeds.
func (s *Service) transition(ctx context.Context, d *Request, edit func(*Request)) (*Request, error) {
	var next Request
	err := s.requests.Update(ctx, d.ID, func(old *Request) (*Request, error) {
		switch {
		case old == nil:
			return nil, notFoundError()
		case old.State != d.State:
			return nil, notOpenError(old)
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

func notFoundError() error {
	return service.Errorf(service.NotFound, "change request not found, or you do not have permission to read all of its configs").
		Because("missing_or_hidden")
}

func notOpenError(d *Request) error {
	return service.Errorf(service.Conflict, "the change request is no longer open (state: %s)", d.State).Keyed("review_decided")
}

// List returns the change requests in a namespace that the actor may see, newest first. An empty
// namespace selects all namespaces.
func (s *Service) List(actor Actor, namespace string, includeClosed bool) []*Request {
	all := slices.DeleteFunc(s.requests.All(), func(d *Request) bool {
		return (namespace != "" && d.Namespace != namespace) || (d.State.Closed() && !includeClosed) || !actor.canView(d)
	})
	slices.SortStableFunc(all, func(a, b *Request) int { return cmp.Compare(b.Created, a.Created) })
	return all
}

// Waiting returns the open change requests of all namespaces.
func (s *Service) Waiting() []*Request {
	return slices.DeleteFunc(s.requests.All(), func(d *Request) bool { return d.State != Open })
}

// View is a change request as one actor sees it.
type View struct {
	*Request `nullable:"false"`

	Changes []Change `json:"changes"`
	Also    []string `json:"also,omitempty"`                                                        // descriptions of the request's changes to anything other than configs
	Stale   []string `json:"stale,omitempty"`                                                       // open requests only: the configs that have changed since the submission
	Gray    []string `json:"gray,omitempty"`                                                        // open requests only: the canary versions of the request's configs that the request does not change
	Refusal string   `json:"refusal,omitempty" enum:"review_approver,review_own,review_permission"` // the error key with which this actor's approval would be denied; empty if it is allowed

	// Preview shows Changes as clients would see them.
	Preview *service.Preview `json:"preview,omitempty"`

	CanResubmit bool `json:"canResubmit"`
}

// Submitted is a change request with its stored, unmasked content.
type Submitted struct {
	*Request

	Changes    []Change
	Extras     []config.Extra
	MayApprove bool // the actor who views the request may approve it
}

func (s *Service) find(ctx context.Context, actor Actor, id string) (*Request, error) {
	if err := s.o.Store.Current(ctx); err != nil {
		return nil, err
	}
	if d := s.requests.Get(id); actor.canView(d) {
		return d, nil
	}
	return nil, notFoundError()
}

// Get returns a change request with its changes.
func (s *Service) Get(ctx context.Context, actor Actor, id string) (v View, err error) {
	if v.Request, err = s.find(ctx, actor, id); err != nil {
		return v, err
	}
	body, err := s.contents.read(ctx, id)
	v.CanResubmit = err == nil && actor.checkResubmit(v.Request, body) == nil
	for _, x := range body.Extras {
		v.Also = append(v.Also, x.Says...)
	}
	v.Changes = body.Changes
	if err == nil && v.State == Open {
		v.Stale, err = s.staleTargets(ctx, v.Request, v.Changes)
		v.Gray = s.unaffectedRollouts(v.Request)
	}
	if e := actor.checkDecision(v.Request, s.o.Gate.policyOf(v.Namespace)); e != nil {
		v.Refusal = e.Key
	}
	if err == nil && s.o.Preview != nil {
		v.Preview, err = s.o.Preview(ctx, actor, &Submitted{Request: v.Request, Changes: v.Changes, Extras: body.Extras, MayApprove: v.Refusal == ""})
	}
	for i := range v.Changes {
		v.Changes[i].Stable = nil
		actor.maskChange(v.ConfigKey(v.Changes[i].Target), &v.Changes[i])
	}
	return v, err
}

// unaffectedRollouts returns the names of the active rollouts whose clients will not receive the
// content that a change request publishes.
func (s *Service) unaffectedRollouts(d *Request) (names []string) {
	for _, t := range d.Targets {
		if t.Gray != "" {
			continue
		}
		for _, g := range s.o.Configs.Cache().Get(d.ConfigKey(t)).Grays() {
			if canary := (Target{t.Group, t.DataID, g.Name}); !slices.Contains(d.Targets, canary) {
				names = append(names, canary.String())
			}
		}
	}
	return names
}

// Decide moves an open change request to Approved, Rejected or Withdrawn. After an approval, it
// waits up to outcomeTimeout for the leader to apply the request, and returns both the request and
// an error if the request fails or is outdated. The leader applies the request even if no caller is
// waiting.
func (s *Service) Decide(ctx context.Context, actor Actor, id string, to State, comment string) (*Request, error) {
	d, err := s.find(ctx, actor, id)
	if err = cmp.Or(actor.requireLogin(), checkNote(comment), err); err != nil {
		return nil, err
	}
	switch denial := actor.checkDecision(d, s.o.Gate.policyOf(d.Namespace)); {
	case to == Withdrawn && (!actor.isUser(d.Author) || (auth.Person(actor.name()) != actor.name() && actor.name() != d.Author)): // a token may withdraw only the requests that it submitted itself
		return nil, service.Errorf(service.Forbidden, "only the author can withdraw a change request; reject it instead").Because("author_only")
	case to != Withdrawn && denial != nil:
		return nil, denial
	case d.State != Open:
		return nil, notOpenError(d)
	}
	d, err = s.transition(ctx, d, func(d *Request) {
		d.State, d.Reviewer, d.Comment, d.Decided = to, actor.name(), comment, time.Now().UnixMilli()
	})
	if err != nil {
		return nil, err
	}
	d = s.awaitOutcome(ctx, d)
	if d.Problem != "" {
		return d, service.Errorf(service.Conflict, "%s", d.Problem).Keyed("review_" + string(d.State))
	}
	if d.State.isInProgress() {
		if err := s.o.Configs.Unlocked(ctx, config.Namespace(d.Namespace), journalLockName(d)); persistence.IsSealed(err) {
			return d, service.Wrap(service.Unavailable, err, "the change request is approved and will be applied later, but "+service.Text(err))
		}
	}
	return d, nil
}

func (s *Service) awaitOutcome(ctx context.Context, d *Request) *Request {
	ctx, cancel := context.WithTimeout(ctx, outcomeTimeout)
	defer cancel()
	for tick := time.Tick(outcomePollInterval); d.State.isInProgress() && ctx.Err() == nil; {
		<-tick
		d = cmp.Or(s.requests.Get(d.ID), d)
	}
	return d
}

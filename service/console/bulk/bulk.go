// Package bulk implements bulk operations. A plan is a list of actions (Acts). The user sees the
// effect of every action before any is executed, and can read the results while the plan runs. A
// plan exists only in the memory of the node that created it, and expires after a short time. Other
// nodes find that node with Acts.Holder.
package bulk

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"slices"
	"sync"
	"time"
)

// Limits on plans.
const (
	MaxItems        = 1000             // the maximum number of actions in one plan
	Lifetime        = 10 * time.Minute // a plan's time to live, counted from its creation and again from its completion
	maxPlansPerUser = 20               // the oldest plan is dropped first
	maxPlans        = 200              // for all users combined
)

// Errors for plans that do not exist or cannot be created, applied or undone.
var (
	ErrUnknown = errors.New("plan not found")
	ErrExpired = errors.New("the plan has expired")
	ErrWaiting = errors.New("the plan has not been applied yet")
	ErrFull    = errors.New("too many plans are being applied")
)

// State is the progress of a plan.
type State string

// The states of a plan.
const (
	Planned  State = "planned"
	Applying State = "applying"
	Applied  State = "applied"
)

// Outcome is the result of one item.
type Outcome string

// The outcomes of an item.
const (
	Waiting  Outcome = "waiting"
	Done     Outcome = "done"
	Skipped  Outcome = "skipped"  // there was nothing to do
	Conflict Outcome = "conflict" // the target has changed since the plan was created
	Denied   Outcome = "denied"
	Failed   Outcome = "failed"
)

// Effect is the change that an action would make to its target.
type Effect string

// The effects of an action.
const (
	Create Effect = "create"
	Update Effect = "update"
	Delete Effect = "delete"
	None   Effect = "none"
)

// Warning is a consequence of an item that the user should consider before applying the plan.
type Warning struct {
	Key    string            `json:"key"`
	Params map[string]string `json:"params"`
}

// Item is one action of a plan, as its user sees it.
type Item struct {
	Target   any       `json:"target"`
	Effect   Effect    `json:"effect"`
	Before   any       `json:"before"` // nil if the target does not exist or the user may not read it
	After    any       `json:"after"`
	Warnings []Warning `json:"warnings"`
	Allowed  bool      `json:"allowed"` // whether the user has permission for the action
	Outcome  Outcome   `json:"outcome"`
	Error    string    `json:"error,omitempty"`
}

// Result is the result of executing an action.
type Result[T any] struct {
	Outcome Outcome
	Error   string // the message for the user; empty if there was no error
	Undo    *T     // the action that restores the previous state; nil if there is none
}

// Plan is a list of actions of type T. It is safe for concurrent use.
type Plan[T any] struct {
	id, user, action, undoneID string

	mu        sync.Mutex // guards the following fields
	created   time.Time
	expires   time.Time
	state     State
	doneCount int
	items     []Item
	acts      []T
	undos     []T
}

// View is a snapshot of a plan.
type View struct {
	ID       string          `json:"planId"`
	Action   string          `json:"action"`
	Undoes   string          `json:"undoes,omitempty"` // the plan that this one undoes
	State    State           `json:"state"`
	Made     int64           `json:"made"`     // creation time, in Unix milliseconds
	Expires  int64           `json:"expires"`  // expiry time, in Unix milliseconds
	Done     int             `json:"done"`     // the number of items processed so far
	Of       int             `json:"of"`       // the total number of items
	Undoable int             `json:"undoable"` // the number of actions that can be undone
	Effects  map[Effect]int  `json:"effects"`
	Outcomes map[Outcome]int `json:"outcomes"`
	Refused  int             `json:"refused"` // the number of items that the user lacks permission for
	Items    []Item          `json:"items"`
}

// View returns a snapshot of the plan.
func (p *Plan[T]) View() View {
	p.mu.Lock()
	defer p.mu.Unlock()
	v := View{
		ID: p.id, Action: p.action, Undoes: p.undoneID, State: p.state, Made: p.created.UnixMilli(), Expires: p.expires.UnixMilli(), Done: p.doneCount, Of: len(p.items),
		Undoable: len(p.undos), Effects: map[Effect]int{}, Outcomes: map[Outcome]int{}, Items: slices.Clone(p.items),
	}
	for i := range p.items {
		v.Effects[p.items[i].Effect]++
		v.Outcomes[p.items[i].Outcome]++
		if !p.items[i].Allowed {
			v.Refused++
		}
	}
	return v
}

// Pending returns the actions that Apply would execute.
func (p *Plan[T]) Pending() (out []T) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != Planned {
		return nil
	}
	for i, act := range p.acts {
		if p.items[i].Effect != None { // Effect never changes
			out = append(out, act)
		}
	}
	return out
}

// Apply calls execute for each action that has an effect, in order. A plan runs only once, so Apply
// does nothing if the plan is running or has finished. It returns ErrExpired if the plan expired
// before it was applied.
func (p *Plan[T]) Apply(execute func(act T) Result[T]) error {
	p.mu.Lock()
	switch {
	case p.state != Planned:
		p.mu.Unlock()
		return nil
	case time.Now().After(p.expires):
		p.mu.Unlock()
		return ErrExpired
	}
	p.state = Applying
	acts := p.acts
	p.mu.Unlock()
	defer p.finish()
	for i := range acts {
		r := Result[T]{Outcome: Skipped}
		if p.items[i].Effect != None { // Effect never changes, so it can be read without the lock
			r = execute(acts[i])
		}
		p.recordResult(i, r)
	}
	return nil
}

// finish marks the plan as applied. Apply defers it, so that it also runs if an action panics.
func (p *Plan[T]) finish() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state, p.acts, p.expires = Applied, nil, time.Now().Add(Lifetime)
}

func (p *Plan[T]) recordResult(i int, r Result[T]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.doneCount++
	p.items[i].Outcome, p.items[i].Error = r.Outcome, r.Error
	if r.Undo != nil {
		p.undos = append(p.undos, *r.Undo)
	}
}

// Undo returns the actions that revert the plan, starting with the inverse of the last action
// executed. It returns ErrWaiting if the plan has not finished.
func (p *Plan[T]) Undo() ([]T, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != Applied {
		return nil, ErrWaiting
	}
	undos := slices.Clone(p.undos)
	slices.Reverse(undos)
	return undos, nil
}

// isEvictable reports whether the plan expired more than Lifetime ago and is not being applied, so
// that it can be dropped.
func (p *Plan[T]) isEvictable(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state != Applying && now.After(p.expires.Add(Lifetime)) // until then, callers get ErrExpired rather than ErrUnknown
}

func (p *Plan[T]) isApplying() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state == Applying
}

// Plans stores the plans of one node.
type Plans[T any] struct {
	mu    sync.Mutex // guards plans; acquired before a Plan's mu
	plans []*Plan[T] // oldest first
}

// New returns an empty set of plans.
func New[T any]() *Plans[T] { return &Plans[T]{} }

// Add creates a plan for a user. The caller must pass one action for each item, and at most
// MaxItems. If there are too many plans, Add drops the oldest ones that are not being applied, and
// returns ErrFull if that is not enough.
func (s *Plans[T]) Add(user, action, undoes string, items []Item, acts []T) (*Plan[T], error) {
	now := time.Now()
	p := &Plan[T]{id: newID(), user: user, action: action, undoneID: undoes, created: now, expires: now.Add(Lifetime), state: Planned, items: items, acts: acts}
	for i := range p.items {
		p.items[i].Outcome = Waiting
		if p.items[i].Warnings == nil {
			p.items[i].Warnings = []Warning{}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.plans = slices.DeleteFunc(s.plans, func(p *Plan[T]) bool { return p.isEvictable(now) })
	own := func(p *Plan[T]) bool { return p.user == user }
	all := func(*Plan[T]) bool { return true }
	if !s.makeRoom(maxPlansPerUser, own) || !s.makeRoom(maxPlans, all) {
		return nil, ErrFull
	}
	s.plans = append(s.plans, p)
	return p, nil
}

// makeRoom drops the oldest matching plans, skipping those that are being applied, until fewer than
// limit remain. It returns false if only plans that are being applied are left. The caller must
// hold s.mu.
func (s *Plans[T]) makeRoom(limit int, match func(*Plan[T]) bool) bool {
	n := 0
	for _, p := range s.plans {
		if match(p) {
			n++
		}
	}
	for ; n >= limit; n-- {
		i := slices.IndexFunc(s.plans, func(p *Plan[T]) bool { return match(p) && !p.isApplying() })
		if i < 0 {
			return false
		}
		s.plans = slices.Delete(s.plans, i, i+1)
	}
	return true
}

// Get returns one of the user's plans. It returns ErrUnknown if the plan does not exist, has been
// dropped or belongs to another user.
func (s *Plans[T]) Get(user, id string) (*Plan[T], error) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.plans {
		if p.id == id && p.user == user && !p.isEvictable(now) {
			return p, nil
		}
	}
	return nil, ErrUnknown
}

// newID returns an unguessable plan ID.
func newID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

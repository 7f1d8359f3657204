package config

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/service"
)

// The limits of a change set.
const (
	MaxSteps        = 10000
	MaxChangeSetLen = 8 << 20 // bytes of JSON
)

// Step publishes or removes one config.
type Step struct {
	Group   string `json:"groupName"`
	DataID  string `json:"dataId"`
	Expect  string `json:"expect"` // its digest now, or ExpectAbsent
	Content string `json:"content,omitempty"`
	Type    string `json:"type,omitempty"` // of a new config
	Remove  bool   `json:"remove,omitempty"`
}

// ChangeSet has changes of one namespace that belong together.
type ChangeSet struct {
	Tenant string
	Steps  []Step
	By     Author
}

func (c *ChangeSet) key(s *Step) Key { return Key{Tenant: c.Tenant, Group: s.Group, DataID: s.DataID} }

func (c *ChangeSet) publish(s *Step) Publish {
	p := Publish{Key: c.key(s), Content: s.Content, NewType: validType(s.Type), Absent: s.Expect == ExpectAbsent, By: c.By}
	if !p.Absent {
		p.CASMD5, p.Present = s.Expect, true
	}
	return p
}

// Applied is the result of a change set.
type Applied struct {
	Done    int      `json:"done"`
	Skipped []string `json:"skipped"` // each with the reason
}

// Apply checks all steps, and makes none if one is refused. Otherwise it records the set in the
// journal. From then on it is carried out, even if ctx ends or this node dies.
func (a *Applier) Apply(ctx context.Context, c *ChangeSet, may Permit) (*Applied, error) {
	if err := a.check(ctx, c, may); err != nil {
		return nil, err
	}
	if IsDryRun(ctx) {
		return &Applied{}, a.dryRun(ctx, c)
	}
	ctx = context.WithoutCancel(ctx)
	revision, err := a.begin(ctx, c)
	if err != nil {
		return nil, err
	}
	out, err := a.finish(ctx, c, revision)
	if err != nil {
		return nil, service.Wrap(service.Unavailable, err, "the changes are accepted, and will be completed as soon as the server can write again")
	}
	return out, nil
}

// dryRun keeps the set out of the journal, from which it would be applied.
func (a *Applier) dryRun(ctx context.Context, c *ChangeSet) (err error) {
	for i := 0; i < len(c.Steps) && err == nil; i++ {
		err = a.write(ctx, c, &c.Steps[i])
	}
	return err
}

func (a *Applier) write(ctx context.Context, c *ChangeSet, s *Step) error {
	if s.Remove {
		return a.s.RemoveExactly(ctx, c.key(s), s.Expect, c.By)
	}
	return a.s.Publish(ctx, c.publish(s))
}

func (a *Applier) check(ctx context.Context, c *ChangeSet, may Permit) error {
	if len(c.Steps) == 0 || len(c.Steps) > MaxSteps {
		return bad("a change set needs 1 to %d changes, not %d", MaxSteps, len(c.Steps))
	}
	seen := map[Key]bool{}
	for i := range c.Steps {
		k := c.key(&c.Steps[i])
		if err := cmp.Or(CheckKey(k), may(k), a.s.o.admit(ctx, k)); err != nil {
			return err
		}
		if seen[k] {
			return bad("%s/%s is changed twice", k.Group, k.DataID)
		}
		seen[k] = true
	}
	if err := cmp.Or(a.current(ctx), a.s.mustExist(ctx, c.Tenant)); errors.Is(err, ErrNoNamespace) {
		return service.Errorf(service.NamespaceMissing, "the namespace %s does not exist: create it first", c.Tenant)
	} else if err != nil {
		return err
	}
	for i := range c.Steps {
		if err := a.checkStep(ctx, c, &c.Steps[i]); err != nil {
			return service.Wrap(service.CodeOf(err), err, c.Steps[i].refusal(err)+"; nothing was written")
		}
	}
	return nil
}

func (s *Step) refusal(err error) string {
	why := err.Error()
	if e, ok := errors.AsType[*service.Error](err); ok {
		why = e.Msg // without the cause, which is for the log
	}
	return fmt.Sprintf("%s/%s: %s", s.Group, s.DataID, why)
}

func (a *Applier) checkStep(ctx context.Context, c *ChangeSet, s *Step) error {
	now, err := a.s.Detail(ctx, c.key(s))
	switch {
	case err != nil:
		return err
	case now == nil && (s.Remove || s.Expect != ExpectAbsent), now != nil && now.MD5 != s.Expect:
		return &OvertakenError{}
	case s.Remove:
		return nil
	case now != nil && now.EncryptedDataKey != "":
		return bad("a client has encrypted it: publish it with that client")
	}
	p := c.publish(s)
	return cmp.Or(p.check(a.s.o.MaxContent), a.s.checkQuotas(ctx, p))
}

// finish makes the steps of a set in the journal, and removes it from there. Several nodes may
// do so at once: each step is a compare-and-set.
func (a *Applier) finish(ctx context.Context, c *ChangeSet, revision int64) (*Applied, error) {
	g, steps := errgroup.WithContext(Approved(ctx)) // the set has passed the gate as a whole
	g.SetLimit(atOnce)
	if a.s.o.CheckQuotas { // which are checked before the write
		g.SetLimit(1)
	}
	skipped := make([]string, len(c.Steps))
	for i := 0; i < len(c.Steps) && steps.Err() == nil; i++ {
		g.Go(func() error {
			err := a.step(steps, c, &c.Steps[i], revision)
			if err == nil || slices.Contains([]service.Code{service.Unavailable, service.Internal, service.TooMany}, service.CodeOf(err)) {
				return err
			}
			skipped[i] = c.Steps[i].refusal(err) // another try would end the same way
			return nil
		})
	}
	if err := cmp.Or(g.Wait(), ctx.Err()); err != nil {
		return nil, err
	}
	skipped = slices.DeleteFunc(skipped, func(s string) bool { return s == "" })
	return &Applied{Done: len(c.Steps) - len(skipped), Skipped: skipped}, a.end(ctx, c.Tenant, revision)
}

// step makes a step unless it has been made. A write by somebody else since the check wins, as
// it would have a moment later.
func (a *Applier) step(ctx context.Context, c *ChangeSet, s *Step, revision int64) (err error) {
	if a.ended(c.Tenant, revision) { // by another node; the config may have been changed back since
		err = &OvertakenError{}
	} else {
		err = a.write(ctx, c, s)
	}
	if !service.Is(err, service.Stale) && !service.Is(err, service.Conflict) {
		return err
	}
	now, err := a.s.Detail(ctx, c.key(s))
	if err != nil || s.Remove && now == nil || !s.Remove && now != nil && now.Content == s.Content {
		return err
	}
	return &OvertakenError{}
}

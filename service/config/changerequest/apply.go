package changerequest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
)

const (
	pollInterval = 2 * time.Second
	requestTTL   = 30 * 24 * time.Hour // how long a change request is retained after its decision, or after its submission if it is undecided
)

// Run applies approved change requests and removes expired ones until ctx is canceled. Only the
// leader does this work, one request at a time, so if two requests change the same config version,
// the request that was approved later writes nothing.
func (s *Service) Run(ctx context.Context) error {
	reencrypt := s.o.Keys != nil
	loop := service.LeaderLoop{Name: "drafts", Leads: s.o.Leads, Elected: s.o.Elected, Every: pollInterval, Wake: s.wake, Log: s.o.Store.Log}
	return loop.Run(ctx, func(ctx context.Context) error {
		err := errors.Join(s.applyAll(ctx), s.expireAndReencrypt(ctx, reencrypt))
		reencrypt = reencrypt && err != nil // re-encrypt only until one round has succeeded
		return err
	})
}

// ownRequests returns the change requests that no other server is responsible for.
func (s *Service) ownRequests() []*Request {
	return slices.DeleteFunc(s.requests.All(), func(d *Request) bool { return s.requests.Inherited(records.Key{Name: d.ID}) })
}

// expireAndReencrypt removes the expired change requests, and those whose submission never
// finished. If reencrypt is set, it re-encrypts the rest with the current key.
func (s *Service) expireAndReencrypt(ctx context.Context, reencrypt bool) (err error) {
	for _, d := range s.ownRequests() {
		age := wallclock.Now(s.o.Retention).Sub(time.UnixMilli(max(d.Created, d.Decided)))
		if (age > requestTTL && !d.State.isInProgress()) || (age > time.Hour && d.State == saving) {
			err = s.remove(ctx, d.ID)
		} else if reencrypt {
			err = s.contents.reencrypt(ctx, d.ID)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// applyAll applies change requests in the order of their approval, and returns the first error. A
// request that cannot be completed yet blocks the later requests in its namespace.
func (s *Service) applyAll(ctx context.Context) (firstErr error) {
	due := slices.DeleteFunc(s.ownRequests(), func(d *Request) bool { return !d.State.isInProgress() })
	slices.SortStableFunc(due, func(a, b *Request) int { return cmp.Compare(a.Decided, b.Decided) })
	blocked := map[string]error{}
	for _, d := range due {
		if blocked[d.Namespace] == nil {
			blocked[d.Namespace] = s.apply(ctx, d.ID)
		}
		firstErr = cmp.Or(firstErr, blocked[d.Namespace])
	}
	return firstErr
}

// apply submits an approved change request to the journal as a change set, resuming any earlier
// attempt. A set that runs moves the request to its final state. If the set is rejected, apply
// itself marks the request as Failed or Outdated. After a transient error, the request stays
// approved for a retry.
func (s *Service) apply(ctx context.Context, id string) error {
	err := s.o.Store.Current(ctx) // a new leader may not have seen the request finish yet
	d := s.requests.Get(id)
	if err != nil || d == nil || !d.State.isInProgress() {
		return err
	}
	set, state, err := s.buildChangeSet(config.Approved(ctx), d)
	if err == nil {
		_, err = set.Apply(ctx)
	}
	if err == nil || config.Transient(err) || errors.Is(err, config.ErrBusy) {
		return err
	}
	// Planning may have conflicted with the writes of an earlier attempt that the journal is still
	// completing. In that case, the earlier attempt determines the outcome.
	if busyErr := s.o.Configs.Unlocked(ctx, config.Namespace(d.Namespace), journalLockName(d)); busyErr != nil {
		return busyErr
	}
	return s.finalize(ctx, id, state, service.Text(err))
}

func journalLockName(d *Request) string { return requestKind + " " + d.ID }

// buildChangeSet returns the change set for a change request, and the state to give the request if
// building or applying the set fails.
func (s *Service) buildChangeSet(ctx context.Context, d *Request) (*config.Set, State, error) {
	body, err := s.contents.read(ctx, d.ID)
	if err != nil {
		return nil, Failed, err
	}
	author := config.Author{User: d.Author, IP: d.Address, Note: d.Note, Draft: d.ID, Approver: d.Reviewer}
	set := s.o.Configs.NewSet("draft", config.Namespace(d.Namespace), author)
	extra := requestExtra{ID: d.ID}
	for i := range body.Changes {
		c, k := &body.Changes[i], d.ConfigKey(body.Changes[i].Target)
		changedBase, baseErr := c.newBase(ctx, s.o.Configs, k)
		// In the state Approved, nothing has been written yet, so any difference makes the request outdated.
		// In the state Applying, a difference may be the work of an earlier attempt.
		switch current, err := ReadVersion(ctx, s.o.Configs, k, c.Gray); {
		case err != nil || baseErr != nil:
			return nil, Failed, cmp.Or(err, baseErr)
		case changedBase != nil && d.State == Approved: // the main version under a new rollout has changed
			return nil, Outdated, outdatedError(c.main())
		case current.sameAs(c.Before):
			if err := c.write(set.Plan(ctx), s.o.Configs, k, author); err != nil {
				return nil, Failed, service.Wrap(service.CodeOf(err), err, c.String()+": "+service.Text(err))
			}
		case d.State == Approved:
			return nil, Outdated, outdatedError(c.Target)
		case current.Content != c.After.Content: // if the content matches, an earlier attempt has already written it
			extra.Overtaken = append(extra.Overtaken, c.String()+": "+service.Text(&config.OvertakenError{}))
		}
	}
	err = set.Add(requestKind, extra)
	set.Lock = journalLockName(d)
	set.Extras = append(set.Extras, body.Extras...)
	return set, Outdated, err
}

func outdatedError(t Target) error {
	return service.Errorf(service.Conflict, "%s has changed since the change request was submitted, so nothing was written; resubmit the change request", t.String()).
		Because("request_outdated", "name", t.String())
}

// requestExtra is stored with a change set. It identifies the change request, and lists the changes
// that were skipped because their configs had changed.
type requestExtra struct {
	ID        string
	Overtaken []string
}

// beforeApply moves the change request of a change set from Approved to Applying, and adds the
// skipped changes to out. It fails if the request is missing or is in neither state.
func (s *Service) beforeApply(ctx context.Context, data []byte, out *config.Applied) error {
	var extra requestExtra
	if err := json.Unmarshal(data, &extra); err != nil {
		return err
	}
	out.Skipped = append(out.Skipped, extra.Overtaken...)
	return s.requests.Update(ctx, extra.ID, func(d *Request) (*Request, error) {
		switch {
		case d == nil:
			return nil, notFoundError()
		case d.State == Applying:
			return d, nil
		case d.State != Approved:
			return nil, notOpenError(d)
		}
		next := *d
		next.State = Applying
		return &next, nil
	})
}

// afterApply moves the change request of a change set to Applied, or to Failed if a change was
// skipped.
func (s *Service) afterApply(ctx context.Context, data []byte, out *config.Applied) error {
	var extra requestExtra
	if err := json.Unmarshal(data, &extra); err != nil {
		return err
	}
	if len(out.Skipped) == 0 {
		return s.finalize(ctx, extra.ID, Applied, "")
	}
	const maxListed = 10
	return s.finalize(ctx, extra.ID, Failed, fmt.Sprintf("%s; %d of %d changes were applied",
		strings.Join(out.Skipped[:min(len(out.Skipped), maxListed)], "; "), out.Done, out.Done+len(out.Skipped)))
}

// finalize moves an approved change request to a final state, unless it already has one.
func (s *Service) finalize(ctx context.Context, id string, state State, problem string) error {
	return s.requests.Update(ctx, id, func(d *Request) (*Request, error) {
		if d == nil || !d.State.isInProgress() {
			return d, nil
		}
		next := *d
		next.State, next.Problem = state, problem
		return &next, nil
	})
}

// staleTargets returns the names of the targets that have changed since the request was submitted,
// including the main version of each new rollout.
func (s *Service) staleTargets(ctx context.Context, d *Request, changes []Change) (names []string, _ error) {
	for i := range changes {
		c, k := &changes[i], d.ConfigKey(changes[i].Target)
		current, err := ReadVersion(ctx, s.o.Configs, k, c.Gray)
		base, baseErr := c.newBase(ctx, s.o.Configs, k)
		if err = cmp.Or(err, baseErr); err != nil {
			return nil, err
		}
		if base != nil && !slices.Contains(names, c.main().String()) {
			names = append(names, c.main().String())
		}
		if !current.sameAs(c.Before) {
			names = append(names, c.String())
		}
	}
	return names, nil
}

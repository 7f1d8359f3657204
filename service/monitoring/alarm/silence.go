package alarm

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
)

const (
	maxSilenceDuration   = 90 * 24 * time.Hour
	silenceSweepInterval = time.Minute // see removeCappedSilences
)

// Silence suppresses notifications for matching alarms. An empty field matches everything.
type Silence struct {
	ID        string `json:"id"`
	Condition string `json:"condition,omitempty"`
	Namespace string `json:"namespaceId,omitempty"`
	Group     string `json:"groupName,omitempty"`
	Name      string `json:"name,omitempty"` // may contain the wildcard *
	Until     int64  `json:"until"`          // expiry time in Unix ms
	Comment   string `json:"comment,omitempty"`
	Author    string `json:"author,omitempty"`
}

func (s *Silence) isExpired() bool { return time.Now().UnixMilli() >= s.Until }

// silenceVersion identifies one stored version of a silence.
type silenceVersion struct {
	id       string
	modified int64
}

// cappedEnd returns the time, in Unix ms, at which a silence has lasted for its original duration, counted
// from when this node first noticed that its modification time was in the future. It returns false if this
// node has never noticed that. The cap still applies after the clock has reached the modification time.
func (s *Service) cappedEnd(x *Silence, modified int64) (int64, bool) {
	version := silenceVersion{x.ID, modified}
	if wallclock.IsFuture(modified) {
		s.futureSilences.LoadOrStore(version, time.Now())
	}
	noticed, ok := s.futureSilences.Load(version)
	if !ok {
		return 0, false
	}
	// time.Since uses the monotonic clock, so noticedAt stays correct if the wall clock is set.
	noticedAt := time.Now().Add(-time.Since(noticed.(time.Time))).UnixMilli()
	return noticedAt + x.Until - modified, true
}

// cappedSilences returns all silences, sorted by ID. None lasts beyond its cappedEnd. The records are not
// changed, because this node's clock may be the wrong one.
func (s *Service) cappedSilences() []*Silence {
	all := make([]*Silence, 0, s.silences.Len())
	for _, r := range s.silences.Records {
		x := *r.Value
		if end, capped := s.cappedEnd(&x, r.Modified); capped {
			x.Until = min(x.Until, end)
		}
		all = append(all, &x)
	}
	slices.SortFunc(all, func(a, b *Silence) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// removeCappedSilences deletes the silences that have reached their cappedEnd, so that they do not return
// after a restart. Such a silence has lasted for its whole duration, whichever clock is wrong.
func (s *Service) removeCappedSilences(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, silenceSweepInterval)
	defer cancel()
	var ended []string
	for _, r := range s.silences.Records {
		if end, capped := s.cappedEnd(r.Value, r.Modified); capped && time.Now().UnixMilli() >= end {
			ended = append(ended, r.Value.ID)
		}
	}
	for _, id := range ended {
		if err := s.RemoveSilence(ctx, id); err != nil && !service.Is(err, service.NotFound) {
			s.o.Log.Debug("failed to delete an expired silence; will retry", "error", err)
			return
		}
	}
}

func (s *Silence) matches(c *Cause) bool {
	return (s.Condition == "" || s.Condition == c.Condition) && s.Covers(c.Subject)
}

// Covers reports whether a subject matches the silence's namespace, group and name.
func (s *Silence) Covers(x service.Subject) bool {
	is := func(want, have string) bool { return want == "" || want == have }
	return is(s.Namespace, x.Namespace) && is(s.Group, x.Group) &&
		(is(s.Name, x.Name) || (strings.Contains(s.Name, "*") && service.SearchFor(s.Name).Match(x.Name)))
}

// Allows returns nil if the viewer may view, create or end the silence. That requires ownership of its
// namespace, or an administrator if it covers all namespaces.
func (s *Silence) Allows(viewer auth.Viewer) error {
	if s.Namespace == "" && !viewer.Admin() {
		return service.Errorf(service.Forbidden, "only an administrator can silence alarms in all namespaces; specify a namespace that you own").
			Because("silence_admin_only").At("namespaceId")
	}
	return viewer.MustOwn(s.Namespace)
}

// Silences returns the active silences, sorted by expiry.
func (s *Service) Silences() []*Silence {
	all := slices.DeleteFunc(s.cappedSilences(), (*Silence).isExpired)
	slices.SortStableFunc(all, func(a, b *Silence) int { return cmp.Compare(a.Until, b.Until) })
	return all
}

// AddSilence creates a silence and returns it with its ID and expiry set.
func (s *Service) AddSilence(ctx context.Context, x Silence, length time.Duration) (*Silence, error) {
	err := checkStrings("each of namespaceId, groupName, name and comment", x.Namespace, x.Group, x.Name, x.Comment)
	switch {
	case length < time.Minute || length > maxSilenceDuration:
		err = service.Errorf(service.BadParam, "duration must be between 1m and %.0fh, such as 30m or 2h", maxSilenceDuration.Hours()).
			Because("silence_duration", "hours", maxSilenceDuration.Hours()).At("duration")
	case x.Condition+x.Namespace+x.Group+x.Name == "":
		err = service.Errorf(service.BadParam, "a silence requires a condition, namespace, group or name; use the name * to silence all alarms").
			Because("silence_empty")
	case x.Condition != "":
		err = cmp.Or(err, checkConditions(x.Condition))
	}
	if err != nil {
		return nil, err
	}
	for _, old := range s.cappedSilences() { // remove expired silences first, because they count toward the limit
		if old.isExpired() {
			if err := s.RemoveSilence(ctx, old.ID); err != nil && !service.Is(err, service.NotFound) {
				return nil, err
			}
		}
	}
	x.ID, x.Until = rand.Text(), time.Now().Add(length).UnixMilli()
	return &x, s.silences.Update(ctx, x.ID, func(*Silence) (*Silence, error) { return &x, nil })
}

// RemoveSilence deletes a silence without checking permissions.
func (s *Service) RemoveSilence(ctx context.Context, id string) error {
	return s.silences.Remove(ctx, id)
}

// EndSilence deletes a silence on behalf of the viewer. It reports a silence that the viewer may
// not manage as not found.
func (s *Service) EndSilence(ctx context.Context, viewer auth.Viewer, id string) error {
	return s.silences.Update(ctx, id, func(x *Silence) (none *Silence, _ error) {
		if x == nil || x.Allows(viewer) != nil {
			return x, service.Errorf(service.NotFound, "silence not found").Because("missing")
		}
		return none, nil
	})
}

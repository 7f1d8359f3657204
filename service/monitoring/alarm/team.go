package alarm

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service"
)

// belongsToTeam reports whether an alarm belongs to a team. If the service's catalog entry names a
// team, the alarm belongs only to that team. Otherwise an alarm whose subject is in a namespace
// belongs to each team whose role may write the subject.
func (s *Service) belongsToTeam(team string, a *Alarm) bool {
	if a.Team != "" || a.Subject.Namespace == "" || s.o.Writes == nil {
		return a.Team == team
	}
	return s.o.Writes(team, a.resource())
}

// CheckNewReceiver returns an error if r cannot be added. An existing receiver with the same name,
// URL and teams and no other filters is not a conflict.
func (s *Service) CheckNewReceiver(r *Receiver) error {
	if err := r.checkFilters(); err != nil {
		return err
	}
	switch old := s.receivers.Get(r.Name); {
	case old == nil && len(s.receivers.All()) >= maxReceivers:
		return service.Errorf(service.BadParam, "the limit of %d receivers is reached; delete a receiver first", maxReceivers).
			Because("server_full", "limit", maxReceivers)
	case old != nil && (old.URL != r.URL || len(old.Conditions)+len(old.Namespaces) > 0 || !slices.Equal(old.Teams, r.Teams)):
		return service.Errorf(service.BadParam, "receiver %s already exists with different settings; select the existing receiver, or edit it under Alarms › Receivers", r.Name).
			Because("receiver_differs", "name", r.Name).At("tell")
	}
	return r.Check()
}

// PlanTeam validates subscribing a receiver to a team's alarms, or unsubscribing it, and returns a
// function that applies the change.
//
// An empty team filter matches all alarms. PlanTeam therefore rejects subscribing a receiver
// without teams, which would lose its other alarms, and deletes a receiver that loses its last
// team, which would otherwise get all alarms.
func (s *Service) PlanTeam(ctx context.Context, receiver, team string, subscribe bool) (func() error, error) {
	r := s.receivers.Get(receiver)
	if _, err := withTeam(r, receiver, team, subscribe); err != nil {
		return nil, err
	}
	return func() error {
		r := s.receivers.Get(receiver)
		switch {
		case subscribe == (r != nil && slices.Contains(r.Teams, team)): // already in the requested state
			return nil
		case !subscribe && !slices.ContainsFunc(r.Teams, func(other string) bool { return other != team }): // the last team
			return s.RemoveReceiver(ctx, receiver)
		}
		return s.receivers.Update(ctx, receiver, func(old *Receiver) (*Receiver, error) { return withTeam(old, receiver, team, subscribe) })
	}, nil
}

// withTeam returns a copy of the receiver old with team added or removed, or nil if the last team
// is removed. If old is nil or has no team filter, subscribing is an error and unsubscribing
// returns old itself.
func withTeam(old *Receiver, name, team string, subscribe bool) (next *Receiver, _ error) {
	switch {
	case old == nil && subscribe:
		return nil, service.Errorf(service.BadParam, "receiver %s not found; add it under Alarms › Receivers first", name).
			Because("receiver_missing", "name", name).At("tell")
	case old == nil, !subscribe && len(old.Teams) == 0:
		return old, nil
	case len(old.Teams) == 0:
		return nil, service.Errorf(service.BadParam, "receiver %s has no team filter, so assigning it to a team would stop its other notifications; edit it under Alarms › Receivers", name).
			Because("receiver_unfiltered", "name", name).At("tell")
	}
	teams := slices.DeleteFunc(slices.Clone(old.Teams), func(other string) bool { return other == team })
	if subscribe {
		teams = append(teams, team)
	}
	if len(teams) > 0 {
		next = new(*old)
		next.Teams = teams
	}
	return next, checkStrings("teams", teams...)
}

package alarm

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// groupWaitDelay delays a new alarm until the next evaluation, which may find related alarms.
	groupWaitDelay = evaluationInterval / 2
	// groupInterval is the minimum time between two delivery attempts to a receiver. Chat bots
	// allow 20 messages a minute.
	groupInterval  = 30 * time.Second
	repeatInterval = 4 * time.Hour
	// minFloodSize is the number of alarms with the same transition that counts as a flood. During
	// a flood, a notification waits for the alarms that are about to fire or resolve.
	minFloodSize = 20
)

// transition is a condition and the state, Firing or Resolved, that a notification reports for it.
type transition struct{ condition, state string }

// upcomingTransitions counts the alarms that are expected to fire or resolve within groupInterval
// after evaluatedAt.
func (s *Service) upcomingTransitions(evaluatedAt time.Time) map[transition]int {
	all := map[transition]int{}
	for c, since := range s.pendingSince {
		if remaining := time.UnixMilli(since).Add(conditionOf(c.Condition).For).Sub(evaluatedAt); remaining > 0 && remaining < groupInterval {
			all[transition{c.Condition, Firing}]++
		}
	}
	for c := range s.absentSince {
		all[transition{c.Condition, Resolved}]++
	}
	return all
}

// isReadyToSend reports whether e should trigger a notification now. A new alarm first waits for
// groupWaitDelay. During a flood, e also waits for the upcoming alarms, but at most for
// groupInterval, after which a second notification would be allowed anyway.
func (e *entry) isReadyToSend(due, upcoming map[transition]int) bool {
	t := transition{e.Condition, e.State}
	waited := age(e.Fired)
	if e.State != Firing {
		waited = age(e.Ended) - resolveDelay // an alarm is resolved resolveDelay after the time in Ended
	} else if waited < groupWaitDelay {
		return false
	}
	return upcoming[t] == 0 || due[t]+upcoming[t] < minFloodSize || waited >= groupInterval
}

// Delivery is an attempt to notify a receiver.
type Delivery struct {
	At    int64  `json:"at"`
	Error string `json:"error,omitempty"`
	Test  bool   `json:"test,omitempty"`
}

// deliver sends each receiver that has due alarms one notification that contains all of them. minority
// means that this node cannot reach a quorum, which the notification then says.
func (s *Service) deliver(ctx context.Context, minority bool, upcoming map[transition]int) {
	var wg sync.WaitGroup
	defer wg.Wait()
	silenced := s.Silencer()
	for key, record := range s.receivers.Records {
		if s.receivers.Inherited(key) {
			continue
		}
		r := record.Value
		due := s.dueAlarms(r, silenced, upcoming)
		if len(due) == 0 {
			continue
		}
		wg.Go(func() {
			c, t := s.composerFor(ctx, r), transmission{s: s, receiver: r}
			c.minority = minority
			transmit(ctx, &t, c, s.viewsFor(ctx, r, due), composer.alarmMessage)
			s.recordDelivery(r.Name, due, s.recordAttempt(r, t.err, false).At, t.done)
			s.broadcastChanges(ctx) // do not wait for slower receivers
		})
	}
}

// recordAttempt records the result of sending alarms or a test to a receiver.
func (s *Service) recordAttempt(r *Receiver, err error, test bool) Delivery {
	d := Delivery{At: time.Now().UnixMilli(), Test: test}
	if err != nil {
		d.Error = err.Error()
		s.o.Log.Warn("failed to send alarm notification", "receiver", r.Name, "error", err)
	}
	s.mergeStatus(&nodeStatus{Deliveries: map[string]Delivery{r.Name: d}})
	return d
}

// dueAlarms returns the alarms to send to r now, the most urgent first. It returns nil within
// groupInterval of the last attempt, unless that attempt was a test, and while no due alarm is
// ready to send.
func (s *Service) dueAlarms(r *Receiver, silenced func(*Cause) bool, upcoming map[transition]int) (all []*entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := s.deliveries[r.Name]; !d.Test && age(d.At) < groupInterval {
		return nil
	}
	due := map[transition]int{}
	for _, e := range s.ledger.active {
		notifiedAt, wasNotified := e.Told[r.Name]
		isResolutionDue := e.State == Resolved && wasNotified
		// A node that only resolves alarms cannot confirm that an alarm is still firing. notifiedAt is 0 until a
		// notification succeeds, so the first notification is due immediately.
		isFiringDue := e.State == Firing && s.isActiveNode && age(notifiedAt) >= repeatInterval
		if isResolutionDue || (isFiringDue && s.matchesFilters(r, &e.Alarm) && !silenced(&e.Cause)) {
			all = append(all, e)
			due[transition{e.Condition, e.State}]++
		}
	}
	if !slices.ContainsFunc(all, func(e *entry) bool { return e.isReadyToSend(due, upcoming) }) {
		return nil
	}
	slices.SortFunc(all, compareUrgency)
	return all
}

// recordDelivery updates the notification state of the sent alarms after an attempt; see entry.Told.
func (s *Service) recordDelivery(receiver string, sent []*entry, at int64, delivered bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sentEntry := range sent {
		if _, wasNotified := sentEntry.Told[receiver]; wasNotified && !delivered {
			continue
		}
		s.ledger.edit(sentEntry, func(e *entry) {
			if !delivered { // record the attempt, so that the receiver is notified even if the alarm resolves first
				e.Told[receiver] = 0
				return
			}
			e.Told[receiver] = at
			e.Notified = cmp.Or(e.Notified, at)
			if sentEntry.State != Firing {
				delete(e.Told, receiver)
			}
		})
	}
}

package alarm

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service/notify"
)

const (
	// groupWait holds a new alarm back until the next round, which may find more of the incident.
	groupWait = every / 2
	// groupInterval is the least time between two attempts for a receiver. Chats allow 20 messages
	// a minute.
	groupInterval = 30 * time.Second
	repeatEvery   = 4 * time.Hour
	// flood is the number of alarms from which on their message waits for the rest of them.
	flood = 20
)

// turn is what a message says of an alarm: that its condition fires, or is resolved.
type turn struct{ condition, state string }

// coming counts the alarms that were to fire or to be resolved within groupInterval of a time.
func (s *Service) coming(at time.Time) map[turn]int {
	all := map[turn]int{}
	for c, since := range s.pending {
		if left := time.UnixMilli(since).Add(conditionOf(c.Condition).For).Sub(at); left > 0 && left < groupInterval {
			all[turn{c.Condition, Firing}]++
		}
	}
	for c := range s.absent {
		all[turn{c.Condition, Resolved}]++
	}
	return all
}

// ripe reports whether an alarm is a reason to send. One of a flood waits for those that are
// coming, but not for longer than a second message would have.
func (e *entry) ripe(due, coming map[turn]int) bool {
	t, waited := turn{e.Condition, e.State}, age(e.Fired)
	if e.State != Firing {
		waited = age(e.Ended) - resolveAfter
	} else if waited < groupWait {
		return false
	}
	return coming[t] == 0 || due[t]+coming[t] < flood || waited >= groupInterval
}

// Delivery is an attempt to notify a receiver.
type Delivery struct {
	At    int64  `json:"at"`
	Error string `json:"error,omitempty"`
	Test  bool   `json:"test,omitempty"`
}

// deliver sends each receiver one message with all that is due.
func (s *Service) deliver(ctx context.Context, minority bool, coming map[turn]int) {
	var wg sync.WaitGroup
	defer wg.Wait()
	silenced := s.Silencer()
	for _, r := range s.receivers.All() {
		due := s.due(r, silenced, coming)
		if len(due) == 0 {
			continue
		}
		wg.Go(func() {
			d, arrived := s.send(ctx, r, wording(r.Language).message(due, s.o.Peers.Self(), s.o.Console, minority, r.MaxText()), false)
			s.record(r.Name, due, d.At, arrived)
			s.announce(ctx) // without waiting for a slower receiver
		})
	}
}

// send makes one attempt. A mail that only some recipients got has an error, but has arrived.
func (s *Service) send(ctx context.Context, r *Receiver, m notify.Message, test bool) (d Delivery, arrived bool) {
	err := s.o.Send(ctx, &r.Target, m)
	d = Delivery{At: time.Now().UnixMilli(), Test: test}
	if err != nil {
		d.Error = err.Error()
		s.o.Log.Warn("failed to send alarm notification", "receiver", r.Name, "error", err)
	}
	s.learn(&status{Deliveries: map[string]Delivery{r.Name: d}})
	return d, err == nil || errors.Is(err, notify.ErrPartial)
}

func (s *Service) due(r *Receiver, silenced func(*Cause) bool, coming map[turn]int) (all []*entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := s.deliveries[r.Name]; !d.Test && age(d.At) < groupInterval {
		return nil
	}
	due := map[turn]int{}
	for _, e := range s.ledger.active {
		told, knows := e.Told[r.Name]
		if e.State == Resolved && knows || e.State == Firing && age(told) >= repeatEvery && s.wants(r, &e.Alarm) && !silenced(&e.Cause) {
			all = append(all, e)
			due[turn{e.Condition, e.State}]++
		}
	}
	if !slices.ContainsFunc(all, func(e *entry) bool { return e.ripe(due, coming) }) {
		return nil
	}
	slices.SortFunc(all, byUrgency)
	return all
}

func (s *Service) record(receiver string, sent []*entry, at int64, arrived bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, was := range sent {
		if _, knows := was.Told[receiver]; knows && !arrived {
			continue
		}
		s.ledger.edit(was, func(e *entry) {
			if !arrived { // so that it hears of an alarm that ends before it is back
				e.Told[receiver] = 0
				return
			}
			e.Told[receiver], e.Notified = at, cmp.Or(e.Notified, at)
			if was.State != Firing {
				delete(e.Told, receiver)
			}
		})
	}
}

package alarm

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
)

// The leader sends change notifications. There is no queue: each receiver has a position in the change
// history, which is stored as a record after a delivery succeeds. Delivery is therefore at least once.
const (
	changePollInterval = 2 * time.Second
	// maxChangeDelay limits how long a notification waits for the history to stop growing. The wait
	// keeps a bulk change in one notification.
	maxChangeDelay = 30 * time.Second
	// changeInterval is the minimum time between two change notifications to a receiver. Together with
	// alarms, a receiver gets at most 8 notifications a minute. Chat bots allow 20.
	changeInterval = 10 * time.Second
	// checkpointInterval is how often a receiver's position is saved while the position advances
	// only past changes that the receiver does not subscribe to.
	checkpointInterval = time.Minute
	storageTimeout     = 10 * time.Second
)

// changeProgress records which changes a receiver has been notified of.
type changeProgress struct {
	Start    json.RawMessage `json:"start"` // identifies the subscription; see Receiver.ChangesStart
	Position json.RawMessage `json:"position"`
	Sent     int64           `json:"sent,omitempty"` // time of the last successful delivery, in Unix ms
}

// changeSubscriber is the leader's state for one receiver.
type changeSubscriber struct {
	busy atomic.Bool // the goroutine that sets busy owns the other fields

	progress     changeProgress
	unsaved      bool
	nextSaveAt   time.Time
	nextReadAt   time.Time // the change history is not read again before this time
	version      string    // history version at the last complete read, or "" to read again
	pendingSince time.Time // when the change history first differed from the version field
}

// NotifyChanges sends change notifications while this node is the leader, until ctx is canceled.
// It requires Options.Changes and Options.Leads.
func (s *Service) NotifyChanges(ctx context.Context) error {
	loop := service.LeaderLoop{Name: "send change notifications", Leads: s.o.Leads, Elected: s.o.Elected, Every: changePollInterval, Log: s.o.Log}
	return loop.Run(ctx, s.followChanges)
}

// followChanges runs for one term of leadership. Each receiver is served by its own goroutine, so a
// slow receiver does not delay the others.
func (s *Service) followChanges(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	subscribers := map[string]*changeSubscriber{}
	latestVersion := "" // the history version that was read last; a poll reads it only if a receiver subscribes
	sleep.Every(ctx, changePollInterval, func() {
		s.removeUnsubscribed(ctx, subscribers)
		currentVersion := sync.OnceValue(func() string { return s.historyVersion(ctx) })
		previousVersion := latestVersion
		for key, record := range s.receivers.Records {
			r := record.Value
			if len(r.Changes) == 0 || s.receivers.Inherited(key) {
				continue
			}
			if subscribers[r.Name] == nil {
				subscribers[r.Name] = &changeSubscriber{}
			}
			sub, version := subscribers[r.Name], currentVersion()
			latestVersion = version
			if sub.busy.CompareAndSwap(false, true) {
				wg.Go(func() { s.serveReceiver(ctx, r, sub, version, version == previousVersion) })
			}
		}
	})
	return nil
}

func (s *Service) historyVersion(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, changePollInterval)
	defer cancel()
	return s.o.Changes.Version(ctx)
}

// removeUnsubscribed discards the state of receivers that were deleted or no longer subscribe.
func (s *Service) removeUnsubscribed(ctx context.Context, subscribers map[string]*changeSubscriber) {
	unsubscribed := func(name string) bool {
		r := s.receivers.Get(name)
		return r == nil || len(r.Changes) == 0
	}
	for name, sub := range subscribers {
		if unsubscribed(name) && !sub.busy.Load() {
			delete(subscribers, name)
		}
	}
	for key := range s.positions.Records {
		if unsubscribed(key.Name) {
			ctx, cancel := context.WithTimeout(ctx, changePollInterval)
			_ = s.positions.Remove(ctx, key.Name) // the next poll tries again
			cancel()
		}
	}
}

// serveReceiver sends a receiver's pending changes if they are due, saves its position, and clears
// sub.busy. historyIdle is true if the change history has not grown since the last poll.
func (s *Service) serveReceiver(ctx context.Context, r *Receiver, sub *changeSubscriber, version string, historyIdle bool) {
	defer sub.busy.Store(false)
	err := s.loadProgress(ctx, r, sub)
	if err == nil && sub.isDue(version, historyIdle) {
		err = s.sendChanges(ctx, r, sub, version)
	}
	if err = errors.Join(err, s.saveProgress(ctx, r.Name, sub)); err != nil && ctx.Err() == nil {
		s.o.Log.Warn("failed to process change notifications; will retry", "receiver", r.Name, "error", err)
	}
}

// isDue reports whether the change history should be read for this receiver now. It sets
// pendingSince when it first sees a new version.
func (sub *changeSubscriber) isDue(version string, historyIdle bool) bool {
	if version == sub.version {
		return false
	}
	if sub.pendingSince.IsZero() {
		sub.pendingSince = time.Now()
	}
	return !time.Now().Before(sub.nextReadAt) && (historyIdle || time.Since(sub.pendingSince) >= maxChangeDelay)
}

// loadProgress reads a receiver's stored position into sub at the start of a leadership term or of
// a subscription. At other times it does nothing.
func (s *Service) loadProgress(ctx context.Context, r *Receiver, sub *changeSubscriber) error {
	if sub.progress.Start != nil && bytes.Equal(sub.progress.Start, r.ChangesStart) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storageTimeout)
	defer cancel()
	stored, err := s.positions.Latest(ctx, records.Ref{Key: records.Key{Name: r.Name}})
	if err != nil {
		return err
	}
	sub.progress = changeProgress{Start: r.ChangesStart, Position: r.ChangesStart}
	sub.version = ""
	sub.unsaved = false
	if p := stored.Value; p != nil && bytes.Equal(p.Start, r.ChangesStart) {
		sub.progress = *p
		// Wait for the rest of changeInterval since the last delivery.
		sub.nextReadAt = time.Now().Add(min(changeInterval, changeInterval-age(p.Sent)))
	}
	return nil
}

func (s *Service) sendChanges(ctx context.Context, r *Receiver, sub *changeSubscriber, version string) error {
	reading, cancel := context.WithTimeout(ctx, storageTimeout)
	defer cancel()
	sub.nextReadAt = time.Now().Add(groupInterval) // the retry delay, unless this attempt succeeds
	batch, err := s.o.Changes.Read(reading, r, sub.progress.Position)
	if err != nil {
		return err
	}
	t := transmission{s: s, receiver: r}
	if len(batch.Changes) > 0 && !s.deliverChanges(ctx, &t, batch.Changes) {
		return nil
	}
	sub.unsaved = sub.unsaved || !bytes.Equal(sub.progress.Position, batch.Next)
	sub.progress.Position = batch.Next
	sub.version = version
	sub.pendingSince = time.Time{}
	sub.nextReadAt = time.Time{}
	if batch.Incomplete { // read again later, even if the history has not grown
		sub.version = ""
		sub.nextReadAt = time.Now().Add(changeInterval)
	}
	if len(batch.Changes) > 0 {
		pause := max(changeInterval, time.Duration(t.requests)*changeInterval/2) // rejected requests count toward rate limits too
		sub.progress.Sent = time.Now().UnixMilli()
		sub.nextSaveAt = time.Time{} // save the position immediately
		sub.nextReadAt = time.Now().Add(pause)
	}
	return nil
}

// deliverChanges makes one attempt to send changes to a receiver, and reports whether the
// receiver's position can advance past them.
func (s *Service) deliverChanges(ctx context.Context, t *transmission, changes []Change) bool {
	transmit(ctx, t, s.composerFor(ctx, t.receiver), changes, composer.changeMessage)
	r, err := t.receiver, t.err
	if err != nil && ctx.Err() != nil { // the term has ended, which is not the receiver's failure
		return false
	}
	d := Delivery{At: time.Now().UnixMilli()}
	if err != nil {
		d.Error = err.Error()
		s.o.Log.Warn("failed to send change notification", "receiver", r.Name, "error", err)
	}
	s.mergeStatus(&nodeStatus{ChangeDeliveries: map[string]Delivery{r.Name: d}})
	return t.done
}

// saveProgress stores a receiver's position if it has changed and sub.nextSaveAt has passed. It
// does so even if the leadership term has just ended, so that the next leader does not repeat a
// notification. The write has no audit.Act, so it is not in the change history.
func (s *Service) saveProgress(ctx context.Context, name string, sub *changeSubscriber) error {
	if !sub.unsaved || time.Now().Before(sub.nextSaveAt) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), changePollInterval)
	defer cancel()
	err := s.positions.Update(ctx, name, func(*changeProgress) (*changeProgress, error) { return new(sub.progress), nil })
	if err == nil {
		sub.unsaved, sub.nextSaveAt = false, time.Now().Add(checkpointInterval)
	}
	return err
}

package alarm

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/service/monitoring/notify"
)

const (
	maxDeferredMails = 200
	deferredMailTTL  = 4 * time.Hour
)

// deferredMail is an email that the mail server accepted for some recipients and deferred for
// others, for example because of greylisting.
type deferredMail struct {
	receiver string
	to       []string // the deferred recipients
	message  notify.Message
	expires  time.Time
	bounced  bool // another recipient was rejected permanently, so the receiver's error stays
}

// mailQueue holds the deferred emails of this node, oldest first.
type mailQueue struct {
	mu    sync.Mutex      // guards the following field
	mails []*deferredMail // only retryDeferredMail accesses the elements' fields
}

// deferMail queues m if err, the result of sending it, names deferred recipients.
func (s *Service) deferMail(receiver string, m notify.Message, err error) {
	e, ok := errors.AsType[*notify.RecipientError](err)
	if !ok || !errors.Is(err, notify.ErrPartial) || len(e.Deferred) == 0 {
		return
	}
	q := &s.deferred
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mails = append(q.mails, &deferredMail{receiver, e.Deferred, notify.Message{Title: m.Title, Text: m.Text}, time.Now().Add(deferredMailTTL), e.Bounced})
	q.mails = slices.Delete(q.mails, 0, max(0, len(q.mails)-maxDeferredMails))
}

// retryDeferredMail retries the queued emails until ctx is canceled.
func (s *Service) retryDeferredMail(ctx context.Context) {
	q := &s.deferred
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(groupInterval):
		}
		q.mu.Lock()
		mails := slices.Clone(q.mails)
		q.mu.Unlock()
		waiting := map[string]bool{} // a failure also postpones the later emails to the same recipients
		for _, m := range mails {
			if key := m.receiver + "\n" + strings.Join(m.to, ","); !waiting[key] {
				s.retryMail(ctx, m)
				waiting[key] = len(m.to) > 0
			}
		}
		q.mu.Lock()
		q.mails = slices.DeleteFunc(q.mails, func(m *deferredMail) bool { return len(m.to) == 0 || time.Now().After(m.expires) })
		q.mu.Unlock()
	}
}

// retryMail makes one attempt, and leaves in m.to the recipients that need another.
func (s *Service) retryMail(ctx context.Context, m *deferredMail) {
	r := s.receivers.Get(m.receiver)
	m.to = slices.DeleteFunc(m.to, func(to string) bool { return r == nil || !slices.Contains(r.To, to) })
	if len(m.to) == 0 {
		return
	}
	target := r.Target
	target.To = m.to
	err := s.o.Send(ctx, &target, m.message)
	if e, ok := errors.AsType[*notify.RecipientError](err); ok {
		m.to, m.bounced = e.Deferred, m.bounced || e.Bounced
	} else if notify.Delivered(err) || errors.Is(err, notify.ErrContent) {
		m.to = nil
	}
	if err == nil && !m.bounced { // an entry in Deliveries would delay the next alarm
		s.mergeStatus(&nodeStatus{ChangeDeliveries: map[string]Delivery{r.Name: {At: time.Now().UnixMilli()}}})
	}
}

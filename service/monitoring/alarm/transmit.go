package alarm

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pharos-registry/pharos/service/monitoring/notify"
)

const (
	// maxRequests limits the requests that carry the items of one rejected notification. Chat bots
	// allow 20 requests a minute.
	maxRequests = 8
	// transmitTimeout limits all requests for one notification together.
	transmitTimeout = 20 * time.Second
)

// transmission is one attempt to notify a receiver, and its result.
type transmission struct {
	s        *Service
	receiver *Receiver

	requests int
	done     bool // the items must not be sent again, even if err is set
	err      error
}

// send makes one request, and reports whether the receiver rejected its content.
func (t *transmission) send(ctx context.Context, m notify.Message) (rejected bool) {
	t.requests++
	t.err = t.s.o.Send(ctx, &t.receiver.Target, m)
	t.done = notify.Delivered(t.err)
	t.s.deferMail(t.receiver.Name, m, t.err)
	return errors.Is(t.err, notify.ErrContent)
}

// transmit sends alarms or changes to a receiver. Repeating a message that was rejected for its
// content would block all later ones, so transmit then omits the free text, then the links, and
// finally the items that are still rejected.
func transmit[T any](ctx context.Context, t *transmission, full composer, items []T, compose func(composer, []T) notify.Message) {
	ctx, cancel := context.WithTimeout(ctx, transmitTimeout)
	defer cancel()
	noNotes := full
	noNotes.omitNotes = true
	plain := noNotes
	plain.console = ""
	rejectedText := "" // a simpler form with the same text is not sent again
	for _, c := range []composer{full, noNotes, plain} {
		m := compose(c, items)
		if m.Text != rejectedText && !t.send(ctx, m) {
			return // delivered, or failed for a reason other than its content
		}
		rejectedText = m.Text
	}
	rejection := t.err
	omitted, ok := t.bisect(ctx, len(items), func(from, to int) notify.Message { return compose(plain, items[from:to]) })
	if !ok || omitted == 0 {
		return
	}
	t.send(ctx, notify.Message{
		Title: plain.choose("[Pharos] Notification rejected", "[Pharos] 通知被拒收"), Alarms: []View{},
		Text: fmt.Sprintf(plain.choose("This receiver rejected the text of %d of %d alarms or changes. See the console for details.",
			"此接收方拒收了 %d 条告警或变更（共 %d 条），请在控制台查看。"), omitted, len(items)),
	})
	// A receiver that accepts nothing at all is broken, so the items remain due.
	t.done = t.done || omitted < len(items)
	if t.done {
		t.err = fmt.Errorf("%d of %d items were not delivered: %w", omitted, len(items), rejection)
	}
}

// bisect sends ever smaller parts of n rejected items, and returns the number of items that it
// could not deliver. It returns false if a request failed for a reason other than its content.
func (t *transmission) bisect(ctx context.Context, n int, compose func(from, to int) notify.Message) (omitted int, ok bool) {
	for rejected := [][2]int{{0, n}}; len(rejected) > 0; rejected = rejected[1:] {
		from, to := rejected[0][0], rejected[0][1]
		if to-from == 1 || t.requests+2 > maxRequests { // a single item, or no requests left for two halves
			omitted += to - from
			continue
		}
		middle := (from + to) / 2
		for _, half := range [][2]int{{from, middle}, {middle, to}} {
			if t.send(ctx, compose(half[0], half[1])) {
				rejected = append(rejected, half)
			} else if !t.done {
				return 0, false
			}
		}
	}
	return omitted, true
}

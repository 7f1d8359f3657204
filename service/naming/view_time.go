package naming

import "time"

// Some SDKs discard an instance list unless its lastRefTime exceeds that of the previous list. Each View
// of a service is therefore dated after every response and push of the Views before it.
const (
	// pushLead dates a push after the responses of the same View. They can differ from the push,
	// because a list also depends on intentions and labels.
	pushLead = time.Millisecond
	// viewLead dates a View after the pushes of the previous View.
	viewLead = pushLead + time.Millisecond
	// maxViewLead limits how far a burst of changes moves the time of a service ahead of the clock,
	// because its clients can move to another node. At the limit, two responses can have the same time,
	// but a push is still dated after both.
	maxViewLead = 100 * time.Millisecond
)

// DatedList is an instance list with its lastRefTime. The time is not cached with the list, because
// an SDK warns of a list that is older than the response to its latest poll.
type DatedList struct {
	*Answer

	At time.Time
}

// ForPush returns the list with the time that it has in a push.
func (l DatedList) ForPush() DatedList { return DatedList{l.Answer, l.At.Add(pushLead)} }

// pushPayload returns a complete copy of the list for a push.
func (l DatedList) pushPayload() []byte {
	return append(AppendHead(make([]byte, 0, headLen+len(l.Body)), l.ForPush().At), l.Body...)
}

// ListTime returns the time of the clock that dates instance lists. It does not go backward when a
// clock is set or a client changes nodes.
func (s *Service) ListTime() time.Time { return s.revisions.Now() }

func (s *Service) datedList(k Key, q listQuery, consumer string) DatedList {
	v, at := s.datedView(k)
	q.cacheMillis = s.switches.load().PushCacheMillis
	return DatedList{v.response(q, consumer, s.labels), at}
}

// datedView returns the current View of k, and the lastRefTime of its lists.
func (s *Service) datedView(k Key) (*View, time.Time) {
	now := s.ListTime() // before the View is read, so that an outdated View is not dated after its successor
	e := s.entry(k)
	if e == nil {
		return &View{Key: k, Grouped: k.Grouped()}, now
	}
	v := e.currentView()
	if v.listTime.Load() == 0 {
		v = s.dateCurrentView(e)
	}
	return v, time.UnixMilli(max(now.UnixMilli(), v.listTime.Load()))
}

// dateCurrentView returns the current View of e, after setting its listTime.
func (s *Service) dateCurrentView(e *entry) *View {
	e.mu.Lock()
	defer e.mu.Unlock()
	v := e.currentViewLocked()
	if v.listTime.Load() == 0 {
		now := s.ListTime().UnixMilli()
		v.listTime.Store(min(max(now, v.earlierListTime)+viewLead.Milliseconds(), now+maxViewLead.Milliseconds()))
	}
	return v
}

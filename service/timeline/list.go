package timeline

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/peers"
)

// Query selects events. A field with its zero value does not restrict the result.
type Query struct {
	From, To  time.Time
	Namespace string
	Kinds     []string // subject kinds to include
	Without   []string // subject kinds to exclude
	Group     string
	Name      string // a config or service name; also matches its parts, such as instances
	User      string
	Cursor    string // Next from the previous page
	Limit     int
}

// Page is one page of the change history, newest event first.
type Page struct {
	Items []*Event       `json:"items"`
	Next  string         `json:"next"`              // empty on the last page
	Nodes []peers.Answer `json:"nodes"`             // events from an unreachable node may be missing
	Lacks string         `json:"lacking,omitempty"` // the reason why config changes are missing, if they are
}

// configPrefix, followed by a config history row ID, forms the event ID of a config change.
const configPrefix = "config-"

// cursor marks where the previous page ended in the event log (at and id) and in the config history
// (nid).
type cursor struct {
	at  int64
	id  string
	nid int64
}

func (q *Query) cursor() (c cursor, err error) {
	if q.Cursor == "" {
		return cursor{at: math.MaxInt64}, nil
	}
	if _, err = fmt.Sscanf(strings.ReplaceAll(q.Cursor, ".", " "), "%d %d %s", &c.nid, &c.at, &c.id); err != nil {
		err = service.Errorf(service.BadParam, "invalid cursor")
	}
	return c, err
}

func (q *Query) takes(kind string) bool {
	return (len(q.Kinds) == 0 || slices.Contains(q.Kinds, kind)) && !slices.Contains(q.Without, kind)
}

func (q *Query) wants(e *Event) bool {
	is := func(want, have string) bool { return want == "" || want == have }
	x, at := &e.Subject, time.UnixMilli(e.At)
	named := is(q.Group, x.Group) && is(q.Name, x.Name)
	inNamespace := is(q.Namespace, x.Namespace) || slices.Contains(affectedNamespaces(e), q.Namespace)
	return named && inNamespace && is(q.User, e.User) && q.takes(x.Kind) && !at.Before(q.From) && (q.To.IsZero() || !at.After(q.To))
}

// canView reports whether a user may see an event. For a change set, the user must be able to read
// every config in it.
func (s *Service) sees(who auth.Viewer, e *Event) bool {
	if s.predates(who, e, e.Subject.Namespace) {
		return false
	}
	switch x := e.Subject; x.Kind {
	case ofSet:
		return !slices.ContainsFunc(e.Configs, func(m config.Made) bool {
			x.Group, x.Name = m.Group, m.DataID
			return !who.Sees(configResource(&x))
		})
	case ofNamespace, ofProtection:
		return who.Knows(config.Namespace(x.Namespace))
	case ofPermission, ofRole:
		return who.Sees(s.resource(&x)) || slices.ContainsFunc(affectedNamespaces(e), func(id string) bool {
			return who.Owns(id) && !s.predates(who, e, id)
		})
	default:
		return who.Sees(s.resource(&x))
	}
}

// List returns a page of the events that a user may see. It first fetches missing events from the
// other nodes.
func (s *Service) List(ctx context.Context, q *Query, who auth.Viewer) (Page, error) {
	from, err := q.cursor()
	if err != nil {
		return Page{}, err
	}
	p := Page{Items: []*Event{}, Nodes: s.fetch(ctx)}
	logged := s.log.find(func(e *Event) bool { return newer(&Event{At: from.at, ID: from.id}, e) < 0 && q.wants(e) })
	logged = slices.DeleteFunc(logged, func(e *Event) bool { return !s.sees(who, e) || q.probesRole(e, who) })
	slices.SortFunc(logged, newer)
	h, err := s.releases(ctx, q, from.nid, who)
	if err != nil {
		p.Lacks = service.Text(err)
	}
	for len(p.Items) < q.Limit {
		if len(logged) > 0 && logged[0].At >= h.next() {
			p.Items, from.at, from.id, logged = append(p.Items, s.brief(logged[0], who)), logged[0].At, logged[0].ID, logged[1:]
		} else if len(h.events) > 0 {
			from.nid, _ = strconv.ParseInt(h.events[0].Release, 10, 64)
			p.Items, h.events = append(p.Items, h.events[0]), h.events[1:]
		} else {
			break
		}
	}
	if len(h.events) == 0 && h.rest != 0 {
		from.nid = h.rest
	}
	if len(logged)+len(h.events) > 0 || h.rest != 0 {
		p.Next = fmt.Sprintf("%d.%d.%s", from.nid, from.at, cmp.Or(from.id, "-"))
	}
	return p, nil
}

// listEntry returns a copy of e for a user's list, with a truncated config list and without
// internal fields.
func (s *Service) brief(e *Event, who auth.Viewer) *Event {
	const named = 20
	short := *e
	short.Configs = e.Configs[:min(len(e.Configs), named)]
	short.RoleNamespaces, short.Seq = nil, ""
	short.Undoable = s.undoable(e) && (!isAccessChange(e) || who.Admin())
	return &short
}

// historyScan is the result of one scan of the config history.
type walked struct {
	events []*Event
	rest   int64 // the next scan continues before this row ID; 0 if the history is exhausted
	at     int64 // the time of the last row scanned
}

// nextTime returns an upper bound for the time of the next config history event.
func (w *walked) next() int64 {
	switch {
	case len(w.events) > 0:
		return w.events[0].At
	case w.rest != 0:
		return w.at
	}
	return math.MinInt64
}

func (s *Service) releases(ctx context.Context, q *Query, before int64, who auth.Viewer) (w walked, _ error) {
	if !q.takes(ofConfig) {
		return w, nil
	}
	f := config.HistoryFilter{Before: before, From: q.From, To: q.To}
	if q.Namespace != "" {
		f.Tenant = new(config.Namespace(q.Namespace))
	}
	var failure error
	page, err := s.o.Config.FindReleases(historyContext(ctx, who), f, q.Limit, func(h *config.HistoryRow) bool {
		e := eventOf(new(config.ReleaseOf(h)), strings.TrimSpace(h.Op))
		e.Undoable = config.Revertible(h)
		wanted := q.wants(e) && s.sees(who, e)
		if w.at = e.At; wanted {
			if failure == nil {
				e.Promoted, failure = s.o.Config.Promoted(ctx, h)
			}
			w.events = append(w.events, e)
		}
		return wanted
	})
	w.rest, _ = strconv.ParseInt(cmp.Or(page.Next, "0"), 10, 64)
	return w, cmp.Or(err, failure)
}

// eventOf converts a config release to an event. The config history does not store the digest of
// the content that an update published.
func eventOf(r *config.Release, operation string) *Event {
	type version struct {
		MD5 string `json:"md5,omitempty"`
	}
	e := &Event{
		ID: configPrefix + r.NID, At: r.At, Subject: subject(ofConfig, r.Namespace, r.Group, r.DataID, r.Gray),
		User: r.User, Address: r.Address, Note: r.Note, Release: r.NID, Approver: r.Approver,
	}
	if operation != "I" {
		e.Before = encode(&version{r.Previous})
	}
	if operation != "D" {
		e.After = encode(&version{r.MD5})
	}
	e.Action = actionOf(e.Before, e.After)
	return e
}

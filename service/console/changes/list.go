package changes

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/rollout"
)

// Query selects events. A field with its zero value does not restrict the result.
type Query struct {
	From, To  time.Time
	Namespace string
	Kinds     []string // subject kinds to include
	Without   []string // subject kinds to exclude
	Group     string
	Name      string // a config or service name; also matches its parts, such as instances
	User      string // the author as recorded, or the name of the author's token
	Cursor    string // the value of Page.Next in the previous response; empty for the first page
	Limit     int    // the maximum number of events on the page
}

// Page is one page of the change history, newest event first.
type Page struct {
	Items []*Event       `json:"items"`
	Next  string         `json:"next"`                  // the Query.Cursor for the following page; empty on the last page
	Nodes []peers.Answer `json:"nodes" nullable:"true"` // the fetch status of each node; events from an unreachable node may be missing
	Lacks string         `json:"lacking,omitempty"`     // the error message if the config history could not be read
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

func (q *Query) parseCursor() (c cursor, err error) {
	if q.Cursor == "" {
		return cursor{at: math.MaxInt64}, nil
	}
	if _, err = fmt.Sscanf(strings.ReplaceAll(q.Cursor, ".", " "), "%d %d %s", &c.nid, &c.at, &c.id); err != nil {
		err = service.Errorf(service.BadParam, "invalid cursor")
	}
	return c, err
}

func (q *Query) includesKind(kind string) bool {
	return (len(q.Kinds) == 0 || slices.Contains(q.Kinds, kind)) && !slices.Contains(q.Without, kind)
}

func (q *Query) matches(e *Event) bool {
	matchesFilter := func(want, have string) bool { return want == "" || want == have }
	x, at := &e.Subject, time.UnixMilli(e.At)
	named := matchesFilter(q.Group, x.Group) && matchesFilter(q.Name, x.Name)
	inNamespace := matchesFilter(q.Namespace, x.Namespace) || slices.Contains(affectedNamespaces(e), q.Namespace) ||
		x.Kind == "login policy" || x.Kind == "account" // the policy governs access to every namespace
	byAuthor := matchesFilter(q.User, e.User) || q.User == auth.TokenName(e.User)
	return named && inNamespace && byAuthor && q.includesKind(x.Kind) && !at.Before(q.From) && (q.To.IsZero() || !at.After(q.To))
}

// canView reports whether a user may see an event. For a change set, the user must be able to read
// every config that the event lists.
func (s *Service) canView(viewer auth.Viewer, e *Event) bool {
	if s.predatesNamespace(viewer, e, e.Subject.Namespace) {
		return false
	}
	switch x := e.Subject; x.Kind {
	case kindChangeSet:
		return !slices.ContainsFunc(e.Configs, func(m config.Made) bool {
			x.Group, x.Name = m.Group, m.DataID
			return !viewer.Sees(configResource(&x))
		})
	case kindNamespace, kindProtection:
		return viewer.Knows(config.Namespace(x.Namespace))
	case kindPermission, kindRole:
		return viewer.Sees(s.resource(&x)) || slices.ContainsFunc(affectedNamespaces(e), func(id string) bool {
			return viewer.Owns(id) && !s.predatesNamespace(viewer, e, id)
		})
	default:
		return viewer.Sees(s.resource(&x))
	}
}

// List returns a page of the events that a user may see. It first fetches missing events from the
// other nodes.
func (s *Service) List(ctx context.Context, q *Query, viewer auth.Viewer) (Page, error) {
	from, err := q.parseCursor()
	if err != nil {
		return Page{}, err
	}
	p := Page{Items: []*Event{}, Nodes: s.fetchFromPeers(ctx)}
	// Select the events that are older than the cursor.
	logEvents := s.log.find(func(e *Event) bool { return newestFirst(&Event{At: from.at, ID: from.id}, e) < 0 && q.matches(e) })
	logEvents = slices.DeleteFunc(logEvents, func(e *Event) bool { return e.Unlisted || !s.canView(viewer, e) || q.probesRole(e, viewer) })
	slices.SortFunc(logEvents, newestFirst)
	h, err := s.scanConfigHistory(ctx, q, from.nid, viewer)
	if err != nil {
		p.Lacks = service.Text(err)
	}
	// Merge the two lists, newest first, and advance the cursor past each event that is added to the page.
	for len(p.Items) < q.Limit {
		if len(logEvents) > 0 && logEvents[0].At >= h.nextTime() {
			e := logEvents[0]
			p.Items = append(p.Items, s.listEntry(e, viewer))
			from.at, from.id = e.At, e.ID
			logEvents = logEvents[1:]
		} else if len(h.events) > 0 {
			from.nid, _ = strconv.ParseInt(h.events[0].Release, 10, 64)
			p.Items = append(p.Items, h.events[0])
			h.events = h.events[1:]
		} else {
			break
		}
	}
	if len(h.events) == 0 && h.resumeBefore != 0 { // also skip the scanned rows that did not match
		from.nid = h.resumeBefore
	}
	if len(logEvents)+len(h.events) > 0 || h.resumeBefore != 0 {
		p.Next = fmt.Sprintf("%d.%d.%s", from.nid, from.at, cmp.Or(from.id, "-"))
	}
	return p, nil
}

// listEntry returns a copy of e for a user's list, with a truncated config list, masked metadata and no
// internal fields. A change to a role or permission is marked as undoable only for an administrator.
func (s *Service) listEntry(e *Event, viewer auth.Viewer) *Event {
	const maxListed = 20
	short := *e
	short.Configs = e.Configs[:min(len(e.Configs), maxListed)]
	short.RoleNamespaces, short.Undoes, short.Seq = nil, nil, ""
	short.Undoable = s.isUndoable(e) && (!isAccessChange(e) || viewer.Admin())
	before, after := s.o.Masker.Viewer(nil, true).HideMetadataChange(string(e.Before), string(e.After))
	short.Before, short.After = rawState(before), rawState(after)
	short.Params = maps.Clone(e.Params)
	for name, value := range short.Params {
		short.Params[name] = s.o.Masker.HideMetadata(name, value).Shown
	}
	return &short
}

// rawState returns a masked state as JSON, or nil for the empty state of a subject that does not exist.
func rawState(state string) json.RawMessage {
	switch {
	case state == "":
		return nil
	case !json.Valid([]byte(state)): // a state beyond the parser's limits is masked as plain text
		return opaqueState()
	}
	return json.RawMessage(state)
}

// historyScan is the result of one scan of the config history.
type historyScan struct {
	events       []*Event
	resumeBefore int64 // the next scan continues before this row ID; 0 if the history is exhausted
	lastTime     int64 // the time of the last row scanned
}

// nextTime returns an upper bound for the time of the next config history event.
func (h *historyScan) nextTime() int64 {
	switch {
	case len(h.events) > 0:
		return h.events[0].At
	case h.resumeBefore != 0:
		return h.lastTime
	}
	return math.MinInt64
}

// scanConfigHistory returns the visible config events that match q, newest first. If before is not
// 0, it scans only the rows that precede that row.
func (s *Service) scanConfigHistory(ctx context.Context, q *Query, before int64, viewer auth.Viewer) (scan historyScan, _ error) {
	if !q.includesKind(kindConfig) {
		return scan, nil
	}
	f := config.HistoryFilter{Before: before, From: q.From, To: q.To, DataID: q.Name}
	if q.Namespace != "" {
		f.Tenant = new(config.Namespace(q.Namespace))
	}
	var detailErr error
	replaced := map[config.Key]string{} // the digest that each config's last scanned row replaced
	// mayKeepContent avoids a database read for most rows. It must be called once for every row, newest first.
	mayKeepContent := func(h *config.HistoryRow) bool {
		if h.PublishType == "gray" {
			return false
		}
		after, known := replaced[h.ConfigKey]
		if !known && before == 0 && q.To.IsZero() { // the config has no newer row
			after, known = s.o.Config.MD5(h.ConfigKey, ""), true
		}
		replaced[h.ConfigKey] = h.MD5
		return !known || after == h.MD5
	}
	page, err := s.o.Config.FindReleases(historyContext(ctx, viewer), f, q.Limit, func(h *config.HistoryRow) bool {
		e := eventOf(new(config.ReleaseOf(h)), strings.TrimSpace(h.Op))
		e.Undoable = config.Revertible(h)
		wanted, sameContent := q.matches(e) && s.canView(viewer, e), mayKeepContent(h)
		if wanted {
			if detailErr == nil {
				e.Promoted, detailErr = s.o.Config.Promoted(ctx, h)
			}
			if detailErr == nil && sameContent {
				e.Attributes, detailErr = s.o.Config.AttributesChangedBy(ctx, h)
			}
			scan.events = append(scan.events, e)
		}
		return wanted
	})
	scan.lastTime = page.Reached
	scan.resumeBefore, _ = strconv.ParseInt(cmp.Or(page.Next, "0"), 10, 64)
	return scan, cmp.Or(err, detailErr)
}

// eventOf converts a config release to an event. operation is the history row's I (insert), U
// (update) or D (delete). After may lack a digest, because the config history does not store the
// digest of the content that an update published.
func eventOf(r *config.Release, operation string) *Event {
	type version struct {
		MD5 string `json:"md5,omitempty"`
	}
	e := &Event{
		ID: configPrefix + r.NID, At: r.At, Subject: newSubject(kindConfig, r.Namespace, r.Group, r.DataID, r.Gray),
		User: r.User, Address: r.Address, Note: r.Note, Release: r.NID, Approver: r.Approver, Job: rollout.GuardJob(r),
	}
	e.Protective = e.Job != ""
	if operation != "I" {
		e.Before = encode(&version{r.Previous})
	}
	if operation != "D" {
		e.After = encode(&version{r.MD5})
	}
	e.Action = actionOf(e.Before, e.After)
	return e
}

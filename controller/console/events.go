package console

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/console/live"
	"github.com/pharos-registry/pharos/service/naming"
)

// Event stream limits.
const (
	maxStreams         = 200              // open event streams per node
	keepaliveInterval  = 15 * time.Second // time between keepalive comments
	streamWriteTimeout = 10 * time.Second // limit for writing one event
	maxTopics          = 100              // topics per subscriber
	maxWaitSeconds     = 30               // longest wait of a long poll
	resetDelaySeconds  = 2                // wait of a long poll that has another node's epoch
	maxTopicBytes      = 1024             // length of a topic name
)

// parseTopics returns the requested topics. An empty list means all topics.
func parseTopics(f *form.Form) []string {
	topics := service.Items(f.Text("topics"))
	if len(topics) > maxTopics {
		f.Keep(service.Errorf(service.BadParam, "topics is limited to %d entries", maxTopics).Because("too_many_items", "limit", maxTopics).At("topics"))
	}
	for _, t := range topics {
		if len(t) > maxTopicBytes {
			f.Keep(service.Errorf(service.BadParam, "a topic is longer than %d bytes", maxTopicBytes).
				Because("too_many_bytes", "limit", maxTopicBytes).At("topics"))
		}
	}
	return topics
}

// topicName returns the wire name of a topic: its kind, followed by the escaped namespace, group
// and name as path segments. The name ends before the first empty part, except that config and
// service topics spell an empty namespace as the public one.
func topicName(t live.Topic) string {
	var name strings.Builder
	name.WriteString(t.Kind)
	alwaysNamespaced := t.Kind == live.Configs || t.Kind == live.Config || t.Kind == live.Services || t.Kind == live.Service
	namespace := t.Namespace
	if namespace == "" && alwaysNamespaced {
		namespace = service.PublicNamespace
	}
	for _, part := range []string{namespace, t.Group, t.Name} {
		if part == "" {
			break
		}
		name.WriteString("/" + url.PathEscape(part))
	}
	return name.String()
}

// matchesTopic reports whether name matches one of the wanted topics, either exactly or by a prefix
// that ends in "*". It always returns true if wanted is empty or name is live.Everything.
func matchesTopic(wanted []string, name string) bool {
	if len(wanted) == 0 || name == live.Everything {
		return true
	}
	return slices.ContainsFunc(wanted, func(w string) bool {
		prefix, isPrefix := strings.CutSuffix(w, "*")
		return w == name || (isPrefix && strings.HasPrefix(name, prefix))
	})
}

// visibleTopics returns the names of the topics that the subscriber requested and has permission to
// see.
func visibleTopics(q *middleware.Request, topics []live.Topic, wanted []string) []string {
	var out []string
	who := q.Viewer()
	for _, t := range topics {
		name := topicName(t)
		if !matchesTopic(wanted, name) {
			continue
		}
		if t.Namespace != service.PublicNamespace && !who.Knows(t.Namespace) { // no permission in the namespace
			continue
		}
		if t.Kind == live.Config && !q.Sees(config.Resource(config.Key{Tenant: t.Namespace, Group: t.Group, DataID: t.Name})) {
			continue
		}
		if t.Kind == live.Service && !q.Sees(naming.Key{Namespace: t.Namespace, Group: t.Group, Service: t.Name}.Resource()) {
			continue
		}
		out = append(out, name)
	}
	return out
}

// eventStream writes server-sent events.
type eventStream struct {
	w    http.ResponseWriter
	conn *http.ResponseController
	buf  bytes.Buffer
}

// send writes and flushes an event, or a keepalive comment if name is empty.
func (s *eventStream) send(name string, data any) error {
	s.buf.Reset()
	if name == "" {
		s.buf.WriteString(": still here\n\n")
	} else {
		b, err := json.Marshal(data)
		if err != nil {
			return err
		}
		s.buf.WriteString("event: " + name + "\ndata: ")
		s.buf.Write(b)
		s.buf.WriteString("\n\n")
	}
	_ = s.conn.SetWriteDeadline(time.Now().Add(streamWriteTimeout)) // test recorders do not support deadlines
	if _, err := s.w.Write(s.buf.Bytes()); err != nil {
		return err
	}
	return s.conn.Flush()
}

// helloEvent returns the first event of a stream.
func (h *pageHandlers) helloEvent(seq uint64) map[string]any {
	return map[string]any{"epoch": h.Monitor.Events.Epoch(), "seq": seq, "node": h.Monitor.Node(), "uiBuild": h.About.Build()}
}

// events streams changes to a subscriber until it disconnects, its session ends or the
// server stops.
func (h *pageHandlers) events(q *middleware.Request) (any, error) {
	f := form.Of(q)
	wanted := parseTopics(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	r, seq := h.Monitor.Events.Follow(maxStreams)
	if r == nil {
		return nil, service.Errorf(service.TooMany, "this node has too many open event streams; try again later").Because("busy")
	}
	defer r.Close()
	header := q.Gin.Writer.Header()
	header.Set("Content-Type", "text/event-stream")
	header.Set("Cache-Control", "no-store")
	header.Set("X-Accel-Buffering", "no")
	header.Set("X-Content-Type-Options", "nosniff")
	if q.HTTP().Method == http.MethodHead { // a HEAD response has no body to stream
		return middleware.Answered{}, nil
	}
	s := &eventStream{w: q.Gin.Writer, conn: http.NewResponseController(q.Gin.Writer)}
	if _, err := s.w.Write([]byte("retry: 2000\n")); err != nil || s.send("hello", h.helloEvent(seq)) != nil {
		return middleware.Answered{}, nil
	}
	h.streamEvents(q, r, s, wanted)
	return middleware.Answered{}, nil
}

// streamEvents writes events until the client disconnects or loses authorization, a write fails, or
// the server stops.
func (h *pageHandlers) streamEvents(q *middleware.Request, r *live.Reader, s *eventStream, wanted []string) {
	beat := time.NewTicker(keepaliveInterval)
	defer beat.Stop()
	for {
		var err error
		select {
		case <-q.Context().Done():
			return
		case <-h.Closing:
			_ = s.send("bye", map[string]string{"reason": "shutdown"})
			return
		case <-beat.C:
			err = s.send("", nil)
		case ev := <-r.C():
			if !h.isStillAuthorized(q) {
				reason := "login"
				if !q.Guarded() { // the browser reconnects, possibly with a new session
					reason = "setup"
				}
				_ = s.send("bye", map[string]string{"reason": reason})
				return
			}
			err = forwardEvent(q, s, ev, wanted)
		}
		if err != nil {
			return
		}
	}
}

// forwardEvent sends the parts of ev that the subscriber requested and may see, if any.
func forwardEvent(q *middleware.Request, s *eventStream, ev live.Event, wanted []string) error {
	if ev.Tick != nil {
		if !matchesTopic(wanted, live.Metrics) {
			return nil
		}
		return s.send("tick", map[string]any{"t": ev.At.UnixMilli(), "values": live.VisibleSeries(q.Viewer(), ev.Tick)})
	}
	if topics := visibleTopics(q, ev.Topics, wanted); len(topics) > 0 {
		return s.send("invalidate", map[string]any{"seq": ev.Seq, "topics": topics})
	}
	return nil
}

// isStillAuthorized reports whether the request would still be authorized now.
func (h *pageHandlers) isStillAuthorized(q *middleware.Request) bool { return q.StillIn() == nil }

// pollChanges serves a long poll for the topics that changed after a sequence number. It sets
// "reset" in the response if the request's epoch is not the current one, or if the events after
// that sequence number are no longer known.
func (h *pageHandlers) pollChanges(q *middleware.Request) (any, error) {
	f := form.Of(q)
	wanted, epoch, wait := parseTopics(&f), f.Text("epoch"), f.Integer("wait", 0)
	seq := uint64(max(f.Millis("seq"), 0)) // not a time; Millis reads any optional 64-bit integer
	if f.Err != nil {
		return nil, f.Err
	}
	q.LongPoll = true
	if len(wanted) == 0 && epoch != "" && epoch != h.Monitor.Events.Epoch() {
		// Behind a round-robin proxy, most polls reach another node than the previous poll. Without
		// a delay, the console, which follows all topics, would reload all its data in a busy loop.
		select {
		case <-time.After(time.Duration(min(max(wait, 0), resetDelaySeconds)) * time.Second):
		case <-h.Closing:
		case <-q.Context().Done():
		}
	}
	end := time.NewTimer(time.Duration(min(max(wait, 0), maxWaitSeconds)) * time.Second)
	defer end.Stop()
	for {
		events, last, known, wake := h.Monitor.Events.Since(seq)
		out := map[string]any{"epoch": h.Monitor.Events.Epoch(), "seq": last, "topics": []string{}, "reset": false}
		if epoch != h.Monitor.Events.Epoch() || !known {
			out["reset"] = true
			return out, nil
		}
		var topics []string
		for _, ev := range events {
			topics = append(topics, visibleTopics(q, ev.Topics, wanted)...)
		}
		if len(topics) > 0 {
			slices.Sort(topics)
			out["topics"] = slices.Compact(topics)
			return out, nil
		}
		seq = last
		select {
		case <-wake:
			if !h.isStillAuthorized(q) { // the next poll is denied
				return out, nil
			}
		case <-end.C:
			return out, nil
		case <-h.Closing:
			return out, nil
		case <-q.Context().Done():
			return middleware.Answered{}, nil
		}
	}
}

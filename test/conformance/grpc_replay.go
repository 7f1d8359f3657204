package conformance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/test/support/wait"
)

// Offsets of the gRPC ports from the HTTP port.
const (
	sdkOffset     = 1000
	clusterOffset = 1001
)

// ReplayTalks replays gRPC conversations in order and compares the responses and pushes. o.Bases
// gives the servers' HTTP ports, and each new connection goes to the next server. It stops early
// only if ctx is done.
func ReplayTalks(ctx context.Context, o Options, talks []Talk) ([]Result, error) {
	// Closing the idle connections of a shared transport can break a request of another replay.
	p := &player{opts: o, client: &http.Client{Timeout: wait.Limit, Transport: &http.Transport{}}}
	defer p.client.CloseIdleConnections()
	var nodes []endpoint
	for _, b := range o.Bases {
		base, err := url.Parse(b)
		if err != nil {
			return nil, errBase
		}
		port, err := strconv.Atoi(base.Port())
		if err != nil {
			return nil, errBase
		}
		nodes = append(nodes, endpoint{base.Hostname(), port})
	}
	var out []Result
	for i := range talks {
		t := &talkPlayer{player: p, nodes: nodes, clients: map[string]*grpcClient{}, expectsProbes: slices.ContainsFunc(talks[i].Turns, hearsProbe)}
		p.begin(i)
		for j := range talks[i].Turns {
			turn := &talks[i].Turns[j]
			r := t.playTurn(ctx, turn)
			if err := ctx.Err(); err != nil {
				t.close()
				return out, fmt.Errorf("replay %s: %w", turn.step.ID(), err)
			}
			if turn.hasExpectations() || len(r.Diffs) > 0 || r.Unheard {
				out = append(out, r)
			}
		}
		t.close()
	}
	return out, nil
}

// hasExpectations reports whether the turn has a response, events or a listening period to compare.
func (t *Turn) hasExpectations() bool { return t.Do.Answer != nil || len(t.Heard) > 0 || t.Waits > 0 }

func hearsProbe(t Turn) bool {
	return slices.ContainsFunc(t.Heard, func(l Line) bool { return l.Type == probeType })
}

// endpoint is a server's HTTP address.
type endpoint struct {
	host string
	port int
}

// talkPlayer replays one conversation.
type talkPlayer struct {
	*player
	nodes   []endpoint
	opened  int // number of connections opened
	clients map[string]*grpcClient

	expectsProbes bool
	lastCaller    *grpcClient // the connection of the last gRPC request, unless an HTTP request followed
}

// awaitGRPCWrites waits until all nodes behind a proxy have applied the gRPC writes of connections
// other than caller, which is nil for HTTP. The server itself waits only for HTTP writes.
func (t *talkPlayer) awaitGRPCWrites(ctx context.Context, caller *grpcClient) {
	if t.lastCaller != nil && t.lastCaller != caller {
		t.readLinearizably(ctx, slices.Repeat(t.opts.Bases, t.opts.ProxyNodes))
	}
	t.lastCaller = caller
}

func (t *talkPlayer) close() {
	for _, c := range t.clients {
		c.close()
	}
}

// playTurn performs a turn's action, waits for the expected events, and compares them. It always
// listens as long as the recorder did, because nothing signals that no more events will come.
func (t *talkPlayer) playTurn(ctx context.Context, turn *Turn) Result {
	began := time.Now()
	diffs := t.do(ctx, &turn.Do)
	if turn.Waits > 0 {
		if err := pause(ctx, seconds(turn.Waits)); err != nil {
			return Result{}
		}
	}
	want := map[string][]Line{}
	for _, l := range turn.Heard {
		want[l.Conn] = append(want[l.Conn], l)
	}
	whole := t.waitForEvents(ctx, turn)
	for name, c := range t.clients {
		diffs = append(diffs, compareEvents(name, want[name], c.drainEvents(), began)...)
		delete(want, name)
	}
	for name, lines := range want {
		diffs = append(diffs, compareEvents(name, lines, nil, began)...)
	}
	slices.Sort(diffs)
	return Result{Step: &turn.step, Diffs: diffs, Unheard: !whole}
}

var errEventsPending = errors.New("more is to come")

// waitForEvents waits for the number of events that the turn expects, and reports whether they
// arrived.
func (t *talkPlayer) waitForEvents(ctx context.Context, turn *Turn) bool {
	want, noted := t.opts.Listed.expectedEvents(&turn.step)
	if !noted {
		want = len(turn.Heard)
	}
	ctx, cancel := context.WithTimeout(ctx, t.timeout())
	defer cancel()
	err := wait.Poll(ctx, func() error {
		got := 0
		for _, c := range t.clients {
			got += c.count()
		}
		if got < want {
			return errEventsPending
		}
		return nil
	})
	t.failed = t.failed || err != nil
	return err == nil
}

// do performs a line's action, and compares the response if there is one.
func (t *talkPlayer) do(ctx context.Context, l *Line) []string {
	switch l.Do {
	case "http":
		return t.http(ctx, l)
	case "open", "cluster":
		node := t.nodes[t.opened%len(t.nodes)]
		t.opened++
		port := node.port + sdkOffset
		if l.Do == "cluster" {
			port = node.port + clusterOffset
		}
		c, err := dial(ctx, net.JoinHostPort(node.host, strconv.Itoa(port)), l.ClientIP)
		if err != nil {
			return []string{err.Error()}
		}
		c.recordsProbes = t.expectsProbes
		t.clients[l.Conn] = c
		return nil
	}
	c := t.clients[l.Conn]
	if c == nil {
		return []string{"connection " + l.Conn + " is not open"}
	}
	switch l.Do {
	case "request":
		t.catchUp(ctx)
		t.awaitGRPCWrites(ctx, c)
		reply, code := c.unary(ctx, requestMethod, t.message(c, l))
		return t.checkResponse(l, reply, code)
	case "call":
		reply, code := c.unary(ctx, l.URL, &Payload{Empty: true})
		return t.checkResponse(l, reply, code)
	default:
		return errorAsDiffs(t.doWithoutResponse(ctx, c, l))
	}
}

// doWithoutResponse performs an action that has no response.
func (t *talkPlayer) doWithoutResponse(ctx context.Context, c *grpcClient, l *Line) error {
	switch l.Do {
	case "stream", "newstream":
		s, err := c.stream(ctx, l.Do == "newstream")
		if err != nil {
			return err
		}
		return s.send(t.message(c, l))
	case "half":
		s, err := c.stream(ctx, false)
		if err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.CloseSend() //nolint:wrapcheck // the error needs no context
	case "drop":
		c.close()
		delete(t.clients, l.Conn)
	case "mute", "unmute", "reply":
		c.mu.Lock()
		defer c.mu.Unlock()
		c.muted[l.Type] = l.Do == "mute"
		delete(c.replies, l.Type)
		if l.Do == "reply" {
			c.replies[l.Type] = *l
		}
	default:
		return fmt.Errorf("the recording does %q, which the replay cannot", l.Do)
	}
	return nil
}

func errorAsDiffs(err error) []string {
	if err == nil {
		return nil
	}
	return []string{err.Error()}
}

var blanks = regexp.MustCompile(`\{\{blank:(\d+)\}\}`)

// message builds the payload that a line sends.
func (t *talkPlayer) message(c *grpcClient, l *Line) *Payload {
	body := l.Text
	if l.JSON != nil {
		body = string(l.JSON)
	}
	body = blanks.ReplaceAllStringFunc(body, func(m string) string {
		n, err := strconv.Atoi(m[len("{{blank:") : len(m)-2])
		if err != nil {
			return m
		}
		return strings.Repeat(" ", n)
	})
	headers := map[string]string{}
	for k, v := range l.Headers {
		headers[k] = t.expand(v)
	}
	return &Payload{Type: l.Type, ClientIP: c.clientIP, Headers: headers, Body: []byte(t.expand(body))}
}

// checkResponse compares the response to a unary call, and saves the values that later lines need.
func (t *talkPlayer) checkResponse(l *Line, reply *Payload, code string) []string {
	for name, path := range l.Save {
		t.saved[name] = valueAt(reply.Body, path)
	}
	switch {
	case l.Answer.GRPC != code:
		return []string{fmt.Sprintf("gRPC status %s, reference %s", code, l.Answer.GRPC)}
	case code != "OK":
		return nil
	}
	var diffs []string
	if reply.Type != l.Answer.Type {
		diffs = append(diffs, fmt.Sprintf("type %s, reference %s", reply.Type, l.Answer.Type))
	}
	return append(diffs, l.compareBodies(&Answer{JSON: l.Answer.JSON, Text: l.Answer.Text}, responseFromBody(reply.Body))...)
}

// responseFromBody wraps a body in an Answer.
func responseFromBody(body []byte) *Answer {
	if isComposite(body) {
		return &Answer{JSON: body}
	}
	return &Answer{Text: validUTF8(body)}
}

func (l *Line) compareBodies(want, got *Answer) []string {
	if slices.Contains(l.Vary, "$") {
		return nil
	}
	return compareBodies(&Step{Vary: l.Vary, Unordered: l.Unordered}, want, got)
}

func (t *talkPlayer) http(ctx context.Context, l *Line) []string {
	s := &Step{Method: l.Method, URL: l.URL, Headers: l.Headers}
	if l.Text != "" {
		s.Body = &l.Text
	}
	t.catchUp(ctx)
	t.awaitGRPCWrites(ctx, nil)
	got := t.send(ctx, t.writeNode, s)
	t.saveValues(&Step{Save: l.Save}, got)
	var diffs []string
	if got.Status != l.Answer.Status {
		diffs = append(diffs, fmt.Sprintf("status %d, reference %d", got.Status, l.Answer.Status))
	}
	return append(diffs, l.compareBodies(&Answer{JSON: l.Answer.JSON, Text: l.Answer.Text}, got)...)
}

// compareEvents lists the differences between a connection's events since the client's last action
// and the recorded events.
func compareEvents(conn string, want []Line, got []event, began time.Time) []string {
	var diffs []string
	for i := range max(len(want), len(got)) {
		switch {
		case i >= len(got):
			diffs = append(diffs, fmt.Sprintf("%s: no %s %s", conn, want[i].kind(), want[i].Type))
		case i >= len(want):
			g := &got[i]
			diffs = append(diffs, fmt.Sprintf("%s: extra %s %s%s after %v: %.160s", conn, g.kind(), g.Type, g.Status,
				g.at.Sub(began).Round(10*time.Millisecond), g.JSON))
		default:
			for _, d := range want[i].compareEvent(&got[i], got[i].at.Sub(began)) {
				diffs = append(diffs, fmt.Sprintf("%s, %d: %s", conn, i+1, d))
			}
		}
	}
	return diffs
}

// compareEvent lists the differences between a received event and the recorded line.
func (l *Line) compareEvent(g *event, after time.Duration) []string {
	if l.kind() != g.kind() || l.Type != g.Type || l.Status != g.Status {
		return []string{fmt.Sprintf("%s %s%s, reference %s %s%s", g.kind(), g.Type, g.Status, l.kind(), l.Type, l.Status)}
	}
	var diffs []string
	if l.Got != "closed" && max(l.Stream, 1) != max(g.Stream, 1) {
		diffs = append(diffs, fmt.Sprintf("on stream %d, reference %d", g.Stream, max(l.Stream, 1)))
	}
	if l.Got == "push" && (l.ClientIP == "*") != (g.ClientIP != "") {
		diffs = append(diffs, fmt.Sprintf("clientIp %q, reference %q", g.ClientIP, l.ClientIP))
	}
	// An event may be somewhat early, because Nacos batches changes for half a second. An event
	// recorded seconds later is a retry or a timeout, and must not come much sooner. Tests under
	// fake time check the upper limits.
	if at := seconds(l.T); after < at/2-time.Second {
		diffs = append(diffs, fmt.Sprintf("after %v, reference %v", after.Round(10*time.Millisecond), at))
	}
	if len(l.JSON) == 0 || bytes.Equal(l.JSON, g.JSON) {
		return diffs
	}
	return append(diffs, l.compareBodies(&Answer{JSON: l.JSON}, responseFromBody(g.JSON))...)
}

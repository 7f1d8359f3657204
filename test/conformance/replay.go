package conformance

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/test/support/wait"
)

// maxResponseSize is the size limit for a response body, in bytes.
const maxResponseSize = 16 << 20

// Options configures a replay.
type Options struct {
	Bases  []string     // http://host:port, without the context path; several URLs form a cluster
	Listed *Differences // steps that are not expected to match; read-only

	ProxyNodes int // the number of nodes, if the only base is a round-robin proxy
}

// Result is the outcome of one step.
type Result struct {
	Step  *Step
	Diffs []string // empty if the responses match

	Unheard bool // fewer events arrived than expected; fails even if the step is listed
}

// Replay sends the steps of the scenarios in order and compares the responses. It stops early only
// if ctx is done.
func Replay(ctx context.Context, o Options, scenarios []Scenario) ([]Result, error) {
	p := &player{opts: o, client: &http.Client{
		Timeout:       wait.Limit,
		Transport:     &http.Transport{DisableCompression: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	defer p.client.CloseIdleConnections()
	var out []Result
	for i := range scenarios {
		p.begin(i)
		for j := range scenarios[i].Steps {
			s := &scenarios[i].Steps[j]
			if s.Sleep > 0 {
				if err := pause(ctx, seconds(s.Sleep)); err != nil {
					return out, err
				}
				continue
			}
			diffs := p.playStep(ctx, s)
			if err := ctx.Err(); err != nil {
				return out, fmt.Errorf("replay %s: %w", s.ID(), err)
			}
			out = append(out, Result{Step: s, Diffs: diffs})
		}
	}
	return out, nil
}

// player holds the state of one replay.
type player struct {
	opts          Options
	client        *http.Client
	saved         map[string]string
	writeNode     string // the node that receives the scenario's writes
	lastHeartbeat *Step  // the previous step, if it was a heartbeat
	failed        bool   // an unlisted step has differed
}

// failedReplayTimeout limits each wait once a replay has failed, so that a defect that affects many
// steps does not cost wait.Limit for each.
const failedReplayTimeout = 3 * time.Second

func (p *player) timeout() time.Duration {
	if p.failed {
		return failedReplayTimeout
	}
	return wait.Limit
}

// begin starts a scenario. All its writes go to one node, because another node may not have the
// ephemeral instance from the previous write yet, and writes cannot be retried.
func (p *player) begin(number int) {
	p.saved, p.lastHeartbeat, p.writeNode = map[string]string{}, nil, p.opts.Bases[number%len(p.opts.Bases)]
}

// catchUp waits until all nodes of a cluster have applied the committed log entries. Any node may
// be the owner that a write is forwarded to.
func (p *player) catchUp(ctx context.Context) {
	if len(p.opts.Bases) > 1 {
		p.readLinearizably(ctx, p.opts.Bases)
	}
}

func (p *player) readLinearizably(ctx context.Context, bases []string) {
	for _, base := range bases {
		p.send(ctx, base, &Step{
			Method: http.MethodGet, URL: "/nacos/v1/cs/configs?dataId=none&group=none",
			Headers: map[string]string{"Pharos-Read": "linearizable"},
		})
	}
}

var errDiffers = errors.New("the answers differ")

// playStep sends a step's request, and retries until the response matches if the step allows
// waiting. It saves values from the last response for later steps.
func (p *player) playStep(ctx context.Context, s *Step) (diffs []string) {
	anywhere := s.Method == http.MethodGet && len(p.opts.Bases) > 1
	listed := p.opts.Listed.has(s)
	if !anywhere || (listed && len(s.Save) > 0) { // a listed GET may be sent only once, and later steps use its response
		p.catchUp(ctx)
	}
	limit := seconds(s.Wait) // a listed step never matches, so it waits only this long
	if !listed && (s.Wait > 0 || anywhere) {
		limit = p.timeout()
	}
	waiting, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := wait.Poll(waiting, func() error {
		if diffs != nil && p.lastHeartbeat != nil { // a heartbeat's effect expires, so repeat it as clients do
			p.send(ctx, p.writeNode, p.lastHeartbeat)
		}
		base := p.writeNode
		if anywhere {
			base = p.opts.Bases[rand.IntN(len(p.opts.Bases))]
		}
		for range p.requiredMatches(s) {
			got := p.send(ctx, base, s)
			p.saveValues(s, got)
			diffs = Compare(s, got)
			if len(diffs) > 0 {
				return errDiffers
			}
		}
		return nil
	})
	p.failed = p.failed || (err != nil && !listed)
	p.lastHeartbeat = nil
	if strings.Contains(s.URL, "/instance/beat") {
		p.lastHeartbeat = s
	}
	return diffs
}

// requiredMatches returns how many consecutive responses to a step must match. Behind a proxy, the
// effect that a step waits for must have reached every node, because later steps depend on it.
func (p *player) requiredMatches(s *Step) int {
	if s.Wait > 0 && s.Method == http.MethodGet {
		return max(1, p.opts.ProxyNodes)
	}
	return 1
}

func (p *player) saveValues(s *Step, got *Answer) {
	for name, path := range s.Save {
		if path == "$" {
			p.saved[name] = got.Text
		} else {
			p.saved[name] = valueAt(got.JSON, path)
		}
	}
}

// send sends a step's request. If the request fails, the result has status 0.
func (p *player) send(ctx context.Context, base string, s *Step) *Answer {
	req, err := p.request(ctx, base, s)
	if err != nil {
		return &Answer{Text: err.Error()}
	}
	r, err := p.client.Do(req)
	if err != nil {
		return &Answer{Text: "no answer: " + err.Error()}
	}
	defer func() { _ = r.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(r.Body, maxResponseSize))
	if err != nil {
		return &Answer{Text: "no answer: " + err.Error()}
	}
	a := &Answer{Status: r.StatusCode, Headers: map[string]string{}}
	for _, h := range capturedHeaders {
		if v := r.Header.Values(h); len(v) > 0 {
			a.Headers[h] = v[len(v)-1]
		}
	}
	if isComposite(body) {
		a.JSON = body
	} else {
		a.Text = validUTF8(body)
	}
	return a
}

var errBase = errors.New("base is not http://host:port")

func (p *player) request(ctx context.Context, to string, s *Step) (*http.Request, error) {
	base, err := url.Parse(to)
	if err != nil || base.Host == "" {
		return nil, cmp.Or(err, errBase)
	}
	var body io.Reader = http.NoBody
	if s.Body != nil {
		body = bytes.NewReader([]byte(p.expand(*s.Body)))
	}
	req, err := http.NewRequestWithContext(ctx, s.Method, base.String(), body)
	if err != nil {
		return nil, fmt.Errorf("request: %w", err)
	}
	setRawTarget(req.URL, p.expand(s.URL))
	req.Header.Set("User-Agent", "pharos-conformance")
	for k, v := range s.Headers {
		req.Header.Set(k, p.expand(v))
	}
	if s.Body != nil && req.Header.Get("Content-Type") == "" {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	return req, nil
}

// setRawTarget makes u send the recorded path and query verbatim, including escapes.
func setRawTarget(u *url.URL, recorded string) {
	path, query, _ := strings.Cut(recorded, "?")
	u.RawQuery = query
	if strings.HasPrefix(path, "//") { // Opaque would treat this as a host
		u.Path = path
		return
	}
	u.Opaque = path
}

var variable = regexp.MustCompile(`\{\{(\w+)\}\}`)

func (p *player) expand(text string) string {
	return variable.ReplaceAllStringFunc(text, func(m string) string {
		if v, ok := p.saved[m[2:len(m)-2]]; ok {
			return v
		}
		return m
	})
}

// validUTF8 replaces each invalid byte with U+FFFD, as the recorder did.
func validUTF8(b []byte) string {
	if utf8.Valid(b) {
		return string(b)
	}
	return string([]rune(string(b)))
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// pause waits in real time, as the recorder did.
func pause(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("pause: %w", ctx.Err())
	}
}

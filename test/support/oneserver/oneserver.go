// Package oneserver checks whether an address behaves like one server that never stops. It acts as
// scripts and 1.x SDKs do, sends each request on a new connection, and never repeats a request.
package oneserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/test/support/wait"
)

// Kind classifies an anomaly.
type Kind string

// The kinds of anomalies.
const (
	Error Kind = "error"      // an unexpected status, or no response
	Stale Kind = "stale read" // a read misses a write that was acknowledged before the read began
	Short Kind = "short list" // a list omits instances that send heartbeats

	Revoked Kind = "accepted revocation" // a token or a permission works after its revocation was acknowledged
)

// Anomaly is a response that one server would not have given.
type Anomaly struct {
	Kind   Kind
	Began  time.Time // when the request was sent
	Detail string

	IsWrite bool // for an Error, whether the request changes data
}

func (a Anomaly) String() string {
	return fmt.Sprintf("%s %s: %s", a.Began.Format("15:04:05.000"), a.Kind, a.Detail)
}

// Checks counts the responses that were compared with an acknowledged write. A failed request is not among them.
type Checks struct {
	Reads       int64 // reads of a config after a publish or a deletion
	Revocations int64 // uses of a token or a permission after its revocation
}

// errCounted ends a round after a failure that is already among the anomalies.
var errCounted = errors.New("a request failed")

// Checker sends the requests and collects the anomalies.
type Checker struct {
	base, user, password string

	client   *http.Client
	token    string       // from the first login, which an SDK keeps for hours
	tokens   []namedToken // oldest first; used by one activity
	requests atomic.Int64
	rounds   []*atomic.Int64 // completed by each activity
	heard    atomic.Int64    // the version that the listener has
	stop     context.CancelFunc
	wg       sync.WaitGroup

	failedPublishes    int // used by PublishAndRead
	reads, revocations atomic.Int64

	mu        sync.Mutex // guards anomalies
	anomalies []Anomaly
}

// Start begins to check the server at base, such as http://127.0.0.1:8000/nacos. The user must be an
// administrator. The caller must call Stop.
func Start(ctx context.Context, base, user, password string) (*Checker, error) {
	c := newChecker(base, user, password)
	err := c.prepare(ctx)
	if err == nil {
		err = c.createAccounts(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %v", err, c.TakeAnomalies())
	}
	c.begin(ctx, append(c.applicationActivities(), c.adminActivities()...))
	return c, nil
}

// StartApplications is like Start, but uses only configs and instances. The user needs only to read
// and write the default namespace, and the server need not implement the user management API.
func StartApplications(ctx context.Context, base, user, password string) (*Checker, error) {
	c := newChecker(base, user, password)
	if err := c.prepare(ctx); err != nil {
		return nil, fmt.Errorf("%w: %v", err, c.TakeAnomalies())
	}
	c.begin(ctx, c.applicationActivities())
	return c, nil
}

// NewIdle returns a Checker that does not log in, and sends only the requests of the methods that the caller
// calls. The transport chooses the server for each request.
func NewIdle(transport http.RoundTripper) *Checker {
	return &Checker{base: "http://cluster/nacos", client: &http.Client{Transport: transport, Timeout: wait.Limit}}
}

func newChecker(base, user, password string) *Checker {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: wait.Limit}
	return &Checker{base: base, user: user, password: password, client: client}
}

// begin repeats each activity until Stop is called.
func (c *Checker) begin(ctx context.Context, activities []activity) {
	ctx, c.stop = context.WithCancel(ctx)
	for _, a := range activities {
		rounds := new(atomic.Int64)
		if !a.waits {
			c.rounds = append(c.rounds, rounds)
		}
		c.wg.Go(func() { repeat(ctx, a, rounds) })
	}
}

func repeat(ctx context.Context, a activity, rounds *atomic.Int64) {
	for ctx.Err() == nil {
		next := time.After(a.period)
		_ = a.round(ctx, int(rounds.Load())+1) // The failure is among the anomalies.
		rounds.Add(1)
		select {
		case <-ctx.Done():
		case <-next:
		}
	}
}

// AwaitRound waits until each activity has begun and completed a round.
func (c *Checker) AwaitRound(ctx context.Context) error {
	var before []int64
	for _, rounds := range c.rounds {
		before = append(before, rounds.Load())
	}
	return wait.Poll(ctx, func() error {
		for i, rounds := range c.rounds {
			if rounds.Load() < before[i]+2 {
				return fmt.Errorf("activity %d has not completed a round", i)
			}
		}
		return nil
	})
}

// Stop ends the check.
func (c *Checker) Stop() {
	c.stop()
	c.wg.Wait()
}

// Requests returns the number of requests so far.
func (c *Checker) Requests() int64 { return c.requests.Load() }

// Checks returns the number of checks so far.
func (c *Checker) Checks() Checks { return Checks{c.reads.Load(), c.revocations.Load()} }

// TakeAnomalies returns the anomalies since the previous call.
func (c *Checker) TakeAnomalies() []Anomaly {
	c.mu.Lock()
	defer c.mu.Unlock()
	taken := c.anomalies
	c.anomalies = nil
	return taken
}

func (c *Checker) record(kind Kind, began time.Time, format string, args ...any) {
	c.add(Anomaly{Kind: kind, Began: began, Detail: fmt.Sprintf(format, args...)})
}

func (c *Checker) recordFailure(r *request, began time.Time, detail string) {
	c.add(Anomaly{Kind: Error, Began: began, Detail: r.method + " " + r.path + ": " + detail, IsWrite: r.method != http.MethodGet && r.path != listenPath})
}

func (c *Checker) add(a Anomaly) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.anomalies = append(c.anomalies, a)
}

// request describes one call of the API.
type request struct {
	method, path string
	params       url.Values
	token        string // "" selects the administrator's first token
	allowed      []int  // statuses other than 200 that are not errors
}

// response is the result of a request.
type response struct {
	began  time.Time
	status int
	body   string
}

// send sends r. It records an anomaly and returns errCounted if the status is unexpected.
func (c *Checker) send(ctx context.Context, r *request) (response, error) {
	c.requests.Add(1)
	out := response{began: time.Now()}
	err := c.exchange(ctx, r, &out)
	switch {
	case ctx.Err() != nil:
		return out, ctx.Err()
	case err != nil:
		c.recordFailure(r, out.began, fmt.Sprint(errors.Unwrap(err)))
	case out.status != http.StatusOK && !slices.Contains(r.allowed, out.status):
		c.recordFailure(r, out.began, fmt.Sprintf("%d %.200q", out.status, out.body))
	default:
		return out, nil
	}
	return out, errCounted
}

func (c *Checker) exchange(ctx context.Context, r *request, out *response) error {
	query, form := r.params.Encode(), ""
	if r.method == http.MethodPost || r.method == http.MethodPut {
		query, form = "", query
	}
	req, err := http.NewRequestWithContext(ctx, r.method, c.base+r.path+"?"+query, strings.NewReader(form))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if r.path == tokenPath {
		req.Header.Set("X-Console", "1")
	}
	if r.path == listenPath {
		req.Header.Set("Long-Pulling-Timeout", "30000")
	}
	if r.token != "" {
		req.Header.Set("Authorization", "Bearer "+r.token)
	} else if r.path != loginPath && c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return fmt.Errorf("failed to read the response: %w", err)
	}
	out.status, out.body = resp.StatusCode, string(body)
	return nil
}

// write sends a request whose response matters only if it is an error.
func (c *Checker) write(ctx context.Context, method, path string, params url.Values) error {
	_, err := c.send(ctx, &request{method: method, path: path, params: params})
	return err
}

// decode sends r, and decodes its JSON response into v.
func (c *Checker) decode(ctx context.Context, r *request, v any) (response, error) {
	out, err := c.send(ctx, r)
	if err == nil && json.Unmarshal([]byte(out.body), v) != nil {
		c.record(Error, out.began, "%s %s: unreadable response %.200q", r.method, r.path, out.body)
		return out, errCounted
	}
	return out, err
}

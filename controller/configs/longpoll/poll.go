// Package longpoll implements the HTTP long poll with which Nacos 1.x clients listen for config
// changes.
package longpoll

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unique"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/controller/park"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
)

// New returns the long poll handler. It hands waiting connections to lot, which holds them without
// a goroutine.
func New(configs *config.Service, lot *park.Lot) middleware.Handler {
	return (&handler{Config: configs, Lot: lot}).listen
}

type handler struct {
	Config *config.Service
	Lot    *park.Lot

	listenerCount atomic.Int64 // listeners across all waiting polls
}

// noCacheHeaders holds the headers that disable caching of a response.
//
//nolint:gochecknoglobals // read-only, allocated once
var noCacheHeaders = dialect.NoCache(0)

// unchangedResponse is the empty response to a poll that saw no change.
//
//nolint:gochecknoglobals // read-only, allocated once
var unchangedResponse = &middleware.Raw{ContentType: middleware.JSONUTF8}

// Unchanged ends a long poll early. The client then polls again.
func Unchanged(*middleware.Request) (any, error) { return unchangedResponse, nil }

// listen handles a listen request. It responds immediately if a config has already changed or the
// client does not want to wait. Otherwise it waits for a change or the timeout. In fixed polling
// mode, a client that wants to wait gets no response until the timeout, even after a change.
func (h *handler) listen(q *middleware.Request) (any, error) {
	entries, err := parseListening(q.Params.Get("Listening-Configs"), h.Config)
	if err != nil {
		return nil, err
	}
	caller := q.Viewer()
	authGeneration := caller.Generation()
	if entries, err = filterReadable(q, entries); err != nil {
		return nil, err
	}
	cache := h.Config.Cache()
	aliases := newTenantAliases(entries)
	v := config.Viewer{IP: form.ClientIP(q), Tag: q.Header("Vipserver-Tag")}
	c := newClient(q, v)
	timeout, isLongPoll := q.HTTP().Header["Long-Pulling-Timeout"]
	waits := isLongPoll && !strings.EqualFold(q.Header("Long-Pulling-Timeout-No-Hangup"), "true")
	switches := h.Config.Switches()
	changed := staleKeys(cache, v, entries)
	if waits { // a client that does not wait is starting up, not outdated, and polls again immediately
		h.trackLag(c, entries, changed)
	}
	if waitsUntilTimeout := waits && switches.Fixed; !waitsUntilTimeout {
		switch {
		case !isLongPoll:
			return shortPoll(q, aliases, changed), nil
		case len(changed) > 0:
			return q.Reply(changedResponse(changedBody(aliases, changed...))), nil
		case !waits:
			return unchangedResponse, nil
		}
	}
	ms, err := strconv.ParseInt(timeout[0], 10, 64)
	if err != nil {
		return nil, service.Errorf(service.BadParam, "%s", (&form.ConversionError{Value: timeout[0], Kind: "long"}).Cause())
	}
	ms = min(max(ms, 0), int64(time.Hour/time.Millisecond))
	client := cloneClient(c)
	p := &poll{cache: cache, viewer: config.Viewer{IP: client.IP, Tag: client.Tag}, listenerCount: &h.listenerCount, client: client, aliases: aliases}
	p.caller, p.authGeneration = caller, authGeneration
	return h.wait(q, p, entries, switches.Wait(time.Duration(ms)*time.Millisecond), switches.Fixed)
}

// filterReadable returns the configs that the caller may read, or an error if it may read none. One
// denied config must not block notifications for the others.
func filterReadable(q *middleware.Request, entries []listenEntry) ([]listenEntry, error) {
	if !q.Asked() { // permissions are not checked for this request
		return entries, nil
	}
	checkRead := form.Permit(q, auth.Read)
	var first error
	out := entries[:0]
	for _, x := range entries {
		if err := checkRead(x.key); err != nil {
			first = cmp.Or(first, err)
			continue
		}
		out = append(out, x)
	}
	if len(out) == 0 {
		return nil, first
	}
	return out, nil
}

// staleKeys returns the configs whose current MD5 differs from the client's.
func staleKeys(cache *config.Cache, v config.Viewer, entries []listenEntry) []config.Key {
	var changed []config.Key
	for i := range entries {
		if cache.Get(entries[i].key).MD5(v) != entries[i].md5 {
			changed = append(changed, entries[i].key)
		}
	}
	return changed
}

// newClient describes the polling client. The strings in the result share memory with the request.
func newClient(q *middleware.Request, v config.Viewer) config.Client {
	return config.Client{Address: q.HTTP().RemoteAddr, IP: v.IP, App: q.Header("Client-Appname"), Agent: form.Agent(q), Tag: v.Tag, Account: intern(q.User)}
}

// intern returns a copy of an account name that all polls of the account share.
func intern(account string) string {
	if account == "" {
		return ""
	}
	return unique.Make(account).Value()
}

// cloneClient copies c's strings, so that the result does not keep the request in memory.
func cloneClient(c config.Client) *config.Client {
	return &config.Client{
		Address: strings.Clone(c.Address), IP: strings.Clone(c.IP), App: strings.Clone(c.App), Agent: strings.Clone(c.Agent), Tag: strings.Clone(c.Tag),
		Account: c.Account,
	}
}

// trackLag records which configs are outdated on the client, and clears that state for the others.
// The keys in changed must be in the same order as entries.
func (h *handler) trackLag(c config.Client, entries []listenEntry, changed []config.Key) {
	lags := h.Config.Lags()
	if len(changed) == 0 && !lags.Any() {
		return
	}
	for i := range entries {
		if len(changed) > 0 && changed[0] == entries[i].key {
			changed = changed[1:]
			lags.Told(c, entries[i].key, entries[i].md5)
		} else {
			lags.Caught(c, entries[i].key)
		}
	}
	lags.Polled(c.Address)
}

func changedResponse(body []byte) middleware.Raw {
	return middleware.Raw{ContentType: middleware.JSONUTF8, Header: noCacheHeaders, Body: body}
}

// shortPoll returns the changed configs in response headers, for SDKs that predate long polling.
// Like Nacos, it returns an empty response for client versions from 2.0.4 on, which never poll this
// way.
func shortPoll(q *middleware.Request, s tenantAliases, changed []config.Key) *middleware.Raw {
	r := &middleware.Raw{ContentType: middleware.JSONUTF8, Header: dialect.NoCache(2)}
	if versionNumber(q.Header("Client-Version")) >= 204 {
		return r
	}
	var old strings.Builder
	var list []byte
	for _, k := range changed {
		old.WriteString(k.DataID + ":" + k.Group + ";")
		list = appendRecord(list, s.apply(k))
	}
	r.Header = append(
		r.Header,
		middleware.Field{Name: "Probe-Modify-Response", Value: []string{old.String()}},
		middleware.Field{Name: "Probe-Modify-Response-New", Value: []string{string(list)}},
	)
	return r
}

// versionNumber concatenates the digits of a version, so 2.0.4 becomes 204. An empty version counts
// as 2.0.0.
func versionNumber(v string) int {
	if v == "" {
		v = "2.0.0"
	}
	n := 0
	for part := range strings.SplitSeq(v, ".") {
		for _, c := range part {
			if c < '0' || c > '9' || n > 1<<24 {
				break
			}
			n = n*10 + int(c-'0')
		}
	}
	return n
}

// poll is one waiting listen request.
type poll struct {
	spot          park.Spot
	cache         *config.Cache
	viewer        config.Viewer
	waiters       []config.Waiter
	listenerCount *atomic.Int64 // points to handler.listenerCount
	client        *config.Client
	aliases       tenantAliases
	fixedEntries  []listenEntry     // in fixed polling mode, the entries to compare at the timeout
	wake          chan []config.Key // non-nil if the poll blocks in its handler instead of being parked

	caller         auth.Viewer
	authGeneration uint64 // the version of the permissions that authorized the poll
}

// changedBody returns the response body for the changed configs, omitting any that the caller may
// no longer read. It returns nil if no config is left.
func (p *poll) changedBody(changed ...config.Key) []byte {
	if p.caller.Generation() != p.authGeneration {
		changed = slices.DeleteFunc(slices.Clone(changed), func(k config.Key) bool { return !p.caller.Sees(config.Resource(k)) })
	}
	if len(changed) == 0 {
		return nil
	}
	return changedBody(p.aliases, changed...)
}

// response returns the response for the changed configs. It is used by a poll that blocks in its
// handler.
func (p *poll) response(changed []config.Key) *middleware.Raw {
	if body := p.changedBody(changed...); body != nil {
		return new(changedResponse(body))
	}
	return unchangedResponse
}

// Changed implements config.Listener. It wakes the poll, which then responds with k.
func (p *poll) Changed(k *config.Key) {
	if p.wake == nil {
		p.spot.Wake(k)
		return
	}
	select {
	case p.wake <- []config.Key{*k}:
	default: // already woken
	}
}

// Viewer implements config.Listener.
func (p *poll) Viewer() config.Viewer { return p.viewer }

// Client implements config.Follower.
func (p *poll) Client() *config.Client { return p.client }

// Answer implements park.Guest.
func (p *poll) Answer(b []byte, cause any) (head, body []byte) {
	switch c := cause.(type) {
	case *config.Key: // report only the config that woke the poll
		body = p.changedBody(*c)
	case []config.Key:
		body = p.changedBody(c...)
	default: // no change woke the poll; fixedEntries is empty except in fixed polling mode
		body = p.changedBody(staleKeys(p.cache, p.viewer, p.fixedEntries)...)
	}
	b = append(b, "Content-Type: application/json;charset=UTF-8\r\n"...)
	if body != nil {
		for _, f := range noCacheHeaders {
			b = append(b, f.Name...)
			b = append(b, ": "...)
			b = append(b, f.Value[0]...)
			b = append(b, '\r', '\n')
		}
	}
	return b, body
}

// Gone implements park.Guest. It unregisters the poll's listeners.
func (p *poll) Gone() {
	for i := range p.waiters {
		p.waiters[i].Cancel()
	}
	p.listenerCount.Add(-int64(len(p.waiters)))
	p.waiters, p.fixedEntries = nil, nil
}

// subscribe registers p as a listener of every entry. It returns the configs that changed after the
// initial comparison, or nil in fixed polling mode.
func (p *poll) subscribe(entries []listenEntry, fixed bool) (changed []config.Key) {
	p.waiters = make([]config.Waiter, len(entries))
	p.listenerCount.Add(int64(len(entries)))
	for i := range entries {
		if fixed {
			p.cache.WatchAny(&p.waiters[i], entries[i].key, passiveListener{p, strings.Clone(entries[i].md5)})
		} else if p.cache.Watch(&p.waiters[i], entries[i].key, entries[i].md5, p) {
			changed = append(changed, entries[i].key)
		}
	}
	if fixed {
		p.fixedEntries = make([]listenEntry, len(entries))
		for i := range entries {
			p.fixedEntries[i] = listenEntry{key: p.waiters[i].Key(), md5: strings.Clone(entries[i].md5)}
		}
	}
	return changed
}

// passiveListener is used in fixed polling mode. It appears in listener queries but ignores
// changes.
type passiveListener struct {
	*poll
	md5 string
}

// Changed implements config.Listener.
func (passiveListener) Changed(*config.Key) {}

// Deferred implements config.Deferred.
func (passiveListener) Deferred() {}

// Held implements config.Holder.
func (l passiveListener) Held() string { return l.md5 }

// maxListeners limits the listeners across all polls, at about 150 bytes each. It allows 40,000
// clients with 100 configs each.
const maxListeners = 4_000_000

// wait parks p's connection until a change or the timeout. If the connection does not support
// parking, wait blocks in this goroutine instead. It returns an error if the node has too many
// listeners or parked connections.
func (h *handler) wait(q *middleware.Request, p *poll, entries []listenEntry, timeout time.Duration, fixed bool) (any, error) {
	if h.listenerCount.Load()+int64(len(entries)) > maxListeners {
		return nil, service.Errorf(service.Unavailable, "this node has too many config listeners; try another node")
	}
	q.LongPoll = true
	err := h.Lot.Reserve(q.Gin.Writer, q.HTTP(), &p.spot, p)
	switch {
	case err == nil:
		if changed := p.subscribe(entries, fixed); len(changed) > 0 {
			p.spot.Wake(changed)
		}
		p.spot.Wait(timeout)
		return middleware.Answered{}, nil
	case errors.Is(err, park.ErrClosed):
		return unchangedResponse, nil
	case !errors.Is(err, park.ErrUnable):
		return nil, service.Wrap(service.Unavailable, err, "this node has too many config listeners; try another node")
	}
	// The connection cannot be parked, so wait in this goroutine.
	p.wake = make(chan []config.Key, 1)
	defer p.Gone()
	if changed := p.subscribe(entries, fixed); len(changed) > 0 {
		return p.response(changed), nil
	}
	q.ReleaseBody()
	defer h.Lot.CountUnparked()()
	t := time.NewTimer(timeout)
	defer t.Stop()
	select {
	case changed := <-p.wake:
		return p.response(changed), nil
	case <-q.HTTP().Context().Done():
	case <-h.Lot.Closing():
	case <-t.C:
		return p.response(staleKeys(p.cache, p.viewer, p.fixedEntries)), nil
	}
	return unchangedResponse, nil
}

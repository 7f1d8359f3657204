package rpc

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unique"

	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/controller/rpc/internal/wire"
	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
)

// Limits on config listeners. The Java SDK listens to 3,000 configs per connection, and opens
// another connection for more.
const (
	maxListenersPerRequest = 10_000
	maxListenersPerConn    = 100_000
	maxListenersPerNode    = 4_000_000 // about 150 bytes each
)

// listenRequest lists the configs that a client listens to, each with the MD5 of the client's copy.
type listenRequest struct {
	Head

	Listen   *message.Bool   `json:"listen"` // false stops listening; nil means true
	Contexts []listenContext `json:"configListenContexts"`
}

type listenContext struct {
	Group  message.Text  `json:"group"`
	MD5    message.Text  `json:"md5"`
	DataID message.Text  `json:"dataId"`
	Tenant *message.Text `json:"tenant"`
}

func (l *listenContext) key() config.Key {
	return config.Key{Tenant: config.Namespace(derefText(l.Tenant)), Group: string(l.Group), DataID: string(l.DataID)}
}

func (l *listenContext) resource() auth.Resource {
	k := l.key()
	return auth.Resource{Namespace: k.Tenant, Group: k.Group, Name: k.DataID, Kind: middleware.ConfigResource}
}

func (r *listenRequest) check(l *limits) error {
	for i := range r.Contexts {
		x := &r.Contexts[i]
		if err := l.configs.UnlessStored(x.key(), legal.ConfigKey(derefText(x.Tenant), string(x.DataID), string(x.Group))); err != nil {
			return err
		}
	}
	return nil
}

func (r *listenRequest) resource() auth.Resource {
	if len(r.Contexts) == 0 {
		return auth.Resource{Kind: middleware.ConfigResource}
	}
	return r.Contexts[0].resource()
}

// listenResponse returns a response that lists the changed configs. It names each exactly as the
// client did, so that the client recognizes it; a missing tenant and an empty one both mean the
// public namespace.
func listenResponse(changed []*listenContext) Raw {
	b := append(make(Raw, 0, 32+96*len(changed)), `,"changedConfigs":[`...)
	for i, x := range changed {
		if i > 0 {
			b = append(b, ',')
		}
		b = wire.AppendString(append(b, `{"group":`...), string(x.Group))
		b = wire.AppendString(append(b, `,"dataId":`...), string(x.DataID))
		if x.Tenant != nil {
			b = wire.AppendString(append(b, `,"tenant":`...), string(*x.Tenant))
		}
		b = append(b, '}')
	}
	return append(b, ']')
}

// handleListen adds or removes config listeners, and returns the configs whose client copy is
// stale. It also updates the record of outdated clients: Told marks a listener as outdated, and Caught
// marks it as up to date.
func (s *Configs) handleListen(ctx context.Context, c *Call, r *listenRequest) (any, error) {
	if len(r.Contexts) > maxListenersPerRequest {
		return nil, &RefusalError{Code: codeOverLimit, Msg: "too many configs in one request", Fields: listenResponse(nil)}
	}
	contexts, err := s.readableConfigs(ctx, c, r)
	if err != nil {
		return nil, toForbidden(c.Type, err)
	}
	cache, lags := s.config.Cache(), s.config.Lags()
	client := s.clients.getOrCreate(c.Conn, c.User, cache)
	if client == nil {
		return nil, errUnregistered
	}
	c.trackUser()
	user := unique.Make(c.User)
	changed := contexts[:0] // overwrites only the entries that the loop has passed
	for _, x := range contexts {
		if r.Listen != nil && !*r.Listen {
			client.removeListener(x)
			if lags.Any() { // the client will not fetch it, so it is no longer outdated
				lags.Caught(client.client, x.key())
			}
			continue
		}
		existed, ok := client.addListener(x, user)
		if !ok {
			return nil, &RefusalError{Code: codeOverLimit, Msg: "this node has too many config listeners; try another node", Fields: listenResponse(changed)}
		}
		k := x.key()
		switch {
		case cache.Get(k).MD5(c.Conn.viewer) != string(x.MD5):
			if !client.deferReport(x) {
				changed = append(changed, x)
			}
			if !isStarting(existed, x.MD5) {
				lags.Told(client.client, k, truncateLabel(string(x.MD5)))
			}
		case lags.Any():
			lags.Caught(client.client, k)
		}
	}
	return listenResponse(changed), nil
}

// isStarting reports whether a listener is new and has no content yet. It does not count as outdated.
func isStarting(existed bool, md5 message.Text) bool { return !existed && md5 == "" }

// recordFetch marks a connection's listener as up to date after the connection has fetched v, which
// is nil for a missing config. The Python SDK does not report its new MD5 until minutes later.
func (s *Configs) recordFetch(conn *Conn, id *configID, v *config.Text) {
	s.clients.mu.Lock()
	client := s.clients.byConn[conn]
	s.clients.mu.Unlock()
	md5 := ""
	if v != nil {
		md5 = v.MD5
	}
	if client == nil {
		return
	}
	name := unique.Make(rawConfigName{derefText(id.DataID), derefText(id.Group), string(id.Tenant)})
	if listens := client.setFetched(name, md5); !listens {
		return
	}
	k, lags := id.key(), s.config.Lags()
	lags.Caught(client.client, k)
	if client.cache.Get(k).MD5(conn.viewer) != md5 { // the config has changed since it was read
		lags.Told(client.client, k, md5)
	}
}

// readableConfigs returns the configs in r that the client may read, or an error if it may read
// none. SDKs batch all of an application's listeners into one request, so one denied config must
// not block the others.
func (s *Configs) readableConfigs(ctx context.Context, c *Call, r *listenRequest) ([]*listenContext, error) {
	if len(r.Contexts) == 0 {
		return nil, c.authorize(ctx, s.guard, r.resource())
	}
	allowed := make([]*listenContext, 0, len(r.Contexts))
	var firstErr error
	for i := range r.Contexts {
		err := c.authorize(ctx, s.guard, r.Contexts[i].resource())
		if p, ok := errors.AsType[*middleware.PageError](err); ok && p.Code == service.Forbidden {
			firstErr = cmp.Or(firstErr, err)
			continue
		}
		if err != nil {
			return nil, err
		}
		allowed = append(allowed, &r.Contexts[i])
	}
	if len(allowed) == 0 {
		return nil, firstErr
	}
	return allowed, nil
}

// Closed removes the config listeners of a closed connection.
func (s *Configs) Closed(c *Conn) {
	s.clients.mu.Lock()
	client := s.clients.byConn[c]
	delete(s.clients.byConn, c)
	s.clients.mu.Unlock()
	if client != nil {
		client.close()
		s.config.Lags().Closed(client.client.Address)
	}
}

// Reauthorize suspends the listeners whose users may no longer read their config, and resumes
// listeners whose users have regained permission. A resumed listener is notified if its config has
// changed. Call Reauthorize after permissions have changed.
func (s *Configs) Reauthorize() {
	s.clients.mu.Lock()
	all := slices.Collect(maps.Values(s.clients.byConn))
	s.clients.mu.Unlock()
	for _, client := range all {
		for _, w := range client.reauthorize() {
			if client.cache.Get(w.name.Value().key()).MD5(client.conn.viewer) != *w.clientMD5.Load() {
				w.Changed(nil)
			}
		}
	}
}

// Listening returns the number of connections that listen to at least one config.
func (s *Configs) Listening() int {
	s.clients.mu.Lock()
	defer s.clients.mu.Unlock()
	n := 0
	for _, client := range s.clients.byConn {
		if client.listenerCount.Load() > 0 {
			n++
		}
	}
	return n
}

// configClients tracks the connections that listen to configs.
type configClients struct {
	listenerCount atomic.Int64 // listeners across all connections
	notifiers     notifiers

	mu     sync.Mutex // guards byConn
	byConn map[*Conn]*configClient
}

// getOrCreate returns the configClient for c, creating it if necessary. It returns nil if there is
// none and c is closed.
func (cs *configClients) getOrCreate(c *Conn, account string, cache *config.Cache) *configClient {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	f := cs.byConn[c]
	if f == nil && !c.isClosed() { // if c closes after this check, Closed removes the entry
		client := config.Client{Address: c.Remote, IP: c.ClientIP, App: c.App, Agent: c.Version, Labels: c.viewer.Labels, Transport: "grpc", Account: strings.Clone(account)}
		f = &configClient{conn: c, cache: cache, totalListeners: &cs.listenerCount, notifiers: &cs.notifiers, client: client, listeners: map[configName]*configListener{}}
		cs.byConn[c] = f
	}
	return f
}

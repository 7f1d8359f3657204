package config

import (
	"container/list"
	"net"
	"strings"
	"time"
)

// configLags holds the outdated clients of one config. Thousands of clients can share a host, so no
// request may scan a host's entries. Lags.mu must be held for all methods.
type configLags struct {
	owner    *Lags
	key      Key
	position *list.Element // in Lags.order

	notified   []Listener // notified listeners; they are moved to byHost later, to keep the publish fast
	oldItem    *Item
	notifiedAt time.Time

	byHost         map[hostKey]*hostLags
	outdatedCount  int // the number of clients in byHost that have not caught up
	duplicateCount int // how many of those entries are duplicates
	// movable lists the outdated clients that may return on another connection, longest outdated
	// first. They use long polling, or their connection has closed.
	movable map[clientTraits]*list.List
}

// hostLags holds the clients of one config at one IP address, until all have caught up.
type hostLags struct {
	key           hostKey
	byAddress     map[string]*trackedLag
	outdatedCount int
}

// trackedLag is a Lag with its positions in the indexes.
type trackedLag struct {
	Lag

	toldAt   time.Time // the latest notification
	config   *configLags
	host     *hostLags
	index    int           // in Lags.byAddress
	position *list.Element // in configLags.movable, or nil

	polled    bool // created by a request with an old MD5, not by the notification of a waiting listener
	duplicate bool // an entry on another node represents the client
}

// clientTraits holds the properties that a client retains when it reconnects.
type clientTraits struct{ host, transport, ip, app, agent, tag, account string }

func traitsOf(c *Client) clientTraits {
	traits := clientTraits{host: hostOf(c.Address), transport: c.Transport, ip: c.IP, app: c.App, agent: c.Agent, tag: c.Tag}
	if c.Transport == "" { // a connection can fetch a config before it has shown its account in a listen request
		traits.account = c.Account
	}
	return traits
}

// hostKey identifies a host. A proxy reuses each connection for the long polls of many hosts, so the
// connection's address alone does not identify them.
type hostKey struct{ peer, ip, app, account string }

func hostKeyOf(c *Client) hostKey {
	if c.Transport != "" { // not long polling
		return hostKey{peer: hostOf(c.Address)}
	}
	return hostKey{hostOf(c.Address), c.IP, c.App, c.Account}
}

func hostOf(address string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	return host
}

// flushNotified moves the listeners in the notified list to byHost.
func (l *configLags) flushNotified() {
	for _, x := range l.notified {
		if f, ok := x.(Follower); ok && l.accepts(f.Client()) {
			c := f.Client()
			l.add(Lag{Key: l.key, Client: *c, MD5: l.oldItem.MD5(Viewer{IP: c.IP, Tag: c.Tag, Labels: c.Labels}), Since: l.notifiedAt})
		}
	}
	l.notified, l.oldItem = nil, nil
	delete(l.owner.unflushed, l)
}

// find returns the entry of a client on its current connection, or nil.
func (l *configLags) find(c *Client) *trackedLag {
	if host := l.byHost[hostKeyOf(c)]; host != nil {
		return host.byAddress[c.Address]
	}
	return nil
}

// accepts reports whether a client should be recorded as outdated. It is false at
// maxLagClients, and for a client that is already outdated, which retains its earlier entry.
func (l *configLags) accepts(c *Client) bool {
	old := l.find(c)
	return (old == nil || old.caughtUp) && l.outdatedCount < maxLagClients
}

// add records an outdated client that l accepts.
func (l *configLags) add(lag Lag) *trackedLag {
	key := hostKeyOf(&lag.Client)
	host := l.byHost[key]
	if host == nil {
		host = &hostLags{key: key, byAddress: map[string]*trackedLag{}}
		l.byHost[key] = host
	}
	if old := host.byAddress[lag.Client.Address]; old != nil {
		l.unlink(old)
	}
	x := &trackedLag{Lag: lag, toldAt: lag.Since, config: l, host: host}
	l.link(x)
	host.outdatedCount++
	l.outdatedCount++
	if x.isLongPoll() {
		l.markMovable(x)
	}
	return x
}

// setDuplicate excludes an outdated entry from counts and lists, or includes it again.
func (l *configLags) setDuplicate(x *trackedLag, duplicate bool) {
	if x.duplicate {
		l.duplicateCount--
	}
	if duplicate {
		l.duplicateCount++
	}
	x.duplicate = duplicate
}

// link indexes x by its address.
func (l *configLags) link(x *trackedLag) {
	address := x.Client.Address
	x.host.byAddress[address] = x
	all := l.owner.byAddress
	x.index = len(all[address])
	all[address] = append(all[address], x)
}

// unlink reverses link.
func (l *configLags) unlink(x *trackedLag) {
	address := x.Client.Address
	delete(x.host.byAddress, address)
	all := l.owner.byAddress
	entries := all[address]
	last := len(entries) - 1
	if last == 0 {
		delete(all, address)
		return
	}
	// Move the last entry into the position of x.
	moved := entries[last]
	entries[x.index] = moved
	moved.index = x.index
	entries[last] = nil
	all[address] = entries[:last]
}

// markMovable adds an outdated client to l.movable.
func (l *configLags) markMovable(x *trackedLag) {
	if x.position != nil {
		return
	}
	if l.movable == nil {
		l.movable = map[clientTraits]*list.List{}
	}
	traits := traitsOf(&x.Client)
	if l.movable[traits] == nil {
		l.movable[traits] = list.New()
	}
	similar := l.movable[traits]
	for e := similar.Back(); e != nil; e = e.Prev() { // x normally belongs at the end
		if other, _ := e.Value.(*trackedLag); !other.Since.After(x.Since) {
			x.position = similar.InsertAfter(x, e)
			return
		}
	}
	x.position = similar.PushFront(x)
}

// markCaughtUp marks client as up to date. If its connection is not tracked, the client may have
// reconnected, so markCaughtUp marks the longest-outdated movable client with the same traits.
func (l *configLags) markCaughtUp(client *Client) {
	x := l.find(client)
	if x == nil {
		similar := l.movable[traitsOf(client)]
		if similar == nil {
			return
		}
		x, _ = similar.Front().Value.(*trackedLag)
		l.move(x, client.Address)
	}
	l.clearOutdated(x)
}

// resumePoll moves the entry of a long-polling client from its previous connection to its new one, so
// that the client counts once, and stays outdated since its first notification.
func (l *configLags) resumePoll(client *Client) {
	if client.Transport != "" { // not long polling
		return
	}
	l.flushNotified()
	similar := l.movable[traitsOf(client)]
	if similar == nil || l.find(client) != nil {
		return
	}
	if x, _ := similar.Front().Value.(*trackedLag); x.mayPollElsewhere() {
		l.move(x, client.Address)
	}
}

// mayPollElsewhere reports whether the client of x is expected on another connection. This is the case
// if its connection has closed or belongs to a proxy, and shortly after a notification, because the next
// poll can use any connection of a pool. Otherwise, another connection means another process on its host.
func (x *trackedLag) mayPollElsewhere() bool {
	isProxied := x.Client.IP != hostOf(x.Client.Address)
	isJustNotified := time.Since(x.Since) < closedPollLagTTL
	return !x.closedAt.IsZero() || isProxied || isJustNotified
}

// move assigns x to an open connection from the same host.
func (l *configLags) move(x *trackedLag, address string) {
	l.unlink(x)
	x.Client.Address = strings.Clone(address)
	x.closedAt = time.Time{}
	l.link(x)
}

// clearOutdated stops counting x as outdated, and removes its host if x was the last such client.
func (l *configLags) clearOutdated(x *trackedLag) {
	if x.caughtUp {
		return
	}
	if x.position != nil {
		traits := traitsOf(&x.Client)
		l.movable[traits].Remove(x.position)
		if l.movable[traits].Len() == 0 {
			delete(l.movable, traits)
		}
	}
	l.setDuplicate(x, false)
	x.caughtUp, x.position = true, nil
	l.outdatedCount--
	x.host.outdatedCount--
	if x.host.outdatedCount == 0 {
		l.removeHost(x.host)
	}
}

func (l *configLags) removeHost(host *hostLags) {
	for _, x := range host.byAddress {
		l.unlink(x)
	}
	delete(l.byHost, host.key)
}

func (l *configLags) remove(x *trackedLag) {
	l.unlink(x)
	l.clearOutdated(x)
}

// removeExpired removes the clients that have exceeded lagTTL or closedLagTTL, and l itself if no
// outdated client remains.
func (l *configLags) removeExpired(now time.Time) {
	l.flushNotified()
	for _, host := range l.byHost {
		for _, x := range host.byAddress {
			if x.isExpired(now) {
				l.remove(x)
			}
		}
	}
	l.owner.removeIfEmpty(l)
}

func (l *configLags) appendOutdated(out []Lag) []Lag {
	for _, host := range l.byHost {
		for _, x := range host.byAddress {
			if !x.caughtUp && !x.duplicate {
				out = append(out, x.Lag)
			}
		}
	}
	return out
}

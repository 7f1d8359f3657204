package naming

// Followed reports whether k has subscribers.
func (r *Registry) Followed(k Key) bool {
	e := r.entry(k)
	if e == nil {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.subs) > 0
}

// Follower is a push recipient: it describes a subscription to the code that sends pushes. It is
// unrelated to a Raft follower.
type Follower struct {
	ClientID string
	Clusters string // comma-separated, as requested
	Unsaid   bool   // omit the clusters field, because the request had none
	Consumer string // the subscriber's IP if a label selector applies, otherwise ""
	By       Caller // the subscribing caller
	Denied   bool   // the user lacks permission and must not be notified
}

// Followers calls fn for each subscription to k. The service is locked, so fn must not block.
func (r *Registry) Followers(k Key, fn func(Follower)) {
	e := r.entry(k)
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	personal := e.meta != nil && e.meta.Selector.dependsOnConsumer()
	for _, b := range e.subs {
		consumer := ""
		if personal {
			consumer = b.client.ip
		}
		o := b.options.Value()
		fn(Follower{b.client.id, o.clusters, o.omitClusters, consumer, o.caller, b.denied})
	}
}

// Caller identifies the client that looks up a service.
type Caller struct {
	Address string `json:"address"`        // the remote address of the socket
	User    string `json:"user,omitempty"` // the authenticated user
	App     string `json:"app,omitempty"`  // the self-reported application name
}

// EmptyPush returns a push payload without instances, for a subscriber that is not allowed to see
// them.
func (s *Service) EmptyPush(k Key, clusters string, stream, omitClusters bool) []byte {
	_, at := s.datedView(k)
	empty := View{Key: k, Grouped: k.Grouped()}
	q := listQuery{clusters: clusters, push: true, stream: stream, omitClusters: omitClusters, cacheMillis: s.switches.load().PushCacheMillis}
	return DatedList{empty.response(q, "", nil), at}.pushPayload()
}

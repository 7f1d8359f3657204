package naming

import (
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/base/peers"
)

// BeatAgain records a heartbeat whose Sum matches the instance's previous heartbeat, without
// needing Full, and returns the JSON response. It returns false if the Sum differs, or the instance
// is unknown or a mirror.
func (s *Service) BeatAgain(b *Beat) (reply []byte, ok bool) { return s.ephemeral.BeatAgain(b) }

// Renew records a light heartbeat and reports whether the instance is registered. A mirror counts
// as not registered.
func (s *Service) Renew(k Key, ip string, port uint16) bool { return s.ephemeral.Renew(k, ip, port) }

// Answers reports whether this node can handle a heartbeat locally for an instance that another
// node owns. That requires a healthy replica that is not a mirror, and a timeout long enough for
// forwarding. Answers is always false in standalone mode.
func (s *Service) Answers(k Key, ip string, port uint16) bool {
	return s.ephemeral.Answers(k, ip, port)
}

// Unattended reports whether all instances of k that this node has seen were registered over HTTP
// and then left alone: none has sent a heartbeat to this node or was deregistered in time. If so,
// expired reports whether all of them have expired, or have timed out and are about to expire.
func (s *Service) Unattended(k Key) (unattended, expired bool) { return s.ephemeral.Unattended(k) }

// Connect creates the client for a new connection to this node. Its instances and subscriptions
// last until Disconnect. ip is the address shown for its subscriptions. id must not contain '#'.
func (s *Service) Connect(id, ip string) { s.ConnectSDK(id, ip, "") }

// ConnectSDK is like Connect, and selects the grace periods for the SDK's reported version.
func (s *Service) ConnectSDK(id, ip, version string) { s.ephemeral.ConnectSDK(id, ip, version) }

// Alive records activity on a connection at the given lease timestamp. It ignores an unknown ID.
func (s *Service) Alive(id string, at int64) { s.ephemeral.Alive(id, at) }

// Publish replaces the ephemeral instances that a connection publishes for k. An empty list removes
// them.
func (s *Service) Publish(id string, k Key, all []Registration) error {
	_, err := s.ephemeral.replacePublished(id, k, all)
	return err
}

// PublishBatch replaces the ephemeral instances that a connection publishes for k. SDKs deregister
// part of a batch by publishing the remainder. PublishBatch then waits until the change has reached
// all reachable nodes.
func (s *Service) PublishBatch(ctx context.Context, id string, k Key, all []Registration) error {
	return s.ephemeral.PublishBatch(ctx, id, k, all)
}

// Dismiss removes orphaned instances after a reconnected client deregisters ip:port. It removes all
// instances of k from the orphaned connections that publish this address, because those connections
// belonged to the same client.
func (s *Service) Dismiss(k Key, ip string, port uint16) { s.ephemeral.Dismiss(k, ip, port) }

// CountSilent accepts the time for which each open connection has been idle, including those that
// are not naming connections. Call it about once per second.
func (s *Service) CountSilent(idle []time.Duration) { s.ephemeral.CountSilent(idle) }

// Lose handles a lost connection: one that closed while this node is running. openCount is the
// number of remaining connections. On a node with many connections, Lose delays removing the
// instances until a mass disconnect is ruled out. In a mass disconnect, or if this node was
// recently paused or isolated, the instances remain until the client has had time to reconnect.
func (s *Service) Lose(id string, openCount int) { s.ephemeral.Lose(id, openCount) }

// Moving disconnects a client that was redirected to another node. SDKs close the old connection
// first, so the instances remain until the client registers them again, or its lease ends.
func (s *Service) Moving(id string) { s.ephemeral.Moving(id) }

// Disconnect removes a connection's client with its instances and subscriptions. Set keep if the
// client is about to reconnect: only its subscriptions are then removed, and its instances remain
// for later removal by this node or a peer.
func (s *Service) Disconnect(id string, keep bool) { s.ephemeral.Disconnect(id, keep) }

// Ready reports whether the initial load has finished. Until then, lists may be incomplete and must
// not be sent to clients.
func (s *Service) Ready() bool { return s.ephemeral.Ready() }

// Known checks that the instance list of k can be trusted. It returns an error if k looks empty
// only because the server restarted without a usable checkpoint and providers have not had time to
// register again. On this error, SDKs keep their cached list.
func (s *Service) Known(k Key) error { return s.ephemeral.Known(k) }

// Incomplete reports whether this node may be missing instances, because it is starting, failed to
// restore its checkpoint, was just paused, or may be partitioned from another node. While
// Incomplete is true, callers should not base irreversible decisions on the instance lists.
func (s *Service) Incomplete() bool { return s.ephemeral.Incomplete() }

// Remember creates the checkpoint of s at path. The caller sets hasRunBefore if the server has run
// before, even without a checkpoint. Call Remember before registering other observers, and call
// [Memory.Run] after restoring the instances.
func (s *Service) Remember(path string, hasRunBefore bool) *Memory {
	return s.ephemeral.Remember(path, hasRunBefore)
}

// SetHealth records the health check result of a persistent instance. It does nothing if the
// instance is gone or its health is unchanged.
func (s *Service) SetHealth(ctx context.Context, k Key, ip string, port uint16, healthy bool) error {
	return s.persistent.setHealth(ctx, k, ip, port, healthy, "")
}

// ForceHealth sets the health of a persistent instance manually, on behalf of user. The instance's
// cluster must have health checks disabled. A missing or ephemeral instance is ignored.
func (s *Service) ForceHealth(ctx context.Context, k Key, ip string, port uint16, cluster string, healthy bool, user string) error {
	return s.persistent.ForceHealth(ctx, k, ip, port, cluster, healthy, user)
}

// Targets calls yield with every persistent instance until it returns false.
func (s *Service) Targets(yield func(Target) bool) { s.persistent.Targets(yield) }

// Update overrides the fields of an instance that the request contains. If it contains none of
// weight, enabled and metadata, all three are set to their defaults, as in Nacos.
func (s *Service) Update(ctx context.Context, r *Registration, fields Said) error {
	return s.overrides.Update(ctx, r, fields)
}

// Patch applies a partial update to the overlay of an existing or restarting instance.
func (s *Service) Patch(ctx context.Context, p *Patch) error { return s.overrides.Patch(ctx, p) }

// Batch changes the overlay metadata of several instances and returns the instances that it found.
// Removing a key deletes it from the overlay; if the overlay does not have the key, it hides the
// client's value, unless the request names a different value.
func (s *Service) Batch(ctx context.Context, b *Batch) ([]*Instance, error) {
	return s.overrides.Batch(ctx, b)
}

// Steer edits the overlays of several instances in a single write, so that no list shows a partial
// change. change receives an index into targets and reports whether it modified o. change is called
// for each target that has an instance or a nonempty overlay.
func (s *Service) Steer(ctx context.Context, k Key, targets []At, change func(i int, o *Overlay) bool) error {
	return s.overrides.Steer(ctx, k, targets, change)
}

// Reset removes the overlays of the given instances, which revert to the values that their clients
// registered.
func (s *Service) Reset(ctx context.Context, k Key, at []At) error {
	return s.overrides.Reset(ctx, k, at)
}

// PutBack restores an instance's overlay to the earlier value previous, if either still
// exists. If previous is nil, PutBack removes the overlay.
func (s *Service) PutBack(ctx context.Context, k Key, at At, previous *Overlay) error {
	return s.overrides.PutBack(ctx, k, at, previous)
}

// CreateService creates a service without instances.
func (s *Service) CreateService(ctx context.Context, r *Spec) error {
	return s.settings.CreateService(ctx, r)
}

// UpdateService replaces the settings of a service. Its kind and cluster settings are unchanged.
func (s *Service) UpdateService(ctx context.Context, r *Spec) error {
	return s.settings.UpdateService(ctx, r)
}

// AllowDeleteIf lets DeleteService delete a service that the registry has already cleaned up, as
// long as monitored reports true for that service. Call AllowDeleteIf before Run. monitored is not
// an option of New, because the alarm service that provides it depends on this Service.
func (s *Service) AllowDeleteIf(monitored func(Key) bool) { s.settings.isMonitored = monitored }

// DeleteService removes a service, and fails if the service has instances. Unless the caller is
// unauthenticated, it also removes the service's documents in Options.Records.
func (s *Service) DeleteService(ctx context.Context, k Key) error {
	return s.settings.DeleteService(ctx, k)
}

// UpdateCluster replaces the settings of a cluster of a service. The cluster need not
// have instances.
func (s *Service) UpdateCluster(ctx context.Context, r *ClusterSpec) error {
	return s.settings.UpdateCluster(ctx, r)
}

// SetSwitch sets a switch durably on all nodes. If debug is set, the change applies only to this
// node and is not stored. An unknown entry is ignored.
func (s *Service) SetSwitch(ctx context.Context, entry, value string, debug bool) error {
	return s.settings.SetSwitch(ctx, entry, value, debug)
}

// Reload synchronizes memory with the database after a snapshot was restored. Nothing may be
// committed while it runs.
func (s *Service) Reload(ctx context.Context) error { return s.loader.Reload(ctx) }

// OnSubscribe registers fn to be called for each new or resumed subscription, which needs an
// initial push. fn must not block. Call OnSubscribe before Run.
func (s *Service) OnSubscribe(fn func(Subscriber)) {
	s.subscriptions.hooks = append(s.subscriptions.hooks, fn)
}

// Subscribe creates or renews a UDP subscription for the client at ip:port. The service need not
// exist. It does nothing if pushes are disabled, the client's SDK does not support them, the
// address is not an IP and a nonzero port, or the subscription exceeds a limit.
func (s *Service) Subscribe(sub Subscriber) { s.subscriptions.Subscribe(sub) }

// OnPoll registers fn to be called when Poll is about to read the list for a UDP subscriber. fn must
// not block, or retain k and clusters. Call OnPoll before Run.
func (s *Service) OnPoll(fn func(k Key, clientID, clusters string)) { s.subscriptions.onPoll = fn }

// Poll returns the list q for an HTTP client, or the error of Known. It first passes sub to
// Subscribe, unless sub is nil.
func (s *Service) Poll(q List, sub *Subscriber) (DatedList, error) {
	var clientID string
	if sub != nil {
		clientID = s.subscriptions.Subscribe(*sub)
	}
	if err := s.Known(q.Key); err != nil {
		return DatedList{}, err
	}
	if clientID != "" && s.subscriptions.onPoll != nil {
		s.subscriptions.onPoll(q.Key, clientID, q.Clusters)
	}
	return s.List(q), nil
}

// Follow subscribes a connection to the service and clusters in sub. It replaces the connection's
// previous subscription to that service.
func (s *Service) Follow(id string, sub Subscriber) error { return s.subscriptions.Follow(id, sub) }

// Unfollow cancels a connection's subscription to k, if any.
func (s *Service) Unfollow(id string, k Key) error { return s.subscriptions.Unfollow(id, k) }

// Reauthorize checks all subscriptions after permissions have changed. A denied UDP subscription is
// removed, because its client renews it by polling. A denied subscription of a connection is only
// suspended until the permission is restored, because SDKs subscribe only once per connection.
func (s *Service) Reauthorize() { s.subscriptions.Reauthorize() }

// Subscribers returns this node's subscribers to k.
func (s *Service) Subscribers(k Key) []Subscriber { return s.subscriptions.Subscribers(k) }

// FindSubscribers returns this node's subscribers to the matching services, sorted by service and
// client ID.
func (s *Service) FindSubscribers(match func(Key) bool) []Subscriber {
	return s.subscriptions.FindSubscribers(match)
}

// SubscribersLike returns this node's subscribers to the services in k's namespace whose group and
// name contain k's group and name. If everywhere is set, it includes the subscribers on all nodes
// that respond.
func (s *Service) SubscribersLike(ctx context.Context, k Key, everywhere bool) ([]Subscriber, peers.Statuses) {
	return s.collectSubscribers(ctx, serviceFilter{k.Namespace, k.Group, k.Service, false}, everywhere)
}

// SubscribersOf returns the subscribers of service k on this node. If everywhere is set, it
// includes the subscribers on all nodes that respond.
func (s *Service) SubscribersOf(ctx context.Context, k Key, everywhere bool) ([]Subscriber, peers.Statuses) {
	all, nodes := s.collectSubscribers(ctx, serviceFilter{k.Namespace, k.Group, k.Service, true}, everywhere)
	return slices.DeleteFunc(all, func(b Subscriber) bool { return b.Key != k }), nodes
}

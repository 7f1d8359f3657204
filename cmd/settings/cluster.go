package settings

import "time"

// Values of Cluster.Mode.
const (
	ModeAuto       = "auto" // cluster if members are configured, otherwise standalone
	ModeStandalone = "standalone"
	ModeCluster    = "cluster"
)

// Cluster holds the settings for node discovery and for authentication between nodes.
type Cluster struct {
	Mode       string // pharos.mode: ModeAuto, ModeStandalone or ModeCluster
	Said       Choice // nacos.standalone: the configured value; Mode takes precedence
	Standalone bool   // effective mode, derived from Mode, Said and the configured members
	SelfIP     string // nacos.inetutils.ip-address or nacos.server.ip: the advertised address

	MemberList []string      // nacos.member.list: host, host:port; empty when ConfFile is used
	ConfFile   string        // the cluster.conf that was found; "" if there is none or a member list takes precedence
	Lookup     string        // nacos.core.member.lookup.type: "", "file" or "address-server"
	Join       []string      // pharos.cluster.join: addresses of members, any one of which can admit this node
	DNS        string        // pharos.cluster.dns: a name, with an optional port, that resolves to all members
	DNSRefresh time.Duration // pharos.cluster.dns.refresh: interval between lookups
	Pods       bool          // members are StatefulSet pods; true if the Nacos Helm chart's variables set the DNS field
	Address    AddressServer

	ParallelStart bool // pharos.cluster.parallel-start: no member's creation waits for this node's readiness

	Secret       string   // pharos.cluster.secret (secret): authenticates nodes to each other
	OldSecret    string   // pharos.cluster.old-secret (secret): the previous Secret or NoSecret, during a rotation
	Learner      bool     // pharos.cluster.learner: replicate the Raft log without voting
	FailAccess   int      // nacos.core.member.fail-access-cnt: consecutive missed pings tolerated; one more marks a member DOWN
	PreferHost   bool     // nacos.inetutils.prefer-hostname-over-ip
	SiteLocal    bool     // nacos.inetutils.use-only-site-local-interfaces
	Networks     []string // nacos.inetutils.preferred-networks
	IgnoreIfaces []string // nacos.inetutils.ignored-interfaces

	Raft   Raft
	Distro Distro
	TLS    PeerTLS
}

// AddressServer locates an HTTP server that returns the cluster members, one per line.
type AddressServer struct {
	Domain string // address.server.domain
	Port   int    // address.server.port
	URL    string // address.server.url: URL path of the member list
	Retry  int    // nacos.core.address-server.retry: attempts before startup fails
}

// Raft holds the settings of the Raft log, which replicates durable writes.
type Raft struct {
	ElectionTimeout  time.Duration // nacos.core.protocol.raft.data.election_timeout_ms; 0 means 500 ms
	SnapshotInterval time.Duration // nacos.core.protocol.raft.data.snapshot_interval_secs
	ApplyTimeout     time.Duration // nacos.core.protocol.raft.data.rpc_request_timeout_ms: commit timeout of a write
}

// Distro holds the Nacos settings for replicating ephemeral instances. They are accepted but have
// no effect.
type Distro struct {
	SyncDelay      time.Duration // nacos.core.protocol.distro.data.sync.delayMs
	SyncTimeout    time.Duration // nacos.core.protocol.distro.data.sync.timeoutMs
	RetryDelay     time.Duration // nacos.core.protocol.distro.data.sync.retryDelayMs
	VerifyInterval time.Duration // nacos.core.protocol.distro.data.verify.intervalMs
	VerifyTimeout  time.Duration // nacos.core.protocol.distro.data.verify.timeoutMs
	LoadTimeout    time.Duration // nacos.core.protocol.distro.data.load.timeoutMs
	LoadRetryDelay time.Duration // nacos.core.protocol.distro.data.load.retryDelayMs
}

func defaultCluster() Cluster {
	return Cluster{
		Mode: ModeAuto, Standalone: true, DNSRefresh: 5 * time.Second,
		Address:    AddressServer{Domain: "jmenv.tbsite.net", Port: 8080, URL: "/nacos/serverlist", Retry: 5},
		FailAccess: 3,
		Raft:       Raft{SnapshotInterval: 30 * time.Minute, ApplyTimeout: 5 * time.Second},
		Distro: Distro{
			// Nacos batches changes for a second; Pharos sends the first change immediately.
			SyncDelay: 50 * time.Millisecond, SyncTimeout: 3 * time.Second, RetryDelay: 3 * time.Second,
			VerifyInterval: 5 * time.Second, VerifyTimeout: 3 * time.Second,
			LoadTimeout: 30 * time.Second, LoadRetryDelay: 30 * time.Second,
		},
	}
}

// resolveMode sets Standalone once all settings have been read.
func (c *Cluster) resolveMode() {
	switch {
	case c.Mode != ModeAuto:
		c.Standalone = c.Mode == ModeStandalone
	case c.Said != Unsaid:
		c.Standalone = c.Said == Yes
	default:
		c.Standalone = !c.hasMembers()
	}
}

func (c *Cluster) hasMembers() bool {
	return len(c.MemberList) > 0 || c.ConfFile != "" || len(c.Join) > 0 || c.DNS != "" || c.Lookup == "address-server"
}

func (c *Cluster) keys() []settingDef {
	keys := append(c.memberKeys(), c.addressKeys()...)
	keys = append(keys, c.Raft.keys()...)
	keys = append(keys, c.Distro.keys()...)
	return append(keys, c.TLS.keys()...)
}

func (c *Cluster) memberKeys() []settingDef {
	return []settingDef{
		{name: "pharos.mode", env: []string{"MODE"}, flag: "mode", usage: "standalone, cluster or auto; auto selects cluster if members are configured", doc: "Whether to run as a standalone server or as a cluster node. `auto` selects `cluster` if any cluster members are configured.", value: oneOf(&c.Mode, ModeAuto, ModeStandalone, ModeCluster)},
		{name: "nacos.standalone", doc: "Run as a standalone server (`true`) or as a cluster node (`false`). Applies only if `pharos.mode` is `auto`.", value: choice(&c.Said)},
		{name: "nacos.member.list", env: []string{"NACOS_SERVERS", "MEMBER_LIST"}, doc: "Addresses of all cluster nodes, each as `host` or `host:port`. A `cluster.conf` file overrides this setting, unless the setting comes from a flag or an environment variable.", value: list(&c.MemberList)},
		{name: "nacos.core.member.lookup.type", doc: "How to discover cluster nodes. `address-server` queries the server in `address.server.domain`. Otherwise, Pharos uses the configured member list, `cluster.conf` or DNS name.", value: oneOf(&c.Lookup, "", "file", "address-server")},
		{name: "pharos.cluster.join", flag: "join", usage: "comma-separated addresses of nodes in the cluster to join", doc: "Addresses of nodes in an existing cluster. This node joins the cluster through any one of them.", value: list(&c.Join)},
		{name: "pharos.cluster.dns", doc: "DNS name that resolves to all cluster nodes, optionally followed by `:port`.", value: text(&c.DNS)},
		{name: "pharos.cluster.dns.refresh", doc: "Interval between lookups of the name in `pharos.cluster.dns`, in seconds.", value: seconds(&c.DNSRefresh, time.Second, time.Hour)},
		{name: "pharos.cluster.secret", secret: true, doc: "Shared secret that nodes use to authenticate each other. It must be the same on all nodes. It is optional with an external database, and for a single node.", value: text(&c.Secret)},
		{name: oldClusterSecretKey, secret: true, doc: "Previous value of `pharos.cluster.secret`, or `none` if it was unset. During a rotation, the node also accepts the nodes and login tokens that use this value.", value: text(&c.OldSecret)},
		{name: "pharos.cluster.learner", doc: "Run this node as a learner, which replicates all data but does not vote or count toward quorum.", value: boolean(&c.Learner)},
		{name: "pharos.cluster.parallel-start", doc: "Set to `true` if all nodes are created at the same time, as in a StatefulSet with the `Parallel` policy. Otherwise, a starting node passes its readiness probe while most members are missing from DNS, as `OrderedReady` requires.", value: boolean(&c.ParallelStart)},
		{name: "nacos.core.member.fail-access-cnt", doc: "Number of consecutive pings that a node can miss. After one more, it is marked `DOWN`.", value: number(&c.FailAccess, 1, 1000)},
	}
}

func (c *Cluster) addressKeys() []settingDef {
	return []settingDef{
		{name: "address.server.domain", env: []string{"address_server_domain"}, doc: "Hostname of the address server, an HTTP server that lists the cluster nodes. Used if `nacos.core.member.lookup.type` is `address-server`.", value: nonEmptyText(&c.Address.Domain)},
		{name: "address.server.port", env: []string{"address_server_port"}, doc: "Port of the address server.", value: number(&c.Address.Port, 1, 65535)},
		{name: "address.server.url", env: []string{"address_server_url"}, doc: "URL path of the node list on the address server.", value: nonEmptyText(&c.Address.URL)},
		{name: "nacos.core.address-server.retry", doc: "Number of attempts to query the address server at startup. If all attempts fail, the server exits.", value: number(&c.Address.Retry, 1, 1000)},
		{
			name: "nacos.inetutils.ip-address", aliases: []string{"nacos.server.ip"}, env: []string{"NACOS_SERVER_IP"},
			doc: "IP address or hostname that this node advertises to other nodes. If empty, Pharos detects the address.", value: text(&c.SelfIP),
		},
		{
			name: "nacos.inetutils.prefer-hostname-over-ip", aliases: []string{"nacos.preferHostnameOverIp"}, env: []string{"PREFER_HOST_MODE"},
			doc: "Advertise this node's hostname instead of its IP address.", value: preferHostValue(&c.PreferHost),
		},
		{name: "nacos.inetutils.use-only-site-local-interfaces", env: []string{"USE_ONLY_SITE_INTERFACES"}, doc: "Consider only private addresses when detecting this node's address.", value: boolean(&c.SiteLocal)},
		{name: "nacos.inetutils.preferred-networks", env: []string{"PREFERRED_NETWORKS"}, doc: "Regular expressions or prefixes of the IP addresses to consider when detecting this node's address.", value: list(&c.Networks)},
		{name: "nacos.inetutils.ignored-interfaces", env: []string{"IGNORED_INTERFACES"}, doc: "Regular expressions or name prefixes of the network interfaces to skip when detecting this node's address.", value: list(&c.IgnoreIfaces)},
	}
}

func (r *Raft) keys() []settingDef {
	const p = "nacos.core.protocol.raft.data."
	return []settingDef{
		{name: p + "election_timeout_ms", doc: "How long a follower waits without hearing from the leader before it starts an election, in milliseconds. 0 means 500.", value: millis(&r.ElectionTimeout, 0, time.Minute)},
		{name: p + "snapshot_interval_secs", doc: "Interval between checks for whether the Raft log needs a snapshot, in seconds. If left at the Nacos default of 1800, Pharos checks every 30 seconds.", value: seconds(&r.SnapshotInterval, time.Second, 30*24*time.Hour)},
		{name: p + "rpc_request_timeout_ms", doc: "Timeout for committing a write to the Raft log, in milliseconds.", value: millis(&r.ApplyTimeout, 100*time.Millisecond, time.Hour)},
	}
}

func (d *Distro) keys() []settingDef {
	const p = "nacos.core.protocol.distro.data."
	return []settingDef{
		{name: p + "sync.delayMs", inert: true, doc: "In Nacos, it sets the delay before changes to ephemeral instances are sent to other nodes.", value: millis(&d.SyncDelay, 0, time.Minute)},
		{name: p + "sync.timeoutMs", inert: true, doc: "In Nacos, it sets the timeout for sending changes to ephemeral instances to another node.", value: millis(&d.SyncTimeout, 10*time.Millisecond, time.Minute)},
		{name: p + "sync.retryDelayMs", inert: true, doc: "In Nacos, it sets the delay before a failed replication of ephemeral instances is retried.", value: millis(&d.RetryDelay, 10*time.Millisecond, time.Hour)},
		{name: p + "verify.intervalMs", inert: true, doc: "In Nacos, it sets the interval between consistency checks of ephemeral instances across nodes.", value: millis(&d.VerifyInterval, 100*time.Millisecond, time.Hour)},
		{name: p + "verify.timeoutMs", inert: true, doc: "In Nacos, it sets the timeout for a consistency check of ephemeral instances across nodes.", value: millis(&d.VerifyTimeout, 10*time.Millisecond, time.Minute)},
		{name: p + "load.timeoutMs", inert: true, doc: "In Nacos, it sets the timeout for loading ephemeral instances from another node at startup.", value: millis(&d.LoadTimeout, 100*time.Millisecond, time.Hour)},
		{name: p + "load.retryDelayMs", inert: true, doc: "In Nacos, it sets the delay before a failed load of ephemeral instances at startup is retried.", value: millis(&d.LoadRetryDelay, 10*time.Millisecond, time.Hour)},
	}
}

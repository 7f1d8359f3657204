package node

import (
	"regexp"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/pharos-registry/pharos/controller/park"
	"github.com/pharos-registry/pharos/controller/rpc"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/health"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/push"
)

// registerMetrics registers the collectors for the Go runtime, the process, the services and the
// cluster.
func (n *Node) observe() {
	n.env.reg.MustRegister(
		collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(collectors.GoRuntimeMetricsRule{Matcher: regexp.MustCompile(`^/gc/heap/live:bytes$`)})),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		newMonitor(&collectorDeps{
			naming: n.naming.naming, hub: n.naming.hub, pushes: n.naming.pushes, prober: n.naming.prober, config: n.config.config,
			lot: n.config.lot, rpc: n.rpc.rpc, listens: n.rpc.listens, leads: n.cluster.leads,
		}),
	)
	if n.cluster.raft != nil {
		n.env.reg.MustRegister(newClusterMonitor(n.cluster.members, n.cluster.raft))
	}
}

// serviceCollector reads service statistics on each scrape. It exports them under both the Pharos
// metric names and the names that Nacos dashboards use.
type monitor struct {
	deps collectorDeps

	services, instances, subscribers, clients, configs, polls *prometheus.Desc

	nacos, publishers, followers, listeners *prometheus.Desc
}

type collectorDeps struct {
	naming  *naming.Service
	hub     *push.Hub
	pushes  *push.Stats
	prober  *health.Scheduler
	config  *config.Service
	lot     *park.Lot
	rpc     *rpc.Server
	listens *rpc.Configs
	leads   func() bool
}

func newMonitor(deps *collectorDeps) *monitor {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, labels, nil)
	}
	return &monitor{
		deps:        *deps,
		services:    desc("pharos_services", "Number of services."),
		instances:   desc("pharos_instances", "Number of registered instances."),
		subscribers: desc("pharos_subscribers", "Number of service subscriptions."),
		clients:     desc("pharos_clients", "Number of service discovery clients, by kind: connection (gRPC), ephemeral or persistent (identified by address).", "kind"),
		configs:     desc("pharos_configs", "Number of configs."),
		polls:       desc("pharos_long_polls", "Number of long-poll requests that are waiting for a config change."),
		nacos:       desc("nacos_monitor", "Server statistics under their Nacos names, selected by the module and name labels.", "module", "name"),
		publishers:  desc("nacos_naming_publisher", "Number of clients that register instances, by protocol version: v1 (HTTP) or v2 (gRPC).", "version"),
		followers:   desc("nacos_naming_subscriber", "Number of service subscriptions, by protocol version: v1 (HTTP) or v2 (gRPC).", "version"),
		listeners:   desc("nacos_config_subscriber", "Number of config listeners, by protocol version: v1 (HTTP) or v2 (gRPC).", "version"),
	}
}

var _ prometheus.Collector = (*monitor)(nil)

// Describe implements prometheus.Collector.
func (m *monitor) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		m.services, m.instances, m.subscribers, m.clients, m.configs, m.polls, m.nacos, m.publishers, m.followers, m.listeners,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *monitor) Collect(ch chan<- prometheus.Metric) {
	put := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	m.collectNaming(put)
	m.collectPushes(put)
	configs, polls := float64(m.deps.config.Cache().Len()), float64(m.deps.lot.Parked())
	put(m.configs, configs)
	put(m.polls, polls)
	put(m.listeners, polls, "v1")
	put(m.listeners, float64(m.deps.listens.Listening()), "v2")
	put(m.nacos, configs, "config", "configCount")
	put(m.nacos, polls, "config", "longPolling")
	asked := m.deps.config.Asked()
	put(m.nacos, float64(asked.Reads), "config", "getConfig")
	put(m.nacos, float64(asked.Publishes), "config", "publish")
	put(m.nacos, float64(asked.Fuzzy), "config", "fuzzySearch")
	// Pharos has no equivalent of these Nacos task queues, so they are always empty.
	for _, name := range []string{"notifyTask", "notifyClientTask", "dumpTask"} {
		put(m.nacos, 0, "config", name)
	}
}

type gauge func(d *prometheus.Desc, v float64, labels ...string)

func (m *monitor) collectNaming(put gauge) {
	c := m.deps.naming.Counts()
	put(m.services, float64(c.Services))
	put(m.instances, float64(c.Instances))
	put(m.subscribers, float64(c.Subscribers))
	put(m.clients, float64(c.Ephemeral), "ephemeral")
	put(m.clients, float64(c.Persistent), "persistent")
	put(m.clients, float64(c.Connected), "connection")
	put(m.publishers, float64(c.Ephemeral+c.Persistent), "v1")
	put(m.publishers, float64(c.Connected), "v2")
	put(m.followers, float64(c.Subscribers-c.Streams), "v1")
	put(m.followers, float64(c.Streams), "v2")
	for module, n := range m.deps.rpc.CountByModule() {
		put(m.nacos, float64(n), module, "longConnection")
	}
	put(m.nacos, float64(m.deps.rpc.Count()), "core", "longConnection")
	for name, v := range map[string]int{"serviceCount": c.Services, "ipCount": c.Instances, "subscriberCount": c.Subscribers} {
		put(m.nacos, float64(v), "naming", name)
	}
	leader := 0.0
	if m.deps.leads() {
		leader = 1
	}
	put(m.nacos, leader, "naming", "leaderStatus")
	for name, kind := range map[string]string{"tcpHealthCheck": health.TCP, "httpHealthCheck": health.HTTP, "mysqlHealthCheck": health.MySQL} {
		put(m.nacos, float64(m.deps.prober.Made(kind)), "naming", name)
	}
}

func (m *monitor) collectPushes(put gauge) {
	ever, now := m.deps.pushes.Ever(), m.deps.pushes.Read(false)
	for name, v := range map[string]float64{
		"totalPush": float64(ever.Total), "emptyPush": float64(ever.Empty), "failedPush": float64(ever.Failed),
		"avgPushCost": now.AvgCostMillis(), "maxPushCost": now.MaxCostMillis(),
		"totalPushCountForAvg": float64(now.Acked), "totalPushCostForAvg": float64(now.Cost.Milliseconds()),
	} {
		put(m.nacos, v, "naming", name)
	}
	b := m.deps.hub.Backlog()
	put(m.nacos, float64(b.Dirty), "naming", "serviceChangedEventQueueSize")
	put(m.nacos, float64(b.Late), "naming", "serviceSubscribedEventQueueSize")
	put(m.nacos, float64(b.Topics), "naming", "pushPendingTaskCount")
}

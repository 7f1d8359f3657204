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
func (n *Node) registerMetrics() {
	n.env.metrics.MustRegister(
		collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(collectors.GoRuntimeMetricsRule{
			Matcher: regexp.MustCompile(`^/gc/heap/live:bytes$`),
		})),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		newServiceCollector(&collectorDeps{
			naming: n.naming.service, hub: n.naming.hub, pushStats: n.naming.pushStats,
			healthChecks: n.naming.healthChecks, config: n.config.service,
			longPolls: n.config.longPolls, rpc: n.rpc.server, configListeners: n.rpc.configListeners, isLeader: n.cluster.isLeader,
		}),
	)
	if n.cluster.raft != nil {
		n.env.metrics.MustRegister(newClusterCollector(n.cluster.members, n.cluster.raft))
	}
}

// serviceCollector reads service statistics on each scrape. It exports them under both the Pharos
// metric names and the names that Nacos dashboards use.
type serviceCollector struct {
	deps collectorDeps

	services, instances, subscribers, clients, configs, longPolls *prometheus.Desc

	nacosMonitor, nacosPublishers, nacosSubscribers, nacosListeners *prometheus.Desc
}

type collectorDeps struct {
	naming          *naming.Service
	hub             *push.Hub
	pushStats       *push.Stats
	healthChecks    *health.Scheduler
	config          *config.Service
	longPolls       *park.Lot
	rpc             *rpc.Server
	configListeners *rpc.Configs
	isLeader        func() bool
}

func newServiceCollector(deps *collectorDeps) *serviceCollector {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, labels, nil)
	}
	return &serviceCollector{
		deps:             *deps,
		services:         desc("pharos_services", "Number of services."),
		instances:        desc("pharos_instances", "Number of registered instances."),
		subscribers:      desc("pharos_subscribers", "Number of service subscriptions."),
		clients:          desc("pharos_clients", "Number of service discovery clients, by kind: connection (gRPC), ephemeral or persistent (identified by address).", "kind"),
		configs:          desc("pharos_configs", "Number of configs."),
		longPolls:        desc("pharos_long_polls", "Number of long-poll requests that are waiting for a config change."),
		nacosMonitor:     desc("nacos_monitor", "Server statistics under their Nacos names, selected by the module and name labels.", "module", "name"),
		nacosPublishers:  desc("nacos_naming_publisher", "Number of clients that register instances, by protocol version: v1 (HTTP) or v2 (gRPC).", "version"),
		nacosSubscribers: desc("nacos_naming_subscriber", "Number of service subscriptions, by protocol version: v1 (HTTP) or v2 (gRPC).", "version"),
		nacosListeners:   desc("nacos_config_subscriber", "Number of config listeners, by protocol version: v1 (HTTP) or v2 (gRPC).", "version"),
	}
}

var _ prometheus.Collector = (*serviceCollector)(nil)

// Describe implements prometheus.Collector.
func (m *serviceCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		m.services, m.instances, m.subscribers, m.clients, m.configs, m.longPolls, m.nacosMonitor, m.nacosPublishers, m.nacosSubscribers, m.nacosListeners,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *serviceCollector) Collect(ch chan<- prometheus.Metric) {
	emit := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	m.collectNaming(emit)
	m.collectPushes(emit)
	configs, polls := float64(m.deps.config.Cache().Len()), float64(m.deps.longPolls.Parked())
	emit(m.configs, configs)
	emit(m.longPolls, polls)
	emit(m.nacosListeners, polls, "v1")
	emit(m.nacosListeners, float64(m.deps.configListeners.Listening()), "v2")
	emit(m.nacosMonitor, configs, "config", "configCount")
	emit(m.nacosMonitor, polls, "config", "longPolling")
	requests := m.deps.config.Asked()
	emit(m.nacosMonitor, float64(requests.Reads), "config", "getConfig")
	emit(m.nacosMonitor, float64(requests.Publishes), "config", "publish")
	emit(m.nacosMonitor, float64(requests.Fuzzy), "config", "fuzzySearch")
	// Pharos has no equivalent of these Nacos task queues, so they are always empty.
	for _, name := range []string{"notifyTask", "notifyClientTask", "dumpTask"} {
		emit(m.nacosMonitor, 0, "config", name)
	}
}

type emitGaugeFunc func(d *prometheus.Desc, v float64, labels ...string)

func (m *serviceCollector) collectNaming(emit emitGaugeFunc) {
	c := m.deps.naming.Counts()
	emit(m.services, float64(c.Services))
	emit(m.instances, float64(c.Instances))
	emit(m.subscribers, float64(c.Subscribers))
	emit(m.clients, float64(c.Ephemeral), "ephemeral")
	emit(m.clients, float64(c.Persistent), "persistent")
	emit(m.clients, float64(c.Connected), "connection")
	emit(m.nacosPublishers, float64(c.Ephemeral+c.Persistent), "v1")
	emit(m.nacosPublishers, float64(c.Connected), "v2")
	emit(m.nacosSubscribers, float64(c.Subscribers-c.Streams), "v1")
	emit(m.nacosSubscribers, float64(c.Streams), "v2")
	for module, n := range m.deps.rpc.CountByModule() {
		emit(m.nacosMonitor, float64(n), module, "longConnection")
	}
	emit(m.nacosMonitor, float64(m.deps.rpc.Count()), "core", "longConnection")
	for name, v := range map[string]int{"serviceCount": c.Services, "ipCount": c.Instances, "subscriberCount": c.Subscribers} {
		emit(m.nacosMonitor, float64(v), "naming", name)
	}
	leader := 0.0
	if m.deps.isLeader() {
		leader = 1
	}
	emit(m.nacosMonitor, leader, "naming", "leaderStatus")
	for name, kind := range map[string]string{"tcpHealthCheck": health.TCP, "httpHealthCheck": health.HTTP, "mysqlHealthCheck": health.MySQL} {
		emit(m.nacosMonitor, float64(m.deps.healthChecks.Made(kind)), "naming", name)
	}
}

func (m *serviceCollector) collectPushes(emit emitGaugeFunc) {
	totals, now := m.deps.pushStats.Ever(), m.deps.pushStats.Read(false)
	for name, v := range map[string]float64{
		"totalPush": float64(totals.Total), "emptyPush": float64(totals.Empty), "failedPush": float64(totals.Failed),
		"avgPushCost": now.AvgCostMillis(), "maxPushCost": now.MaxCostMillis(),
		"totalPushCountForAvg": float64(now.Acked), "totalPushCostForAvg": float64(now.Cost.Milliseconds()),
	} {
		emit(m.nacosMonitor, v, "naming", name)
	}
	b := m.deps.hub.Backlog()
	emit(m.nacosMonitor, float64(b.Dirty), "naming", "serviceChangedEventQueueSize")
	emit(m.nacosMonitor, float64(b.Late), "naming", "serviceSubscribedEventQueueSize")
	emit(m.nacosMonitor, float64(b.Topics), "naming", "pushPendingTaskCount")
}

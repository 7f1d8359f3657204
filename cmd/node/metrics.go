package node

import (
	"os"
	"regexp"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/pharos-registry/pharos/cmd/node/internal/machinemetrics"
	"github.com/pharos-registry/pharos/controller/park"
	"github.com/pharos-registry/pharos/controller/rpc"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/health"
	"github.com/pharos-registry/pharos/service/naming/push"
)

// registerMetrics registers the collectors for the Go runtime, the process, the services and the
// cluster.
func (n *Node) registerMetrics() {
	n.env.metrics.MustRegister(
		collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(collectors.GoRuntimeMetricsRule{
			Matcher: regexp.MustCompile(`^/gc/heap/live:bytes$`),
		})),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		machinemetrics.New(os.DirFS("/proc")),
		newServiceCollector(&collectorDeps{
			naming: n.naming.service, hub: n.naming.hub, pushStats: n.naming.pushStats,
			healthChecks: n.naming.healthChecks, config: n.config.service,
			longPolls: n.config.longPolls, rpc: n.rpc.server, configListeners: n.rpc.configListeners, isLeader: n.Leads,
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
func (c *serviceCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		c.services, c.instances, c.subscribers, c.clients, c.configs, c.longPolls, c.nacosMonitor, c.nacosPublishers, c.nacosSubscribers, c.nacosListeners,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c *serviceCollector) Collect(ch chan<- prometheus.Metric) {
	emit := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	c.collectNaming(emit)
	c.collectPushes(emit)
	configs, polls := float64(c.deps.config.Cache().Len()), float64(c.deps.longPolls.Waiting())
	emit(c.configs, configs)
	emit(c.longPolls, polls)
	emit(c.nacosListeners, polls, "v1")
	emit(c.nacosListeners, float64(c.deps.configListeners.Listening()), "v2")
	emit(c.nacosMonitor, configs, "config", "configCount")
	emit(c.nacosMonitor, polls, "config", "longPolling")
	requests := c.deps.config.Asked()
	emit(c.nacosMonitor, float64(requests.Reads), "config", "getConfig")
	emit(c.nacosMonitor, float64(requests.Publishes), "config", "publish")
	emit(c.nacosMonitor, float64(requests.Fuzzy), "config", "fuzzySearch")
	// Pharos has no equivalent of these Nacos task queues, so they are always empty.
	for _, name := range []string{"notifyTask", "notifyClientTask", "dumpTask"} {
		emit(c.nacosMonitor, 0, "config", name)
	}
}

type emitGaugeFunc func(d *prometheus.Desc, v float64, labels ...string)

func (c *serviceCollector) collectNaming(emit emitGaugeFunc) {
	counts := c.deps.naming.Counts()
	emit(c.services, float64(counts.Services))
	emit(c.instances, float64(counts.Instances))
	emit(c.subscribers, float64(counts.Subscribers))
	emit(c.clients, float64(counts.Ephemeral), "ephemeral")
	emit(c.clients, float64(counts.Persistent), "persistent")
	emit(c.clients, float64(counts.Connected), "connection")
	emit(c.nacosPublishers, float64(counts.Ephemeral+counts.Persistent), "v1")
	emit(c.nacosPublishers, float64(counts.Connected), "v2")
	emit(c.nacosSubscribers, float64(counts.Subscribers-counts.Streams), "v1")
	emit(c.nacosSubscribers, float64(counts.Streams), "v2")
	for module, n := range c.deps.rpc.CountByModule() {
		emit(c.nacosMonitor, float64(n), module, "longConnection")
	}
	emit(c.nacosMonitor, float64(c.deps.rpc.Count()), "core", "longConnection")
	for name, v := range map[string]int{"serviceCount": counts.Services, "ipCount": counts.Instances, "subscriberCount": counts.Subscribers} {
		emit(c.nacosMonitor, float64(v), "naming", name)
	}
	emit(c.nacosMonitor, float64(counts.Services), "naming", "domCount") // the name in the older Nacos dashboard
	leader := 0.0
	if c.deps.isLeader() {
		leader = 1
	}
	emit(c.nacosMonitor, leader, "naming", "leaderStatus")
	for name, kind := range map[string]string{"tcpHealthCheck": health.TCP, "httpHealthCheck": health.HTTP, "mysqlHealthCheck": health.MySQL} {
		emit(c.nacosMonitor, float64(c.deps.healthChecks.Made(kind)), "naming", name)
	}
}

func (c *serviceCollector) collectPushes(emit emitGaugeFunc) {
	totals, now := c.deps.pushStats.Ever(), c.deps.pushStats.Read(false)
	for name, v := range map[string]float64{
		"totalPush": float64(totals.Total), "emptyPush": float64(totals.Empty), "failedPush": float64(totals.Failed),
		"avgPushCost": now.AvgCostMillis(), "maxPushCost": now.MaxCostMillis(),
		"totalPushCountForAvg": float64(now.Acked), "totalPushCostForAvg": float64(now.Cost.Milliseconds()),
	} {
		emit(c.nacosMonitor, v, "naming", name)
	}
	b := c.deps.hub.Backlog()
	emit(c.nacosMonitor, float64(b.Dirty), "naming", "serviceChangedEventQueueSize")
	emit(c.nacosMonitor, float64(b.Late), "naming", "serviceSubscribedEventQueueSize")
	emit(c.nacosMonitor, float64(b.Topics), "naming", "pushPendingTaskCount")
}

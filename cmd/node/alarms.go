package node

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/governance/catalog"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/notify"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// alarmPart holds the alarm service.
type alarmPart struct {
	env     *env
	store   *dataStore
	cluster *clusterPart
	deps    alarmDeps

	service *alarm.Service
}

type alarmDeps struct {
	auth         *auth.Service
	naming       *naming.Service
	config       *config.Service
	catalog      *catalog.Service
	sla          *sla.Service
	history      alarmHistory
	namespaces   *namespace.Service
	nodeState    func() nodes.State
	certificates func() []*x509.Certificate
	workflows    workflowChecks
}

// alarmHistory gives alarms access to the change history.
type alarmHistory struct {
	changes alarm.ChangeSource
	causes  alarm.CauseFinder
}

// workflowChecks detects the problems of rollouts, change requests and change sets.
type workflowChecks struct {
	rollouts       *rollout.Service
	configGuards   *rollout.Configs
	changeRequests *changerequest.Service
	journal        *config.Applier
}

func newAlarms(ctx context.Context, e *env, store *dataStore, c *clusterPart, deps *alarmDeps) (*alarmPart, error) {
	p := &alarmPart{env: e, store: store, cluster: c, deps: *deps}
	return p, p.open(ctx)
}

// open builds the alarm service and registers its sources and metrics.
func (p *alarmPart) open(ctx context.Context) (err error) {
	o := alarm.Options{
		SLA: p.deps.sla, Lags: p.deps.config.Lags(), Certificates: p.deps.certificates, Self: p.deps.nodeState, Send: p.send,
		Store: p.store.recordStore(), Peers: p.cluster.allNodes, File: filepath.Join(p.env.settings.Data.Dir, alarmsFile), Log: p.env.log,
		Owner: func(k naming.Key) (owner, team string) {
			c := p.deps.catalog.Get(k)
			return c.Owner, c.Team
		},
		Writes:  func(role string, r auth.Resource) bool { return p.deps.auth.RoleAllows(role, r, auth.Write) },
		Console: p.consoleURL(), Incomplete: p.deps.naming.Incomplete,
		Causes: p.deps.history.causes, Namespaces: p.deps.namespaces,
		Changes: p.deps.history.changes, Leads: p.cluster.isLeader, Elected: p.cluster.leaderChanged,
	}
	if p.cluster.members != nil {
		o.Members, o.Removed = p.cluster.memberStates, func() bool { return p.cluster.members.View().Removed }
	}
	if p.service, err = alarm.New(ctx, o); err != nil {
		return err
	}
	p.env.metrics.MustRegister(prometheus.NewGaugeFunc(
		prometheus.GaugeOpts{
			Name: "pharos_alarm_receivers_failing",
			Help: "Number of alarm receivers whose last notification failed for at least one recipient.",
		},
		func() float64 { return float64(len(failingReceivers(p.service))) }))
	p.env.metrics.MustRegister(alarmCollector{p.service, prometheus.NewDesc("pharos_alarms_firing",
		"Number of firing alarms, including silenced alarms. The node label is set for alarms about a single node. "+
			"All nodes report the same values, so aggregate with max, not sum.", []string{"condition", "severity", "node"}, nil)})
	p.deps.naming.AllowDeleteIf(p.service.Monitors)
	p.service.Watch(p.deps.workflows.findPendingActions)
	p.service.Watch(p.deps.workflows.findRolloutProblems)
	p.service.Watch(p.deps.workflows.findStuckChangeSets)
	p.service.Watch(p.findStalledSyncs)
	p.service.Watch(p.findStaleResponses)
	p.service.Watch(func() []alarm.Finding { return alarm.ExpiringTokens(p.deps.auth.NamedTokens(nil)) })
	p.env.loops = append(p.env.loops, p.service.Run, p.service.NotifyChanges)
	return nil
}

// send delivers a notification, unless the database is a clone that is on hold.
func (p *alarmPart) send(ctx context.Context, to *notify.Target, m notify.Message) error {
	if p.store.embeddedDB.Standing().CloneHeld() {
		return errors.New("notifications are on hold because the database is a clone; " + cloneAdvice)
	}
	return p.env.inputs.sender.Send(ctx, to, m)
}

func (p *alarmPart) consoleURL() string {
	own := url.URL{Scheme: "http", Host: linkHost(&p.env.settings, p.cluster.allNodes.Self()), Path: p.env.settings.Server.ContextPath}
	if p.env.settings.TLS.Enabled {
		own.Scheme = "https"
	}
	return cmp.Or(p.env.settings.Alarms.Console, own.String())
}

// linkHost returns the host and port for links to the node whose advertised address is self. A
// standalone server detects that address without regard to the one that it listens on.
func linkHost(set *settings.Settings, self string) string {
	bound := strings.Trim(set.Server.Bind, "[]")
	if !set.Cluster.Standalone || set.Cluster.SelfIP != "" || bound == "" || net.ParseIP(bound).IsUnspecified() {
		return self
	}
	return net.JoinHostPort(bound, strconv.Itoa(set.Server.Port))
}

// summarizeTargets returns the names of the first few configs in a change request, or its ID if it
// has none.
func summarizeTargets(d *changerequest.Request) string {
	const maxNames = 3
	var names []string
	for _, t := range d.Targets[:min(maxNames, len(d.Targets))] {
		names = append(names, strings.TrimPrefix(t.String(), naming.DefaultGroup+"/"))
	}
	if more := len(d.Targets) - maxNames; more > 0 {
		names = append(names, "+"+strconv.Itoa(more))
	}
	return cmp.Or(strings.Join(names, ", "), d.ID)
}

// findPendingActions reports the held rollout plans and the change requests that are waiting for a
// user.
func (w workflowChecks) findPendingActions() (all []alarm.Finding) {
	for k, plan := range w.rollouts.Held {
		subject := service.Subject{Kind: "service", Namespace: k.Namespace, Group: k.Group, Name: k.Service}
		all = append(all, alarm.Found(alarm.PlanHeld, subject, "plan", strconv.FormatInt(plan.ID, 10)))
	}
	for _, d := range w.changeRequests.Waiting() {
		f := alarm.Found(alarm.ChangeRequestWaiting, service.Subject{Kind: "draft", Namespace: d.Namespace, Name: d.ID},
			"author", d.Author, "namespace", d.Namespace, "what", summarizeTargets(d))
		f.Since = d.Created
		all = append(all, f)
	}
	return all
}

// findRolloutProblems reports service rollouts that keep most instances idle, and rollouts that a
// guard has paused or rolled back.
func (w workflowChecks) findRolloutProblems() (all []alarm.Finding) {
	w.rollouts.Withholding(func(k naming.Key, serving, idle int) {
		subject := service.Subject{Kind: "service", Namespace: k.Namespace, Group: k.Group, Name: k.Service}
		all = append(all, alarm.Found(alarm.RolloutWithholds, subject, "serving", strconv.Itoa(serving), "total", strconv.Itoa(serving+idle)))
	})
	stopped := func(subject service.Subject, x rollout.Stop, instances string, more ...string) {
		params := []string{"instances", instances, "stop", x.Act, "reason", x.Reason, "percent", strconv.FormatFloat(x.From, 'f', -1, 64)}
		all = append(all, alarm.Found(alarm.RolloutStopped, subject, slices.Concat(params, more)...))
	}
	for k, x := range w.rollouts.StoppedByGuard {
		stopped(service.Subject{Kind: "service", Namespace: k.Namespace, Group: k.Group, Name: k.Service}, *x.Stopped, x.Instances)
	}
	w.configGuards.Stopped(func(subject service.Subject, x rollout.Stop, instances string) {
		var more []string
		if keys, clients := w.configGuards.Leftover(subject); keys != "" {
			more = []string{"removedKeys", keys, "javaClients", clients}
		}
		stopped(subject, x, instances, more...)
	})
	return all
}

// findStuckChangeSets reports the namespaces in which a change set has been incomplete for at least
// a minute.
func (w workflowChecks) findStuckChangeSets() (all []alarm.Finding) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	oldest, _ := w.journal.Unfinished(ctx) // ignore errors; other nodes report on the same journal
	for id, set := range oldest {
		if time.Since(set.Accepted) >= time.Minute {
			f := alarm.Found("change_set_stuck", service.Subject{Kind: "namespace", Namespace: id, Name: id}, "error", set.Reason)
			f.Since = set.Accepted.UnixMilli()
			all = append(all, f)
		}
	}
	return all
}

// findStalledSyncs reports each Kubernetes sync that has outdated services.
func (p *alarmPart) findStalledSyncs() (all []alarm.Finding) {
	services := map[service.Subject][]string{}
	p.deps.naming.EachStalledSync(func(k naming.Key, origin string) {
		subject := service.Subject{Kind: "sync", Namespace: k.Namespace, Group: k.Group, Name: strings.TrimPrefix(origin, "kubernetes/")}
		services[subject] = append(services[subject], k.Service)
	})
	for subject, names := range services {
		slices.Sort(names)
		all = append(all, alarm.Found("sync_stalled", subject, "count", strconv.Itoa(len(names)), "services", strings.Join(names, ", ")))
	}
	return all
}

// findStaleResponses reports this node if it has just served data that it knows is old.
func (p *alarmPart) findStaleResponses() []alarm.Finding {
	if p.cluster.stale == nil || !p.cluster.stale.isRecent() {
		return nil
	}
	return []alarm.Finding{alarm.Found(alarm.StaleResponses, service.Subject{Kind: "node", Name: p.cluster.allNodes.Self()})}
}

// alarmCollector exports the number of firing alarms per condition. All nodes report the same
// values.
type alarmCollector struct {
	alarms *alarm.Service
	desc   *prometheus.Desc
}

// Describe implements prometheus.Collector.
func (c alarmCollector) Describe(ch chan<- *prometheus.Desc) { ch <- c.desc }

// Collect implements prometheus.Collector.
func (c alarmCollector) Collect(ch chan<- prometheus.Metric) {
	counts := c.alarms.Counts()
	for _, condition := range alarm.Table() {
		nodes := map[string]int{"": 0}
		maps.Copy(nodes, counts[condition.ID])
		for node, n := range nodes {
			ch <- prometheus.MustNewConstMetric(c.desc, prometheus.GaugeValue, float64(n), condition.ID, condition.Severity, node)
		}
	}
}

func newSender(e *env) (s notify.Sender, err error) {
	s.Rule = e.egress
	if s.Roots, err = egress.Roots(e.settings.Alarms.CAFile); err != nil {
		return s, fmt.Errorf("pharos.alarm.ca-file: %w", err)
	}
	if proxy := e.settings.Alarms.Proxy; proxy != "" {
		s.Proxy, err = url.Parse(proxy)
	}
	return s, egress.WithoutURL(err)
}

func failingReceivers(alarms *alarm.Service) []alarm.ReceiverView {
	return slices.DeleteFunc(alarms.Receivers(), func(r alarm.ReceiverView) bool { return r.Last.Error == "" })
}

func hasQuorum(v *cluster.View) bool {
	return seesQuorum(v, cluster.Starting, cluster.Up, cluster.Suspicious)
}

// serviceAlarms returns the alarms about unhealthy services, for rollout guards. It omits notes and
// alarms about rollouts themselves.
func (p *alarmPart) serviceAlarms() (all []rollout.Alarm) {
	for _, a := range p.service.List(false, "", auth.Viewer{}) {
		aboutRollout := a.Condition == alarm.PlanHeld || a.Condition == alarm.RolloutStopped || a.Condition == alarm.RolloutWithholds
		if subject := a.Subject; subject.Kind == "service" && !aboutRollout && a.Severity != alarm.Note {
			all = append(all, rollout.Alarm{
				Key: naming.Key{Namespace: subject.Namespace, Group: subject.Group, Service: subject.Name}, Condition: a.Condition, Fired: a.Fired,
			})
		}
	}
	return all
}

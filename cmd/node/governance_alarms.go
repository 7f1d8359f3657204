package node

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/alarm"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/card"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/egress"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/nodes"
	"github.com/pharos-registry/pharos/service/notify"
	"github.com/pharos-registry/pharos/service/review"
	"github.com/pharos-registry/pharos/service/rollout"
	"github.com/pharos-registry/pharos/service/sla"
)

// alarmPart holds the alarm service, and detects the problems of rollouts, change requests and
// change sets.
type alarmPart struct {
	env     *env
	store   *dataStore
	cluster *clusterPart
	deps    alarmDeps

	alarms *alarm.Service
}

type alarmDeps struct {
	auth         *auth.Service
	naming       *naming.Service
	config       *config.Service
	applier      *config.Applier
	drafts       *review.Service
	cards        *card.Service
	plans        *rollout.Service
	sla          *sla.Service
	nodeState    func() nodes.State
	certificates func() []*x509.Certificate
}

func newAlarms(ctx context.Context, e *env, store *dataStore, c *clusterPart, deps *alarmDeps) (*alarmPart, error) {
	n := &alarmPart{env: e, store: store, cluster: c, deps: *deps}
	return n, n.openAlarms(ctx)
}

// open builds the alarm service and registers its sources and metrics.
func (n *alarmPart) openAlarms(ctx context.Context) error {
	sender, err := n.alarmSender()
	if err != nil {
		return err
	}
	o := alarm.Options{
		SLA: n.deps.sla, Lags: n.deps.config.Lags(), Certificates: n.deps.certificates, Self: n.deps.nodeState, Send: sender.Send,
		Store: n.store.recordStore(), Peers: n.cluster.others, File: filepath.Join(n.env.set.Data.Dir, alarmsFile), Log: n.env.log,
		Owner: func(k naming.Key) (owner, team string) {
			c := n.deps.cards.Get(k)
			return c.Owner, c.Team
		},
		Writes:  func(role string, r auth.Resource) bool { return n.deps.auth.RoleAllows(role, r, auth.Write) },
		Console: n.consoleURL(), Incomplete: n.deps.naming.Incomplete,
	}
	if n.cluster.members != nil {
		o.Members, o.Removed = n.cluster.memberStates, func() bool { return n.cluster.members.View().Removed }
	}
	if n.alarms, err = alarm.New(ctx, o); err != nil {
		return err
	}
	n.env.reg.MustRegister(prometheus.NewGaugeFunc(
		prometheus.GaugeOpts{Name: "pharos_alarm_receivers_failing", Help: "Number of alarm receivers whose last notification failed for at least one recipient."},
		func() float64 { return float64(len(failingReceivers(n.alarms))) }))
	n.env.reg.MustRegister(firingAlarms{n.alarms, prometheus.NewDesc("pharos_alarms_firing",
		"Number of firing alarms, including silenced alarms. The node label is set for alarms about a single node. "+
			"All nodes report the same values, so aggregate with max, not sum.", []string{"condition", "severity", "node"}, nil)})
	n.deps.naming.AllowDeleteIf(n.alarms.Monitors)
	n.alarms.Watch(n.waiting)
	n.alarms.Watch(n.rolloutProblems)
	n.alarms.Watch(n.stuckChangeSets)
	n.env.loops = append(n.env.loops, n.alarms.Run)
	return nil
}

func (n *alarmPart) consoleURL() string {
	own := url.URL{Scheme: "http", Host: n.cluster.others.Self(), Path: n.env.set.Server.ContextPath}
	if n.env.set.TLS.Enabled {
		own.Scheme = "https"
	}
	return cmp.Or(n.env.set.Alarms.Console, own.String())
}

// summarizeTargets returns the names of the first few configs in a change request, or its ID if it
// has none.
func changedBy(d *review.Draft) string {
	const most = 3
	var names []string
	for _, t := range d.Targets[:min(most, len(d.Targets))] {
		names = append(names, strings.TrimPrefix(t.String(), naming.DefaultGroup+"/"))
	}
	if more := len(d.Targets) - most; more > 0 {
		names = append(names, "+"+strconv.Itoa(more))
	}
	return cmp.Or(strings.Join(names, ", "), d.ID)
}

// findPendingActions reports the held rollout plans and the change requests that are waiting for a
// user.
func (n *alarmPart) waiting() (all []alarm.Finding) {
	for k, p := range n.deps.plans.Held {
		of := service.Subject{Kind: "service", Namespace: k.Namespace, Group: k.Group, Name: k.Service}
		all = append(all, alarm.Found(alarm.PlanHeld, of, "plan", strconv.FormatInt(p.ID, 10)))
	}
	for _, d := range n.deps.drafts.Waiting() {
		f := alarm.Found(alarm.DraftWaiting, service.Subject{Kind: "draft", Namespace: d.Namespace, Name: d.ID},
			"author", d.Author, "namespace", d.Namespace, "what", changedBy(d))
		f.Since = d.Created
		all = append(all, f)
	}
	return all
}

// findRolloutProblems reports service rollouts that keep most instances idle, and rollouts that a
// guard has paused or rolled back.
func (n *alarmPart) rolloutProblems() (all []alarm.Finding) {
	n.deps.plans.Withholding(func(k naming.Key, serving, idle int) {
		of := service.Subject{Kind: "service", Namespace: k.Namespace, Group: k.Group, Name: k.Service}
		all = append(all, alarm.Found(alarm.RolloutWithholds, of, "serving", strconv.Itoa(serving), "total", strconv.Itoa(serving+idle)))
	})
	for k, x := range n.deps.plans.StoppedByGuard {
		of := service.Subject{Kind: "service", Namespace: k.Namespace, Group: k.Group, Name: k.Service}
		all = append(all, alarm.Found(alarm.RolloutStopped, of,
			"instances", x.Instances, "stop", x.Stopped.Act, "reason", x.Stopped.Reason, "percent", strconv.FormatFloat(x.Stopped.From, 'f', -1, 64)))
	}
	return all
}

// findStuckChangeSets reports the namespaces in which a change set has been incomplete for at least
// a minute.
func (n *alarmPart) stuckChangeSets() (all []alarm.Finding) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	oldest, _ := n.deps.applier.Unfinished(ctx) // on failure, other nodes still report the same journal
	for id, set := range oldest {
		if time.Since(set.Accepted) >= time.Minute {
			f := alarm.Found("change_set_stuck", service.Subject{Kind: "namespace", Namespace: id, Name: id}, "error", set.Reason)
			f.Since = set.Accepted.UnixMilli()
			all = append(all, f)
		}
	}
	return all
}

// alarmCollector exports the number of firing alarms per condition. All nodes report the same
// values.
type firingAlarms struct {
	alarms *alarm.Service
	desc   *prometheus.Desc
}

// Describe implements prometheus.Collector.
func (m firingAlarms) Describe(ch chan<- *prometheus.Desc) { ch <- m.desc }

// Collect implements prometheus.Collector.
func (m firingAlarms) Collect(ch chan<- prometheus.Metric) {
	counts := m.alarms.Counts()
	for _, c := range alarm.Table() {
		nodes := map[string]int{"": 0}
		maps.Copy(nodes, counts[c.ID])
		for node, n := range nodes {
			ch <- prometheus.MustNewConstMetric(m.desc, prometheus.GaugeValue, float64(n), c.ID, c.Severity, node)
		}
	}
}

func (n *alarmPart) alarmSender() (s notify.Sender, err error) {
	s.Rule = n.env.egress
	if s.Roots, err = egress.Roots(n.env.set.Alarms.CAFile); err != nil {
		return s, fmt.Errorf("pharos.alarm.ca-file: %w", err)
	}
	if proxy := n.env.set.Alarms.Proxy; proxy != "" {
		s.Proxy, err = url.Parse(proxy)
	}
	return s, egress.WithoutURL(err)
}

func failingReceivers(alarms *alarm.Service) []alarm.ReceiverView {
	return slices.DeleteFunc(alarms.Receivers(), func(r alarm.ReceiverView) bool { return r.Last.Error == "" })
}

func majority(v *cluster.View) bool { return 2*(len(v.Peers())+1) > len(v.Members) }

// serviceAlarms returns the alarms about unhealthy services, for rollout guards. It omits notes and
// alarms about rollouts themselves.
func (n *alarmPart) serviceAlarms() (all []rollout.Alarm) {
	for _, a := range n.alarms.List(false, "", auth.Viewer{}) {
		aboutRollout := a.Condition == alarm.PlanHeld || a.Condition == alarm.RolloutStopped || a.Condition == alarm.RolloutWithholds
		if of := a.Subject; of.Kind == "service" && !aboutRollout && a.Severity != alarm.Note {
			all = append(all, rollout.Alarm{Key: naming.Key{Namespace: of.Namespace, Group: of.Group, Service: of.Name}, Condition: a.Condition, Fired: a.Fired})
		}
	}
	return all
}

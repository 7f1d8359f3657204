package node

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/catalog"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
	"github.com/pharos-registry/pharos/service/monitoring/detect"
	"github.com/pharos-registry/pharos/service/monitoring/notify"
	"github.com/pharos-registry/pharos/service/monitoring/sla"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/operations/copier"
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
	auth       *auth.Service
	naming     *naming.Service
	config     *config.Service
	catalog    *catalog.Service
	sla        *sla.Service
	history    alarmHistory
	namespaces *namespace.Service
	clientList *clients.Service
	self       alarmSelf
	workflows  detect.Workflows
}

// alarmSelf gives alarms access to the state of this node.
type alarmSelf struct {
	state        func() nodes.State
	certificates func() []*x509.Certificate
}

// alarmHistory gives alarms access to the change history.
type alarmHistory struct {
	changes alarm.ChangeSource
	causes  alarm.CauseFinder
}

func newAlarms(ctx context.Context, e *env, store *dataStore, c *clusterPart, deps *alarmDeps) (*alarmPart, error) {
	p := &alarmPart{env: e, store: store, cluster: c, deps: *deps}
	return p, p.open(ctx)
}

// open builds the alarm service and registers its sources and metrics.
func (p *alarmPart) open(ctx context.Context) (err error) {
	o := alarm.Options{
		SLA: p.deps.sla, Lags: p.deps.config.Lags(), Certificates: p.deps.self.certificates, Self: p.deps.self.state, Send: p.send,
		Store: p.store.recordStore(), Peers: p.cluster.allNodes, File: filepath.Join(p.env.settings.Data.Dir, alarmsFile), Log: p.env.log,
		Owner: func(k naming.Key) (owner, team string) {
			c := p.deps.catalog.Get(k)
			return c.Owner, c.Team
		},
		Writes:  func(role string, r auth.Resource) bool { return p.deps.auth.RoleAllows(role, r, auth.Write) },
		Console: p.consoleURL(), Incomplete: p.deps.naming.Incomplete,
		RejectedTokens: p.deps.clientList.RejectedTokenClients, DeniedProviders: p.deps.clientList.ServicesOfDeniedProviders,
		Causes: p.deps.history.causes, Namespaces: p.deps.namespaces,
		Changes: p.deps.history.changes, Leads: p.cluster.isLeader, Elected: p.cluster.leaderChanged,
	}
	if p.cluster.members != nil {
		o.Members, o.Removed = p.cluster.memberStates, func() bool { return p.cluster.members.View().Removed }
	}
	if p.service, err = alarm.New(ctx, o); err != nil {
		return err
	}
	p.service.RegisterMetrics(p.env.metrics)
	p.deps.naming.AllowDeleteIf(p.service.Monitors)
	p.service.Watch(p.deps.workflows.PendingActions)
	p.service.Watch(p.deps.workflows.RolloutProblems)
	p.service.Watch(p.deps.workflows.StuckChangeSets)
	p.service.Watch(func() []alarm.Finding { return detect.StalledSyncs(p.deps.naming) })
	p.service.Watch(func() []alarm.Finding {
		return detect.StaleResponses(p.cluster.allNodes.Self(), p.cluster.readiness.HasJustServedStale())
	})
	p.service.Watch(func() []alarm.Finding { return alarm.ExpiringTokens(p.deps.auth.NamedTokens(nil)) })
	p.env.loops = append(p.env.loops, p.service.Run, p.service.NotifyChanges)
	return nil
}

// send delivers a notification, unless the database is a clone that is on hold.
func (p *alarmPart) send(ctx context.Context, to *notify.Target, m notify.Message) error {
	if p.store.embeddedDB.Standing().CloneHeld() {
		return errors.New("notifications are on hold because the database is a clone; " + copier.CloneAdvice)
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

func hasQuorum(v *cluster.View) bool {
	return v.SeesQuorum(cluster.Starting, cluster.Up, cluster.Suspicious)
}

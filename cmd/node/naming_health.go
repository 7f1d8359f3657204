package node

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/controller/rpc/probe"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/health"
	"github.com/pharos-registry/pharos/service/naming"
)

// openHealthChecks builds the scheduler that probes persistent instances.
func (n *namingPart) openHealth() error {
	probes, err := n.probes()
	if err != nil {
		return err
	}
	made := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "pharos_checks_total", Help: "Total instance health checks, by type and result: passed, failed, no_answer or not_checked.",
	}, []string{"type", "result"})
	checks := health.New(health.Options{
		Made:     func(kind, result string) { made.WithLabelValues(kind, result).Inc() },
		Services: n.checkedServices,
		Targets:  n.checkTargets,
		Report: func(ctx context.Context, t health.Target, healthy bool) error {
			if _, since := n.prober.Cause(t.Key, t.IP, t.Port, healthy); !healthy && !since.IsZero() {
				n.timings.Detected(naming.Key(t.Key), time.Since(since))
			}
			return n.naming.SetHealth(ctx, naming.Key(t.Key), t.IP, t.Port, healthy)
		},
		Owns:     n.checks,
		Switches: n.checkSwitches,
		Probes:   probes,
		Log:      n.env.log,
	})
	n.naming.Observe(func(clientID string, keys []naming.Key) {
		if clientID != "" && !strings.HasSuffix(clientID, "#false") {
			return // ephemeral instances are not probed
		}
		for _, k := range keys {
			checks.Changed(health.Key(k))
		}
	})
	// A change to a cluster's health check settings is invisible to subscribers, so the observer
	// above does not report it.
	n.store.db.Observe(func(op persistence.Op, _ persistence.Result) {
		switch op := op.(type) {
		case persistence.PutCluster:
			checks.Changed(serviceOf(op.ServiceKey))
		case persistence.RemoveService:
			checks.Changed(serviceOf(op.ServiceKey))
		}
	})
	n.env.reg.MustRegister(made, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pharos_checked_instances", Help: "Number of instances for which this node runs health checks.",
	}, func() float64 { return float64(checks.Len()) }), prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pharos_checks_overdue", Help: "Number of health checks that have been running for 10 seconds or longer.",
	}, func() float64 { return float64(checks.Overdue()) }))
	n.prober = checks
	n.env.loops = append(n.env.loops, checks.Run)
	return nil
}

// ownsHealthCheck reports whether this node probes the given address. Addresses are distributed by
// the same hash as clients that send heartbeats.
func (n *namingPart) checks(ip string, port uint16) bool {
	if n.cluster.members == nil {
		return true
	}
	v := n.cluster.members.View()
	return distro.Owner(v, net.JoinHostPort(ip, strconv.Itoa(int(port)))) == v.Self
}

func serviceOf(k persistence.ServiceKey) health.Key {
	return health.Key{Namespace: k.Namespace, Group: k.Group, Service: k.Name}
}

// newProbes returns the probe for each health check type.
func (n *namingPart) probes() (map[string]health.Probe, error) {
	probes := health.Probes(n.env.egress)
	probes[health.GRPC] = probe.New(n.env.egress)
	command, hook := n.env.set.Naming.CheckCommand, n.env.set.Naming.CheckHook
	switch {
	case command != "" && hook != "":
		return nil, errors.New("pharos.naming.check.command and pharos.naming.check.hook are mutually exclusive; set only one of them")
	case hook != "":
		probes[health.Custom] = health.Hook(hook, n.env.egress)
	case command != "":
		custom, err := health.Command(command)
		if err != nil {
			return nil, err
		}
		probes[health.Custom] = custom
	}
	return probes, nil
}

// checkedServices yields each service that has persistent instances.
func (n *namingPart) checkedServices(yield func(health.Key) bool) {
	last := health.Key{}
	for t := range n.naming.Targets {
		k := health.Key(t.Key)
		if k != last && !yield(k) {
			return
		}
		last = k
	}
}

// healthTargets returns the health check targets for the persistent instances of a service.
func (n *namingPart) checkTargets(k health.Key) []health.Target {
	v := n.naming.View(naming.Key(k))
	if v.Ephemeral {
		return nil
	}
	targets := make([]health.Target, 0, len(v.Instances))
	for _, in := range v.Instances {
		if in.Ephemeral {
			continue
		}
		c, _ := v.Meta.Cluster(in.Cluster)
		port := int(in.Port)
		if !c.UseInstancePort {
			port = c.CheckPort
		}
		targets = append(targets, health.Target{
			Key: k, IP: in.IP, Port: in.Port, Cluster: in.Cluster, Healthy: in.Healthy,
			Type: c.Checker.Type, Address: health.Address(in.IP, port),
			Path: c.Checker.Path, Headers: c.Checker.Headers,
			User: c.Checker.User, Pwd: c.Checker.Pwd, Cmd: c.Checker.Cmd,
		})
	}
	return targets
}

func (n *namingPart) checkSwitches() health.Switches {
	sw := n.naming.Switches()
	params := func(p naming.HealthParams) health.Params {
		return health.Params{Max: p.Max, Min: p.Min, Factor: float64(p.Factor)}
	}
	return health.Switches{
		Check: sw.Check, Times: sw.CheckTimes,
		TCP: params(sw.TCPHealth), HTTP: params(sw.HTTPHealth), MySQL: params(sw.MySQLHealth),
	}
}

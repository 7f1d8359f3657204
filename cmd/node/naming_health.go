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
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/health"
)

// openHealthChecks builds the scheduler that probes persistent instances.
func (p *namingPart) openHealthChecks() {
	registry := health.Registry{Naming: p.service}
	probes := p.env.inputs.probes
	checksTotal := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "pharos_checks_total", Help: "Total instance health checks, by type and result: passed, failed, no_answer or not_checked.",
	}, []string{"type", "result"})
	checks := health.New(health.Options{
		Made:     func(kind, result string) { checksTotal.WithLabelValues(kind, result).Inc() },
		Services: registry.Services,
		Targets:  registry.Targets,
		Report: func(ctx context.Context, t health.Target, healthy bool) error {
			// Record how long it took to detect a failure.
			_, failingSince := p.healthChecks.Cause(t.Key, t.IP, t.Port, healthy)
			if !healthy && !failingSince.IsZero() {
				p.timings.Detected(naming.Key(t.Key), time.Since(failingSince))
			}
			return p.service.SetHealth(ctx, naming.Key(t.Key), t.IP, t.Port, healthy)
		},
		Owns:     p.ownsHealthCheck,
		Switches: registry.Switches,
		Probes:   probes,
		Log:      p.env.log,
	})
	p.service.Observe(func(clientID string, keys []naming.Key) {
		// As in Nacos, a persistent instance has the client ID "ip:port#false". An empty ID means that the
		// service itself has changed.
		isEphemeral := clientID != "" && !strings.HasSuffix(clientID, "#false")
		if isEphemeral {
			return // ephemeral instances are not probed
		}
		for _, k := range keys {
			checks.Changed(health.Key(k))
		}
	})
	p.service.ObserveCheckSettings(func(k naming.Key) { checks.Changed(health.Key(k)) })
	p.env.metrics.MustRegister(checksTotal, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pharos_checked_instances", Help: "Number of instances for which this node runs health checks.",
	}, func() float64 { return float64(checks.Len()) }), prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pharos_checks_overdue", Help: "Number of health checks that have been running for 10 seconds or longer.",
	}, func() float64 { return float64(checks.Overdue()) }))
	p.healthChecks = checks
	p.env.loops = append(p.env.loops, checks.Run)
}

// ownsHealthCheck reports whether this node probes the given address. Addresses are distributed by
// the same hash as clients that send heartbeats.
func (p *namingPart) ownsHealthCheck(ip string, port uint16) bool {
	// This server copies another server's data from the external database, including the instances' health.
	if p.store.embeddedDB.Standing().Follows() {
		return false
	}
	if p.cluster.members == nil {
		return true
	}
	v := p.cluster.members.View()
	return distro.Owner(v, net.JoinHostPort(ip, strconv.Itoa(int(port)))) == v.Self
}

// newProbes returns the probe for each health check type.
func newProbes(e *env) (map[string]health.Probe, error) {
	probes := health.Probes(e.egress)
	probes[health.GRPC] = probe.New(e.egress)
	command, hook := e.settings.Naming.CheckCommand, e.settings.Naming.CheckHook
	switch {
	case command != "" && hook != "":
		return nil, errors.New("pharos.naming.check.command and pharos.naming.check.hook are mutually exclusive; set only one of them")
	case hook != "":
		probes[health.Custom] = health.Hook(hook, e.egress)
	case command != "":
		custom, err := health.Command(command)
		if err != nil {
			return nil, err
		}
		probes[health.Custom] = custom
	}
	return probes, nil
}

package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/controller/reliability"
	"github.com/pharos-registry/pharos/service/alarm"
	"github.com/pharos-registry/pharos/service/card"
	"github.com/pharos-registry/pharos/service/doctable"
	"github.com/pharos-registry/pharos/service/egress"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/notify"
	"github.com/pharos-registry/pharos/service/sla"
)

// The files with this node's record of availability and its copy of the alarms, in the data
// directory.
const (
	slaFile    = "sla.bin"
	alarmsFile = "alarms.bin"
)

type reliabilityParts struct {
	reliability.Deps

	timings sla.Timings // fed by parts that are built earlier
}

// openReliability builds the record of availability and the alarms. It needs the cards.
func openReliability(ctx context.Context, n *Node) (d reliability.Deps, err error) {
	store := doctable.Store{DB: n.db, Write: n.writer(n.db), Current: n.confirm(n.db), Log: n.log}
	d.SLA, err = sla.New(ctx, sla.Options{
		Naming: n.naming, Timings: &n.reliability.timings, Store: store, Peers: n.others, File: filepath.Join(n.set.Data.Dir, slaFile), Log: n.log,
		Majority: func() bool { return n.members == nil || majority(n.members.View()) },
		Exempt: func(k naming.Key) bool {
			c := n.cards.Saved(k)
			return c != nil && (c.Lifecycle == card.Planned || c.Lifecycle == card.Retired)
		},
	})
	if err != nil {
		return d, err
	}
	sender, err := alarmSender(n)
	if err != nil {
		return d, err
	}
	o := alarm.Options{
		SLA: d.SLA, Lags: n.config.Lags(), Certificates: certificatesInUse(n), Self: n.nodeState, Send: sender.Send,
		Store: store, Peers: n.others, File: filepath.Join(n.set.Data.Dir, alarmsFile), Log: n.log,
		Owner: func(k naming.Key) (owner, team string) {
			c := n.cards.Get(k)
			return c.Owner, c.Team
		},
	}
	if n.members != nil {
		o.Members, o.Removed = n.memberStates, func() bool { return n.members.View().Removed }
	}
	if d.Alarms, err = alarm.New(ctx, o); err != nil {
		return d, err
	}
	n.reg.MustRegister(prometheus.NewGaugeFunc(
		prometheus.GaugeOpts{Name: "pharos_alarm_receivers_failing", Help: "Receivers of alarms whose last message failed, or missed a recipient."},
		func() float64 { return float64(len(failingReceivers(d.Alarms))) }))
	if n.loops = append(n.loops, d.Alarms.Run); n.set.Server.HasNaming() {
		n.loops = append(n.loops, d.SLA.Run)
	}
	return d, nil
}

func alarmSender(n *Node) (s notify.Sender, err error) {
	s.Rule = n.egress
	if s.Roots, err = egress.Roots(n.set.Alarms.CAFile); err != nil {
		return s, fmt.Errorf("pharos.alarm.ca-file: %w", err)
	}
	if proxy := n.set.Alarms.Proxy; proxy != "" {
		s.Proxy, err = url.Parse(proxy)
	}
	return s, egress.WithoutURL(err)
}

func failingReceivers(alarms *alarm.Service) []alarm.ReceiverView {
	return slices.DeleteFunc(alarms.Receivers(), func(r alarm.ReceiverView) bool { return r.Last.Error == "" })
}

func majority(v *cluster.View) bool { return 2*(len(v.Peers())+1) > len(v.Members) }

// certificatesInUse returns a function for the chains that the node shows to clients and to other
// nodes. Only the first may be replaced while it runs.
func certificatesInUse(n *Node) func() []*x509.Certificate {
	var toPeers []*x509.Certificate
	if t := n.set.Cluster.TLS; n.peer != nil && t.CertFile != "" {
		if pair, err := tls.LoadX509KeyPair(t.CertFile, t.KeyFile); err == nil {
			toPeers = chain(&pair)
		}
	}
	return func() []*x509.Certificate {
		if n.rpcTLS != nil {
			if pair, err := n.rpcTLS.GetCertificate(nil); err == nil {
				return append(chain(pair), toPeers...)
			}
		}
		return toPeers
	}
}

func chain(pair *tls.Certificate) (all []*x509.Certificate) {
	for _, der := range pair.Certificate {
		if c, err := x509.ParseCertificate(der); err == nil {
			all = append(all, c)
		}
	}
	return all
}

package node

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/controller/diagnosis"
	"github.com/pharos-registry/pharos/service/monitoring/bundle"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	"github.com/pharos-registry/pharos/service/monitoring/explain"
	"github.com/pharos-registry/pharos/service/monitoring/selfcheck"
	"github.com/pharos-registry/pharos/service/operations/drain"
)

// buildDiagnosis builds the doctor and the services for explanations, drains and support bundles.
func (n *Node) buildDiagnosis() {
	self := n.cluster.ops.Address()
	facts := &nodeFacts{
		env: n.env, storage: n.storage, cluster: n.cluster, tls: n.tls,
		copier: n.copier, rotation: n.auth.rotation, connBudget: n.connBudget, self: self,
	}
	if t := n.env.settings.Cluster.TLS; n.cluster.peer != nil && t.CertFile != "" {
		pair, _ := tls.LoadX509KeyPair(t.CertFile, t.KeyFile) // peering.ChooseAuth has already validated the files
		facts.peerCert = pair.Leaf
	}
	facts.registerMetrics()
	checker := selfcheck.New(&selfcheck.Options{
		Self: self, Node: facts, Settings: n.env.checkedSettings(), Databases: n.storage.checkedDatabases(), Disk: &n.env.disk, Log: n.env.log,
		Auth: n.auth.service, Audit: n.auth.audit, Alarms: n.alarms.service, Backups: n.operations.backups, Consistency: n.operations.consistency,
	})
	n.alarms.service.Watch(checker.Alarms)
	d := diagnosis.Deps{Log: n.env.log, Config: n.config.service}
	d.Doctor = doctor.New(doctor.Options{
		Self: self, Peers: n.cluster.allNodes, Version: n.env.version, Skip: n.env.settings.Doctor.Skip,
		Shared: n.env.clusterWideSettings, Now: time.Now, Local: checker.All,
		Auth: n.auth.service, Naming: n.operations.enabled.naming, Config: n.operations.enabled.config,
		Catalog: n.governance.catalog, Alarms: n.alarms.service, Unsaved: n.env.settings.Backup.Interval == 0,
		Members: n.cluster.members, Peer: n.cluster.peer, Log: n.cluster.raft, Dial: n.env.dialMember,
		Follower: n.config.follower, Unsupported: &n.env.unsupported,
		Namespaces: n.operations.namespaces, Approvals: n.config.approvalGate, ClientList: n.operations.clientList,
	})
	if n.cluster.peer != nil {
		source, run := d.Doctor.WatchClock()
		n.alarms.service.Watch(source)
		n.env.loops = append(n.env.loops, run)
	}
	d.Explain = explain.New(explain.Options{
		Naming: n.naming.service, Causes: n.naming.causes, Config: n.config.service, Auth: n.auth.service,
		Enforced: n.auth.guard.MayEnforceClients(), Peers: n.cluster.allNodes,
		Intentions: n.naming.intentions, Denials: n.operations.clientList.DenialsAt,
	})
	d.Drain = drain.New(drain.Options{
		Self: self, Peers: n.cluster.allNodes, Readiness: n.cluster.readiness,
		Ready: n.cluster.readiness.Explainer(readiness.NotReady), Clients: n.rpc.server,
		Logger: n.env.log, Members: n.cluster.members, Peer: n.cluster.peer, Log: n.cluster.raft,
		Stale: n.cluster.readiness.CheckStale, ReleasePolls: n.config.longPolls.Release,
		Unfit: n.cluster.readiness.Explainer(readiness.MayMoveClients), Unwritable: n.cluster.readiness.IsUnwritable,
		Overdue: n.cluster.backlog.IsOverdue,
	})
	d.Bundle = bundle.New(bundle.Options{
		Peers: n.cluster.allNodes, Version: n.env.version, Doctor: d.Doctor, Nodes: n.operations.nodes, Metrics: n.env.metrics,
		Warnings: &n.env.warnings, Settings: n.env.dumpSettings,
	})
	n.env.loops = append(n.env.loops, d.Drain.Run)
	n.operations.diagnosisDeps = d
}

// clusterWideSettings returns the settings that must be equal on all nodes for them to respond
// consistently. Secrets are hashed. During a rotation, the token secret is the value that signs.
func (e *env) clusterWideSettings() map[string]string {
	set := e.settings
	if e.inputs.keyHistory.State().SignsOld {
		set, _ = set.BeforeRotation() // the startup checks report the error
	}
	digest := func(secret string) string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(secret))) }
	return map[string]string{
		"server.servlet.contextPath":                    set.Server.ContextPath,
		"nacos.functionMode":                            set.Server.Function,
		"spring.sql.init.platform":                      strconv.FormatBool(set.Storage.External()),
		"nacos.core.auth.enabled":                       string(set.Auth.Client()),
		"nacos.core.auth.system.type":                   set.Auth.SystemType,
		"nacos.core.auth.plugin.nacos.token.secret.key": digest(set.Auth.TokenSecret),
		"pharos.config.encryption.key":                  digest(set.Config.EncryptionKey),
	}
}

// dialMember connects to a port of another member, for the doctor.
func (e *env) dialMember(ctx context.Context, network, address string) (net.Conn, error) {
	if _, tcp := e.network.(peer.TCP); !tcp { // the in-memory test network
		return e.network.Dial(ctx, address)
	}
	return e.egress.Dialer(peering.LookupTimeout).DialContext(ctx, network, address)
}

// dumpSettings returns the effective settings as text for a support bundle, and the secrets to
// scrub from the bundle.
func (e *env) dumpSettings() (text string, secrets []string) {
	if e.loaded == nil {
		return "", nil
	}
	var b strings.Builder
	e.loaded.Each(func(s settings.Shown) {
		if strings.Contains(s.Value, "://") { // remove characters that would stop Scrub partway through a JDBC URL
			s.Value = strings.NewReplacer(" ", "", "\t", "", `"`, "", `\`, "").Replace(s.Value)
		}
		fmt.Fprintf(&b, "%s = %s (%s)\n", s.Key, s.Value, s.Source)
	})
	return b.String(), e.loaded.Secrets()
}

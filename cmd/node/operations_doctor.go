package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/stall"
	"github.com/pharos-registry/pharos/controller/diagnosis"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/bundle"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	"github.com/pharos-registry/pharos/service/monitoring/explain"
	"github.com/pharos-registry/pharos/service/operations/agreement"
	"github.com/pharos-registry/pharos/service/operations/backup"
	"github.com/pharos-registry/pharos/service/operations/drain"
)

// buildDiagnosis builds the doctor and the services for explanations, drains and support bundles.
func (n *Node) buildDiagnosis() {
	self := n.cluster.ops.Address()
	checker := &localChecker{
		env: n.env, storage: n.storage, cluster: n.cluster, auth: n.auth, tls: n.tls, self: self,
		deps: localCheckDeps{
			connBudget: n.connBudget, copier: n.copier, backups: n.operations.backups,
			consistency: n.operations.consistency, alarms: n.alarms.service,
		},
	}
	if t := n.env.settings.Cluster.TLS; n.cluster.peer != nil && t.CertFile != "" {
		pair, _ := tls.LoadX509KeyPair(t.CertFile, t.KeyFile) // peering.ChooseAuth has already validated the files
		checker.peerCert = pair.Leaf
	}
	checker.registerMetrics()
	n.alarms.service.Watch(func() []alarm.Finding { return new(checker.checkAlarmConditions(context.Background())).Watched() })
	d := diagnosis.Deps{Log: n.env.log, Config: n.config.service}
	d.Doctor = doctor.New(doctor.Options{
		Self: self, Peers: n.cluster.allNodes, Version: n.env.version, Skip: n.env.settings.Doctor.Skip,
		Shared: n.env.clusterWideSettings, Now: time.Now, Local: checker.checkAll,
		Auth: n.auth.service, Naming: n.operations.enabled.naming, Config: n.operations.enabled.config,
		Catalog: n.governance.catalog, Alarms: n.alarms.service, Unsaved: n.env.settings.Backup.Interval == 0,
		Members: n.cluster.members, Peer: n.cluster.peer, Log: n.cluster.raft, Dial: checker.dial,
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
		Self: self, Peers: n.cluster.allNodes, On: &n.cluster.drained, MovesClients: &n.cluster.movesClients,
		Ready: n.cluster.explainer(notReady), Clients: n.rpc.server,
		Logger: n.env.log, Members: n.cluster.members, Peer: n.cluster.peer, Log: n.cluster.raft,
		Evacuating: &n.cluster.evacuating, Stale: n.cluster.checkStale, ReleasePolls: n.config.longPolls.Release,
		Unfit: n.cluster.explainer(mayMoveClients), Unwritable: n.cluster.isUnwritable,
		Overdue: n.cluster.backlog.IsOverdue, HasHealthierPeer: &n.cluster.hasHealthierPeer,
	})
	d.Bundle = bundle.New(bundle.Options{
		Peers: n.cluster.allNodes, Version: n.env.version, Doctor: d.Doctor, Nodes: n.operations.nodes, Metrics: n.env.metrics,
		Warnings: &n.env.warnings, Settings: checker.dumpSettings,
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

// describeMachine returns the input for the doctor's machine checks, without certificates.
func describeMachine(set *settings.Settings, node, dir string) *doctor.Machine {
	m := &doctor.Machine{Node: node, Dir: dir, NetworkFS: datadir.NetworkFSType(dir), MinFree: uint64(max(set.Doctor.MinFree, 0))}
	if runtime.GOOS != "windows" {
		m.OpenFiles = maxOpenFiles()
	}
	return m
}

// localChecker inspects this node for the doctor, support bundles, alarms and metrics.
type localChecker struct {
	env     *env
	storage *storagePart
	cluster *clusterPart
	auth    *authPart
	tls     *tlsPart
	deps    localCheckDeps

	self     string
	peerCert *x509.Certificate // nil unless the nodes use mutual TLS

	stats, fileChecks stall.Queue // run the checks that a stalled disk blocks
}

type localCheckDeps struct {
	connBudget  *conn.Budget
	copier      *recoveryCopier // nil without an external database
	backups     *backup.Service
	consistency *agreement.Auditor // nil on a standalone server
	alarms      *alarm.Service
}

func (lc *localChecker) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if _, tcp := lc.env.network.(peer.TCP); !tcp { // the in-memory test network
		return lc.env.network.Dial(ctx, address)
	}
	return lc.env.egress.Dialer(peering.LookupTimeout).DialContext(ctx, network, address)
}

func (lc *localChecker) certificates() (all []doctor.Certificate) {
	if c := lc.tls.cert; c != nil {
		all = append(all, doctor.Certificate{Use: "clients", File: c.CertFile, KeyFile: c.KeyFile, Served: c.Current().Leaf})
	}
	if t := &lc.env.settings.Cluster.TLS; lc.peerCert != nil {
		all = append(all, doctor.Certificate{Use: "peers", File: t.CertFile, KeyFile: t.KeyFile, Served: lc.peerCert})
	}
	return all
}

// checkAlarmConditions runs the checks that can raise an alarm about this node. The alarm service
// calls it on every evaluation, and the doctor on request.
func (lc *localChecker) checkAlarmConditions(ctx context.Context) (found doctor.Findings) {
	found, _ = stall.Fetch(&lc.stats, statTimeout, func() (space doctor.Findings) {
		space.Disk(describeMachine(&lc.env.settings, lc.self, lc.env.settings.Data.Dir))
		return space
	})
	if lc.env.disk.Err() != nil {
		found.Add("disk_stalled", lc.self, "dir", lc.env.settings.Data.Dir)
	}
	found.Load(lc.self, lc.deps.connBudget.Open(), maxConnections(lc.env.settings.Limits))
	if lc.storage.mainDB != lc.storage.embeddedDB {
		lc.checkDatabase(ctx, &found)
		lc.checkLostData(&found)
		if lc.deps.copier.unheld.Load() {
			found.Add("copy_unheld", lc.self)
		}
	}
	if b := lc.deps.backups.Schedule(); b.Error != "" {
		found.Add("backup_failing", lc.self, "target", b.Target, "error", b.Error)
	}
	if lc.cluster.drained.Load() {
		found.Add("drained", lc.self)
	}
	lc.checkDivergence(&found)
	lc.storage.addDamageFindings(lc.self, &found)
	return found
}

// checkDatabase reports the hosts' errors if no host accepts writes. If the primary is reachable, only the
// primary is checked.
func (lc *localChecker) checkDatabase(ctx context.Context, found *doctor.Findings) {
	hosts := lc.storage.mainDB.Health(ctx)
	for i, s := range hosts {
		if s.Master && s.Down == nil {
			hosts = hosts[i : i+1]
			break
		}
	}
	for _, s := range hosts {
		if err := cmp.Or(s.Down, s.Unwritable); err != nil {
			found.Add(alarm.DatabaseDown, lc.self, "host", cmp.Or(s.Addr, datadir.Database), "error", err.Error())
		}
	}
}

func (lc *localChecker) checkMachine() (found doctor.Findings) {
	m := describeMachine(&lc.env.settings, lc.self, lc.env.settings.Data.Dir)
	m.Certificates = lc.certificates()
	m.MinFree = 0 // checkAlarmConditions has checked the disk
	found.Machine(m)
	return found
}

// checkAll runs all of the doctor's local checks.
func (lc *localChecker) checkAll(ctx context.Context) doctor.Findings {
	found := lc.checkAlarmConditions(ctx)
	if lc.env.disk.Overdue() > 0 { // many of the other checks would wait for the disk
		return found
	}
	machine, _ := stall.Fetch(&lc.fileChecks, fileCheckTimeout, lc.checkMachine)
	found = append(found, machine...)
	lc.checkStorage(ctx, &found)
	lc.storage.checkNacosDifferences(ctx, lc.self, &found)
	if err := lc.cluster.explainer(notReady | noConfigs)(); err != nil {
		found.Add("not_ready", lc.self, "error", err.Error())
	} else if lc.auth.hasAccessCondition(alarm.SetupNeeded) && lc.env.settings.Auth.Management() != settings.AuthOff {
		// Report the missing administrator only if the management APIs stay open until one is created,
		// or if no one can use them.
		open := !lc.auth.service.Settled()
		if open || (lc.auth.service.SetupState().NeedsCode && lc.env.settings.Auth.SystemType != "oidc") {
			found.Add("no_admin", "")
		}
	}
	if len(lc.auth.service.PublicPasswordUsers()) > 0 {
		found.Add("public_password", "")
	}
	if lc.auth.service.HasShippedPassword() {
		found.Add("default_password", "")
	}
	lc.auth.checkOpenAccess(&found)
	lc.cluster.checkPeerAuth(lc.self, &found)
	lc.auth.rotation.check(lc.self, &found)
	lc.checkAuditLog(ctx, &found)
	if lc.tls.grpcAllowsPlaintext() {
		found.Add("grpc_plaintext", lc.self, "port", strconv.Itoa(lc.env.settings.Server.GRPCPort()))
	}
	for _, r := range lc.deps.alarms.FailingReceivers() {
		found.Add(alarm.ReceiverFailing, "", "name", r.Name, "error", r.Last.Error)
	}
	lc.checkIgnoredSettings(&found)
	if lc.env.log.Enabled(ctx, slog.LevelDebug) {
		found.Add("debug_log", lc.self)
	}
	return found
}

// checkIgnoredSettings reports the settings that Pharos ignores. Stock keys, which only Nacos needs, get a
// separate, optional finding, so that they cannot hide a mistake among the other keys.
func (lc *localChecker) checkIgnoredSettings(found *doctor.Findings) {
	if lc.env.loaded == nil {
		return
	}
	suspect, stock := lc.env.loaded.SplitIgnored()
	if len(suspect) > 0 {
		found.Add("settings_ignored", lc.self, "keys", strings.Join(suspect, ", "))
	}
	if len(stock) > 0 {
		found.Add("settings_ignored", lc.self, "keys", strings.Join(stock, ", "))
		(*found)[len(*found)-1].Optional = true
	}
}

// checkAuditLog reports the audit log files in which an earlier release recorded passwords.
func (lc *localChecker) checkAuditLog(ctx context.Context, found *doctor.Findings) {
	const timeout = 5 * time.Second // the next run continues with the remaining files
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	files, err := lc.auth.audit.FilesWithPasswords(ctx)
	if len(files) > 0 {
		found.Add("audit_log_has_passwords", lc.self, "files", strings.Join(files, ", "))
	} else if err != nil {
		found.Add("audit_log_unchecked", lc.self, "error", err.Error())
	}
}

// divergenceGracePeriod is how long a difference between nodes may last before it is reported.
const divergenceGracePeriod = 30 * time.Second

func (lc *localChecker) checkStorage(ctx context.Context, found *doctor.Findings) {
	if lc.storage.mainDB == lc.storage.embeddedDB {
		lc.checkDatabase(ctx, found)
	}
	if b := lc.deps.backups.Schedule(); b.Error == "" && b.Foreign > 0 {
		found.Add("backups_foreign", lc.self, "target", b.Target, "count", strconv.Itoa(b.Foreign))
	}
	dataDir := lc.env.settings.Data.Dir // also contains the default backup target
	if b := &lc.env.settings.Backup; b.Interval > 0 && isWithinDir(dataDir, cmp.Or(b.Target, dataDir)) {
		found.Add("backups_beside_data", "")
	}
	if lc.storage.mainDB != lc.storage.embeddedDB {
		lc.deps.copier.addFindings(lc.self, found)
		if unmigrated, err := lc.storage.countUnmigrated(ctx); err == nil {
			addUnmigratedFinding(found, lc.self, unmigrated)
		}
	}
}

// isWithinDir reports whether a backup target is dir or is under dir.
func isWithinDir(dir, target string) bool {
	if strings.HasPrefix(target, "s3://") {
		return false
	}
	dir, _ = filepath.Abs(dir) // on error, Rel fails below
	target, _ = filepath.Abs(target)
	rel, err := filepath.Rel(dir, target)
	return err == nil && filepath.IsLocal(rel)
}

func (lc *localChecker) checkDivergence(found *doctor.Findings) {
	if lc.deps.consistency == nil {
		return
	}
	keys := map[string]bool{}
	for _, d := range lc.deps.consistency.Report().Differences {
		if time.Since(d.Since) > divergenceGracePeriod {
			keys[d.Key] = true
		}
	}
	if len(keys) > 0 {
		found.Add("data_differs", lc.self, "count", strconv.Itoa(len(keys)))
	}
}

// dumpSettings returns the effective settings as text for a support bundle, and the secrets to
// scrub from the bundle.
func (lc *localChecker) dumpSettings() (text string, secrets []string) {
	if lc.env.loaded == nil {
		return "", nil
	}
	var b strings.Builder
	lc.env.loaded.Each(func(s settings.Shown) {
		if strings.Contains(s.Value, "://") { // remove characters that would stop Scrub partway through a JDBC URL
			s.Value = strings.NewReplacer(" ", "", "\t", "", `"`, "", `\`, "").Replace(s.Value)
		}
		fmt.Fprintf(&b, "%s = %s (%s)\n", s.Key, s.Value, s.Source)
	})
	return b.String(), lc.env.loaded.Secrets()
}

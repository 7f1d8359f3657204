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

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/controller/diagnosis"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/service/agreement"
	"github.com/pharos-registry/pharos/service/alarm"
	"github.com/pharos-registry/pharos/service/backup"
	"github.com/pharos-registry/pharos/service/bundle"
	"github.com/pharos-registry/pharos/service/doctor"
	"github.com/pharos-registry/pharos/service/drain"
	"github.com/pharos-registry/pharos/service/explain"
)

// buildDiagnosis builds the doctor and the services for explanations, drains and support bundles.
func (n *Node) openDiagnosis() {
	self := n.cluster.ops.Address()
	p := &vitals{
		env: n.env, storage: n.storage, cluster: n.cluster, auth: n.auth, tls: n.tls, self: self,
		deps: localCheckDeps{budget: n.budget, copier: n.copier, backups: n.operations.backups, agreement: n.operations.agreement, alarms: n.alarms.alarms},
	}
	if t := n.env.set.Cluster.TLS; n.cluster.peer != nil && t.CertFile != "" {
		pair, _ := tls.LoadX509KeyPair(t.CertFile, t.KeyFile) // peerCredentials has already validated the files
		p.peerCert = pair.Leaf
	}
	p.observe()
	n.alarms.alarms.Watch(func() []alarm.Finding { return new(p.watch(context.Background())).Watched() })
	d := diagnosis.Deps{Log: n.env.log}
	d.Doctor = doctor.New(doctor.Options{
		Self: self, Version: n.env.version, Skip: n.env.set.Doctor.Skip, Shared: sharedSettings(&n.env.set), Now: time.Now, Local: p.examine,
		Auth: n.auth.auth, Naming: n.operations.on.naming, Config: n.operations.on.config, Cards: n.governance.cards, Alarms: n.alarms.alarms, Unsaved: n.env.set.Backup.Interval == 0,
		Members: n.cluster.members, Peer: n.cluster.peer, Log: n.cluster.raft, Dial: p.dial,
	})
	d.Explain = explain.New(explain.Options{
		Naming: n.naming.naming, Causes: n.naming.causes, Config: n.config.config, Auth: n.auth.auth, Enforced: n.env.set.Auth.Client() == settings.AuthEnforce, Peers: n.cluster.others,
		Intentions: n.naming.intentions,
	})
	d.Drain = drain.New(drain.Options{
		Self: self, On: &n.cluster.drained, Ready: n.cluster.ready, Clients: n.rpc.rpc, Logger: n.env.log, Members: n.cluster.members, Peer: n.cluster.peer, Log: n.cluster.raft,
		Evacuating: &n.cluster.evacuating, Stale: n.cluster.stale, ReleasePolls: n.config.lot.Release,
	})
	d.Bundle = bundle.New(bundle.Options{
		Self: self, Version: n.env.version, Doctor: d.Doctor, Nodes: n.operations.nodes, Metrics: n.env.reg, Warnings: &n.env.warnings, Settings: p.settings, Members: n.cluster.members, Peer: n.cluster.peer,
	})
	n.env.loops = append(n.env.loops, d.Drain.Run)
	n.operations.diagnosis = d
}

// clusterWideSettings returns the settings that must be equal on all nodes for them to respond
// consistently. Secrets are hashed.
func sharedSettings(set *settings.Settings) map[string]string {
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
func machineOf(set *settings.Settings, node, dir string) *doctor.Machine {
	m := &doctor.Machine{Node: node, Dir: dir, NetworkFS: networkFS(dir), MinFree: uint64(max(set.Doctor.MinFree, 0))}
	if runtime.GOOS != "windows" {
		m.OpenFiles = openFiles()
	}
	return m
}

// localChecker inspects this node for the doctor, support bundles, alarms and metrics.
type vitals struct {
	env     *env
	storage *storagePart
	cluster *clusterPart
	auth    *authPart
	tls     *tlsPart
	deps    localCheckDeps

	self     string
	peerCert *x509.Certificate // nil unless the nodes use mutual TLS
}

type localCheckDeps struct {
	budget    *conn.Budget
	copier    *copier // nil without an external database
	backups   *backup.Service
	agreement *agreement.Auditor // nil on a standalone server
	alarms    *alarm.Service
}

func (p *vitals) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if _, tcp := p.env.network.(peer.TCP); !tcp { // the in-memory test network
		return p.env.network.Dial(ctx, address)
	}
	return p.env.egress.Dialer(lookTime).DialContext(ctx, network, address)
}

func (p *vitals) certificates() (all []doctor.Certificate) {
	if c := p.tls.cert; c != nil {
		all = append(all, doctor.Certificate{Use: "clients", File: c.certFile, KeyFile: c.keyFile, Served: c.now.Load().Leaf})
	}
	if t := &p.env.set.Cluster.TLS; p.peerCert != nil {
		all = append(all, doctor.Certificate{Use: "peers", File: t.CertFile, KeyFile: t.KeyFile, Served: p.peerCert})
	}
	return all
}

// checkAlarmConditions runs the checks that can raise an alarm about this node. The alarm service
// calls it on every evaluation, and the doctor on request.
func (p *vitals) watch(ctx context.Context) (found doctor.Findings) {
	found.Disk(machineOf(&p.env.set, p.self, p.env.set.Data.Dir))
	found.Load(p.self, p.deps.budget.Open(), connections(p.env.set.Limits))
	if p.storage.rows != p.storage.db {
		p.examineDatabase(ctx, &found)
	}
	if b := p.deps.backups.Schedule(); b.Error != "" {
		found.Add("backup_failing", p.self, "target", b.Target, "error", b.Error)
	}
	if p.cluster.drained.Load() {
		found.Add("drained", p.self)
	}
	p.examineAgreement(&found)
	return found
}

func (p *vitals) examineDatabase(ctx context.Context, found *doctor.Findings) {
	for _, s := range p.storage.rows.Health(ctx) {
		if s.Down != nil {
			found.Add(alarm.DatabaseDown, p.self, "host", cmp.Or(s.Addr, databaseFile), "error", s.Down.Error())
		}
	}
}

// checkAll runs all of the doctor's local checks.
func (p *vitals) examine(ctx context.Context) doctor.Findings {
	found := p.watch(ctx)
	m := machineOf(&p.env.set, p.self, p.env.set.Data.Dir)
	m.Certificates = p.certificates()
	m.MinFree = 0 // checkAlarmConditions has checked the disk
	found.Machine(m)
	p.examineData(ctx, &found)
	p.storage.examineFormer(ctx, p.self, &found)
	if err := p.cluster.ready(); err != nil {
		found.Add("not_ready", p.self, "error", err.Error())
	} else if p.auth.hasAccessCondition(alarm.SetupNeeded) && !p.auth.auth.Settled() && p.env.set.Auth.Management() != settings.AuthOff {
		// The doctor reports it only while creating an administrator would close the management APIs.
		found.Add("no_admin", "")
	}
	if p.auth.auth.HasShippedPassword() {
		found.Add("default_password", "")
	}
	p.auth.examineAuth(&found)
	p.examineAuditLog(ctx, &found)
	if p.tls.grpcAllowsPlaintext() {
		found.Add("grpc_plaintext", p.self, "port", strconv.Itoa(p.env.set.Server.GRPCPort()))
	}
	for _, r := range failingReceivers(p.deps.alarms) {
		found.Add(alarm.ReceiverFailing, "", "name", r.Name, "error", r.Last.Error)
	}
	if p.env.loaded != nil && len(p.env.loaded.Ignored) > 0 {
		found.Add("settings_ignored", p.self, "keys", strings.Join(p.env.loaded.Ignored, ", "))
	}
	if p.env.log.Enabled(ctx, slog.LevelDebug) {
		found.Add("debug_log", p.self)
	}
	return found
}

// checkAuditLog reports the audit log files in which an earlier release recorded passwords.
func (p *vitals) examineAuditLog(ctx context.Context, found *doctor.Findings) {
	const timeout = 5 * time.Second // the next run continues with the remaining files
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	files, err := p.auth.audit.FilesWithPasswords(ctx)
	if len(files) > 0 {
		found.Add("audit_log_has_passwords", p.self, "files", strings.Join(files, ", "))
	} else if err != nil {
		found.Add("audit_log_unchecked", p.self, "error", err.Error())
	}
}

// divergenceGracePeriod is how long a difference between nodes may last before it is reported.
const overdue = 30 * time.Second

func (p *vitals) examineData(ctx context.Context, found *doctor.Findings) {
	if p.storage.rows == p.storage.db {
		p.examineDatabase(ctx, found)
	}
	if b := p.deps.backups.Schedule(); b.Error == "" && b.Foreign > 0 {
		found.Add("backups_foreign", p.self, "target", b.Target, "count", strconv.Itoa(b.Foreign))
	}
	if b := &p.env.set.Backup; b.Interval > 0 && within(p.env.set.Data.Dir, cmp.Or(b.Target, p.env.set.Data.Dir)) {
		found.Add("backups_beside_data", "")
	}
	if p.storage.rows != p.storage.db {
		p.deps.copier.examine(p.self, found)
		if left, err := p.storage.leftBehind(ctx); err == nil && !left.Empty() {
			found.Add("rows_left_behind", p.self, "configs", strconv.FormatInt(left.Configs, 10), "users", strconv.FormatInt(left.Users, 10))
		}
	}
}

// isWithinDir reports whether a backup target is dir or is under dir.
func within(dir, target string) bool {
	if strings.HasPrefix(target, "s3://") {
		return false
	}
	dir, _ = filepath.Abs(dir) // on error, Rel fails below
	target, _ = filepath.Abs(target)
	rel, err := filepath.Rel(dir, target)
	return err == nil && filepath.IsLocal(rel)
}

func (p *vitals) examineAgreement(found *doctor.Findings) {
	if p.deps.agreement == nil {
		return
	}
	keys := map[string]bool{}
	for _, d := range p.deps.agreement.Report().Differences {
		if time.Since(d.Since) > overdue {
			keys[d.Key] = true
		}
	}
	if len(keys) > 0 {
		found.Add("data_differs", p.self, "count", strconv.Itoa(len(keys)))
	}
}

func (p *vitals) settings() (text string, secrets []string) {
	if p.env.loaded == nil {
		return "", nil
	}
	var b strings.Builder
	p.env.loaded.Each(func(s settings.Shown) {
		if strings.Contains(s.Value, "://") { // remove characters that would stop Scrub partway through a JDBC URL
			s.Value = strings.NewReplacer(" ", "", "\t", "", `"`, "", `\`, "").Replace(s.Value)
		}
		fmt.Fprintf(&b, "%s = %s (%s)\n", s.Key, s.Value, s.Source)
	})
	return b.String(), p.env.loaded.Secrets()
}

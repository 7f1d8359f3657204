package node

import (
	"cmp"
	"crypto/x509"
	"errors"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/internal/repair"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/middleware/conn"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	"github.com/pharos-registry/pharos/service/monitoring/selfcheck"
	"github.com/pharos-registry/pharos/service/operations/copier"
)

// nodeFacts collects the state of the parts for the doctor's local checks and their metrics. It
// implements selfcheck.Node.
type nodeFacts struct {
	env     *env
	storage *storagePart
	cluster *clusterPart
	tls     *tlsPart

	copier     *copier.Copier // nil without an external database
	rotation   *rotationWatcher
	connBudget *conn.Budget
	self       string
	peerCert   *x509.Certificate // nil unless the nodes use mutual TLS
}

// State implements selfcheck.Node.
func (f *nodeFacts) State() selfcheck.State {
	s := selfcheck.State{
		Connections: f.connBudget.Open(), Drained: f.cluster.readiness.IsDrained(),
		AwaitsPeers: f.cluster.readiness.IsStarting() && !f.cluster.readiness.StartedLeaderless(),
		CopyUnheld:  f.copier != nil && f.copier.Unheld(),
	}
	if err := f.storage.damage.Load(); err != nil {
		s.Damage = *err
	}
	if reason := f.storage.lastRepair.Load(); reason != nil {
		s.LastRepair = *reason
	}
	return s
}

// Details implements selfcheck.Node.
func (f *nodeFacts) Details() selfcheck.Details {
	d := selfcheck.Details{NotReady: f.cluster.readiness.Explainer(readiness.NotReady | readiness.NoConfigs)(), Rotation: f.rotation.progress()}
	if f.copier != nil {
		if err := f.copier.Err(); err != nil {
			d.CopyError, d.CopyForeign = recoverycopy.DescribeError(err), errors.Is(err, recoverycopy.ErrForeign)
		}
	}
	if f.env.inputs.peerAuth.Method == peering.ByDatabase {
		d.NodeKeyErr = f.cluster.keys.Err()
	}
	if f.tls.grpcAllowsPlaintext() {
		d.PlaintextGRPCPort = f.env.settings.Server.GRPCPort()
	}
	return d
}

// Machine implements selfcheck.Node.
func (f *nodeFacts) Machine() *doctor.Machine {
	m := describeMachine(&f.env.settings, f.self, f.env.settings.Data.Dir)
	m.Certificates = f.certificates()
	return m
}

func (f *nodeFacts) certificates() (all []doctor.Certificate) {
	if c := f.tls.cert; c != nil {
		all = append(all, doctor.Certificate{Use: "clients", File: c.CertFile, KeyFile: c.KeyFile, Served: c.Current().Leaf})
	}
	if t := &f.env.settings.Cluster.TLS; f.peerCert != nil {
		all = append(all, doctor.Certificate{Use: "peers", File: t.CertFile, KeyFile: t.KeyFile, Served: f.peerCert})
	}
	return all
}

// describeMachine returns the input for the doctor's machine checks, without certificates.
func describeMachine(set *settings.Settings, node, dir string) *doctor.Machine {
	m := &doctor.Machine{Node: node, Dir: dir, NetworkFS: datadir.NetworkFSType(dir), MinFree: uint64(max(set.Doctor.MinFree, 0))}
	if runtime.GOOS != "windows" {
		m.OpenFiles = maxOpenFiles()
	}
	return m
}

// checkedDatabases returns the open databases in the form that the doctor's checks take.
func (p *storagePart) checkedDatabases() selfcheck.Databases {
	return selfcheck.Databases{
		Embedded: p.embeddedDB, EmbeddedName: datadir.Database, Main: p.mainDB, External: p.external,
		Timeout: peering.LookupTimeout, Log: p.env.log,
	}
}

// checkedSettings returns the settings that the doctor's local checks read.
func (e *env) checkedSettings() selfcheck.Settings {
	set, dataDir := &e.settings, e.settings.Data.Dir // dataDir also contains the default backup target
	s := selfcheck.Settings{
		DataDir: dataDir, RepairDir: filepath.Join(dataDir, repair.Dir), MaxConnections: maxConnections(set.Limits),
		BackupsBesideData: set.Backup.Interval > 0 && isWithinDir(dataDir, cmp.Or(set.Backup.Target, dataDir)),
		Nacos:             e.nacosSettings(),
		Access: selfcheck.Access{
			Open: set.Auth.IsOpen(), OIDC: set.Auth.SystemType == "oidc",
			ClientOff: set.Auth.Client() == settings.AuthOff, ManagementOff: set.Auth.Management() == settings.AuthOff,
			AdminAPIOff: set.Auth.AdminAPI() == settings.AuthOff, ConsoleAPIOff: set.Auth.ConsoleAPI() == settings.AuthOff,
			ClusterClosed: e.inputs.peerAuth.Method == peering.Alone, TrustsDatabase: e.inputs.peerAuth.Method == peering.ByDatabase,
		},
	}
	if e.loaded != nil {
		s.Ignored, s.IgnoredStock = e.loaded.SplitIgnored()
	}
	return s
}

// nacosSettings returns the differences from Nacos that were found when the settings were loaded.
func (e *env) nacosSettings() selfcheck.NacosSettings {
	s := selfcheck.NacosSettings{Zone: e.settings.Storage.Zone}
	if l := e.loaded; l != nil {
		s.Former, s.Ambiguous = toSigns(slices.Concat(l.Former, l.Skipped)), toSigns(l.Warnings)
		s.PublicSecrets, s.Plugins = l.Settings.Auth.PublicSecrets, l.Plugins
	}
	return s
}

func toSigns(signs []settings.Sign) (all []selfcheck.Sign) {
	for _, s := range signs {
		all = append(all, selfcheck.Sign{What: s.What, Cure: s.Cure})
	}
	return all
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

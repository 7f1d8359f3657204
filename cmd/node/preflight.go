package node

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/databases"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/recoverycopy"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	"github.com/pharos-registry/pharos/service/monitoring/selfcheck"
)

// planTimeout limits the queries that describe what the server would do.
const planTimeout = 30 * time.Second

// RehearsalOptions configures [Rehearse].
type RehearsalOptions struct {
	NacosRunning bool // Nacos holds the ports, and will be stopped before the server starts
}

// Rehearsal is the result of [Rehearse].
type Rehearsal struct {
	Err      error           // all problems that would stop the start; nil if the server would start
	Findings doctor.Findings // these problems, and those that would impair a running server
	Plan     []PlanSection   // what the server would do
}

// Rehearse runs the server's startup checks without writing anything.
func Rehearse(ctx context.Context, l *settings.Loaded, o RehearsalOptions) Rehearsal {
	e := newEnv(&l.Settings, &Options{Loaded: l, Log: slog.New(slog.DiscardHandler)})
	defer func() { _ = e.close() }() // nothing was written
	p := preflight{startup: &startup{env: e, preflight: true, ports: true, nacosHolds: o.NacosRunning}}
	p.startup.check(ctx)
	p.inspectMembers(ctx)
	p.inspectMachine()
	allHostsDown := p.inspectHosts(ctx)
	for _, problem := range p.startup.problems {
		switch {
		case problem.check != "":
			p.findings.Add(problem.check, "", problem.params...)
		case allHostsDown && errors.Is(problem.err, persistence.ErrUnavailable):
			// inspectHosts has already reported the outage.
		default:
			p.findings.Add("settings_invalid", "", "error", problem.err.Error())
		}
	}
	if suspect, _ := l.SplitIgnored(); len(suspect) > 0 {
		p.findings.Add("settings_ignored", "", "keys", strings.Join(suspect, ", "))
	}
	if checkNacosSettings(l) == nil {
		new(e.nacosSettings()).Check("", &p.findings)
	}
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	p.inspectUnmigratedData(ctx)
	if db := p.startup.mainDB; db != nil {
		first := len(p.findings)
		if x := p.startup.external; x != nil {
			if err := x.RehearseCopyTables(ctx); errors.Is(err, persistence.ErrUnsupported) {
				p.findings.Add("copy_failing", "", "error", recoverycopy.DescribeError(err))
			}
		}
		selfcheck.CheckInheritedData(ctx, db, p.startup.external, l.Settings.Storage.Zone, "", &p.findings)
		for i := range p.findings[first:] {
			p.findings[first+i].Severity = doctor.Note // these findings do not change the exit status
		}
	}
	return Rehearsal{Err: p.startup.err(), Plan: p.plan(ctx), Findings: p.findings.Sorted(l.Settings.Doctor.Skip)}
}

// preflight adds to the startup checks what the doctor would report about the running server.
type preflight struct {
	startup  *startup
	findings doctor.Findings
}

func (p *preflight) inspectMachine() {
	set := &p.startup.env.settings
	dir := set.Data.Dir
	for !datadir.Exists(dir) && filepath.Dir(dir) != dir { // use the nearest existing ancestor
		dir = filepath.Dir(dir)
	}
	m := describeMachine(set, "", dir)
	m.ReadOnly = true
	if t := set.TLS; (t.Enabled || t.GRPC) && t.CertFile != "" {
		m.Certificates = append(m.Certificates, doctor.Certificate{File: t.CertFile, KeyFile: t.KeyFile})
	}
	if t := set.Cluster.TLS; !set.Cluster.Standalone && t.CertFile != "" {
		m.Certificates = append(m.Certificates, doctor.Certificate{File: t.CertFile, KeyFile: t.KeyFile})
	}
	p.findings.Machine(m)
}

// inspectUnmigratedData adds a finding if the settings select an external database, so that the server
// would no longer serve the data in its embedded database.
func (p *preflight) inspectUnmigratedData(ctx context.Context) {
	embeddedDB, mainDB := p.startup.embeddedDB, p.startup.mainDB
	if embeddedDB == nil || mainDB == nil || mainDB == embeddedDB {
		return
	}
	contents, err := embeddedDB.Contents(ctx)
	if err != nil || contents.Empty() {
		return
	}
	if moved, _ := persistence.WasMoved(ctx, embeddedDB, mainDB); !moved { // after an error, report the data
		selfcheck.CheckUnmigrated(&p.findings, "", contents)
	}
}

// inspectHosts adds a finding for each host of the external database that rejects a login, even if
// the server could start without it. It reports whether all hosts are down.
func (p *preflight) inspectHosts(ctx context.Context) (allDown bool) {
	set := p.startup.env.settings
	if !set.Storage.External() {
		return false
	}
	o, _ := databases.External(set) // the startup checks report both errors
	states, _ := persistence.PingExternal(ctx, o.Sources)
	hosts := len(states)
	down := slices.DeleteFunc(states, func(s persistence.SourceState) bool { return s.Down == nil })
	for _, s := range down {
		p.findings.Add("database_down", "", "host", s.Host, "error", s.Down.Error())
	}
	return hosts > 0 && len(down) == hosts
}

// inspectMembers loads the member list once. The server does so after it has opened its ports, and
// retries for some time before it gives up.
func (p *preflight) inspectMembers(ctx context.Context) {
	in := &p.startup.env.inputs
	if in.memberSource == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 3*peering.LookupTimeout)
	defer cancel()
	members, err := in.memberSource.Load(ctx)
	p.startup.add(err)
	p.findings.Addresses(members)
	for _, m := range slices.Concat(members, in.join) {
		host, _, _ := net.SplitHostPort(m) // the member source has validated the address
		if _, err := net.DefaultResolver.LookupHost(ctx, host); err != nil {
			p.findings.Add("member_name", m, "from", "this machine")
		}
	}
}

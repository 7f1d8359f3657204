package node

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/doctor"
)

// Preflight reports problems that would prevent a server with the given settings from starting or
// working. It does not modify any data.
func Preflight(ctx context.Context, l *settings.Loaded) doctor.Findings {
	p := preflight{settings: l.Settings}
	if len(l.Ignored) > 0 {
		p.findings.Add("settings_ignored", "", "keys", strings.Join(l.Ignored, ", "))
	}
	if !p.addStartupError(checkNacosSettings(l)) {
		addNacosSettingFindings(l, "", &p.findings)
	}
	p.checkMachine()
	if !p.checkDataDirLocked() {
		p.checkPorts(ctx)
	}
	p.checkDatabases(ctx)
	p.checkCluster(ctx)
	return p.findings.Sorted(p.settings.Doctor.Skip)
}

type preflight struct {
	settings settings.Settings
	findings doctor.Findings
}

// addStartupError adds a finding for err, which would abort startup, and reports whether err is
// non-nil.
func (p *preflight) addStartupError(err error) bool {
	if err != nil {
		p.findings.Add("settings_invalid", "", "error", err.Error())
	}
	return err != nil
}

func (p *preflight) checkMachine() {
	dir := p.settings.Data.Dir
	for !exists(dir) && filepath.Dir(dir) != dir { // use the nearest existing ancestor
		dir = filepath.Dir(dir)
	}
	m := describeMachine(&p.settings, "", dir)
	if t := p.settings.TLS; (t.Enabled || t.GRPC) && t.CertFile != "" {
		m.Certificates = append(m.Certificates, doctor.Certificate{File: t.CertFile, KeyFile: t.KeyFile})
	}
	if t := p.settings.Cluster.TLS; !p.settings.Cluster.Standalone && t.CertFile != "" {
		m.Certificates = append(m.Certificates, doctor.Certificate{File: t.CertFile, KeyFile: t.KeyFile})
	}
	p.findings.Machine(m)
}

// checkDataDirLocked reports whether another process has locked the data directory, and adds a
// finding if so.
func (p *preflight) checkDataDirLocked() bool {
	f, err := os.Open(filepath.Join(p.settings.Data.Dir, "pharos.lock"))
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	locked := errors.Is(lockFile(f), errLocked)
	if locked {
		p.findings.Add("data_in_use", "", "dir", p.settings.Data.Dir, "holder", describeLockHolder(f))
	}
	return locked
}

func (p *preflight) checkPorts(ctx context.Context) {
	try := func(use, network, bind string, port int) {
		var lc net.ListenConfig
		var socket io.Closer
		var err error
		if address := net.JoinHostPort(strings.Trim(bind, "[]"), strconv.Itoa(port)); network == "udp" {
			socket, err = lc.ListenPacket(ctx, network, address)
		} else {
			socket, err = lc.Listen(ctx, network, address)
		}
		if err == nil {
			err = socket.Close()
		}
		if err != nil {
			p.findings.Add("port_taken", "", "use", use, "port", strconv.Itoa(port), "error", err.Error())
		}
	}
	s := p.settings.Server
	try("HTTP", "tcp", s.Bind, s.Port)
	try("gRPC", "tcp", s.Bind, s.GRPCPort())
	if !p.settings.Cluster.Standalone {
		try("peer", "tcp", s.Bind, s.PeerPort())
	}
	if d := p.settings.DNS; d.Enabled {
		try("DNS", "tcp", d.Bind, d.Port)
		try("DNS", "udp", d.Bind, d.Port)
	}
}

func (p *preflight) checkDatabases(ctx context.Context) {
	if file := filepath.Join(p.settings.Data.Dir, databaseFile); persistence.Foreign(file) {
		p.findings.Add("database_damaged", "", "file", file)
	}
	o, err := External(p.settings)
	if p.addStartupError(err) || !p.settings.Storage.External() {
		return
	}
	states, err := persistence.PingExternal(ctx, o.Sources)
	if !p.addStartupError(err) {
		o.Mirror = filepath.Join(p.settings.Data.Dir, readCacheFile)
		p.addStartupError(persistence.CheckLayout(ctx, o))
	}
	for _, s := range states {
		if s.Down != nil {
			p.findings.Add("database_down", "", "host", s.Host, "error", s.Down.Error())
		}
	}
}

func (p *preflight) checkCluster(ctx context.Context) {
	if p.settings.Cluster.Standalone {
		return
	}
	_, err := peerCredentials(p.settings)
	p.addStartupError(err)
	src, join, err := memberSource(p.settings)
	if p.addStartupError(err) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 3*lookupTimeout)
	defer cancel()
	members, err := src.Load(ctx)
	p.addStartupError(err)
	p.findings.Addresses(members)
	for _, m := range slices.Concat(members, join) {
		host, _, _ := net.SplitHostPort(m) // the member source has validated the address
		if _, err := net.DefaultResolver.LookupHost(ctx, host); err != nil {
			p.findings.Add("member_name", m, "from", "this machine")
		}
	}
}

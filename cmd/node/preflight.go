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
	p := preflight{set: l.Settings}
	if len(l.Ignored) > 0 {
		p.found.Add("settings_ignored", "", "keys", strings.Join(l.Ignored, ", "))
	}
	if !p.refused(refuseFormer(l)) {
		addSigns(l, "", &p.found)
	}
	p.machine()
	if !p.running() {
		p.ports(ctx)
	}
	p.databases(ctx)
	p.cluster(ctx)
	return p.found.Sorted(p.set.Doctor.Skip)
}

type preflight struct {
	set   settings.Settings
	found doctor.Findings
}

// addStartupError adds a finding for err, which would abort startup, and reports whether err is
// non-nil.
func (p *preflight) refused(err error) bool {
	if err != nil {
		p.found.Add("settings_invalid", "", "error", err.Error())
	}
	return err != nil
}

func (p *preflight) machine() {
	dir := p.set.Data.Dir
	for !exists(dir) && filepath.Dir(dir) != dir { // use the nearest existing ancestor
		dir = filepath.Dir(dir)
	}
	m := machineOf(&p.set, "", dir)
	if t := p.set.TLS; (t.Enabled || t.GRPC) && t.CertFile != "" {
		m.Certificates = append(m.Certificates, doctor.Certificate{File: t.CertFile, KeyFile: t.KeyFile})
	}
	if t := p.set.Cluster.TLS; !p.set.Cluster.Standalone && t.CertFile != "" {
		m.Certificates = append(m.Certificates, doctor.Certificate{File: t.CertFile, KeyFile: t.KeyFile})
	}
	p.found.Machine(m)
}

// checkDataDirLocked reports whether another process has locked the data directory, and adds a
// finding if so.
func (p *preflight) running() bool {
	f, err := os.Open(filepath.Join(p.set.Data.Dir, "pharos.lock"))
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	held := errors.Is(lockFile(f), errHeld)
	if held {
		p.found.Add("data_in_use", "", "dir", p.set.Data.Dir, "holder", holder(f))
	}
	return held
}

func (p *preflight) ports(ctx context.Context) {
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
			p.found.Add("port_taken", "", "use", use, "port", strconv.Itoa(port), "error", err.Error())
		}
	}
	s := p.set.Server
	try("HTTP", "tcp", s.Bind, s.Port)
	try("gRPC", "tcp", s.Bind, s.GRPCPort())
	if !p.set.Cluster.Standalone {
		try("peer", "tcp", s.Bind, s.PeerPort())
	}
	if d := p.set.DNS; d.Enabled {
		try("DNS", "tcp", d.Bind, d.Port)
		try("DNS", "udp", d.Bind, d.Port)
	}
}

func (p *preflight) databases(ctx context.Context) {
	if file := filepath.Join(p.set.Data.Dir, databaseFile); persistence.Foreign(file) {
		p.found.Add("database_damaged", "", "file", file)
	}
	o, err := External(p.set)
	if p.refused(err) || !p.set.Storage.External() {
		return
	}
	states, err := persistence.PingExternal(ctx, o.Sources)
	if !p.refused(err) {
		o.Mirror = filepath.Join(p.set.Data.Dir, mirrorFile)
		p.refused(persistence.CheckLayout(ctx, o))
	}
	for _, s := range states {
		if s.Down != nil {
			p.found.Add("database_down", "", "host", s.Host, "error", s.Down.Error())
		}
	}
}

func (p *preflight) cluster(ctx context.Context) {
	if p.set.Cluster.Standalone {
		return
	}
	_, err := trust(p.set)
	p.refused(err)
	src, join, err := source(p.set)
	if p.refused(err) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 3*lookTime)
	defer cancel()
	members, err := src.Load(ctx)
	p.refused(err)
	p.found.Addresses(members)
	for _, m := range slices.Concat(members, join) {
		host, _, _ := net.SplitHostPort(m) // the member source has validated the address
		if _, err := net.DefaultResolver.LookupHost(ctx, host); err != nil {
			p.found.Add("member_name", m, "from", "this machine")
		}
	}
}

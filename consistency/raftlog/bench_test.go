package raftlog_test

import (
	"context"
	"io"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/consistency/peer/peertest"
	"github.com/pharos-registry/pharos/consistency/raftlog"
)

// payload is the data of each benchmark write.
var payload = make([]byte, 1024)

const writers = 256

// nopApplier discards commands, so that the benchmark measures only the log.
type nopApplier struct{ applied uint64 }

func (a *nopApplier) Apply(c []raftlog.Command) ([]raftlog.Answer, error) {
	a.applied = c[len(c)-1].Index
	return make([]raftlog.Answer, len(c)), nil
}
func (a *nopApplier) Applied() (uint64, error)       { return a.applied, nil }
func (*nopApplier) Snapshot() (io.ReadCloser, error) { return io.NopCloser(&io.LimitedReader{}), nil }

func (*nopApplier) Restore(r io.Reader) error            { _, err := io.Copy(io.Discard, r); return err }
func (*nopApplier) ApplyBatch(l []*raft.Log) (out []any) { return make([]any, len(l)) }

type nopFSM struct{ nopApplier }

func (*nopFSM) Apply(*raft.Log) any                 { return nil }
func (*nopFSM) Snapshot() (raft.FSMSnapshot, error) { return nil, raft.ErrNothingNewToSnapshot }
func (*nopFSM) Restore(rc io.ReadCloser) error      { return rc.Close() }

// BenchmarkApply compares this package with the Raft library at its defaults, using 1 KB writes
// from 256 writers. Compare only results from the same run.
func BenchmarkApply(b *testing.B) {
	b.Run("library", benchLibrary)
	b.Run("raftlog", benchRaftlog)
}

func benchLibrary(b *testing.B) {
	dir := b.TempDir()
	store, err := raftboltdb.NewBoltStore(filepath.Join(dir, "raft.db"))
	if err != nil {
		b.Fatal(err)
	}
	snaps, err := raft.NewFileSnapshotStore(dir, 1, io.Discard)
	if err != nil {
		b.Fatal(err)
	}
	c := raft.DefaultConfig()
	c.LocalID, c.Logger = "a", hclog.NewNullLogger()
	addr, trans := raft.NewInmemTransport("a")
	r, err := raft.NewRaft(c, &nopFSM{}, store, store, snaps, trans)
	if err != nil {
		b.Fatal(err)
	}
	if err := r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: addr}}}).Error(); err != nil {
		b.Fatal(err)
	}
	if !<-r.LeaderCh() {
		b.Fatal("no leader")
	}
	b.ReportAllocs()
	b.SetParallelism(writers / 2)
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if err := r.Apply(payload, time.Minute).Error(); err != nil {
				b.Error(err)
			}
		}
	})
	b.StopTimer()
	_ = r.Shutdown().Error()
	_ = store.Close()
}

func benchRaftlog(b *testing.B) {
	nw := peertest.NewNetwork()
	cred, err := peer.SharedSecret("benchmark")
	if err != nil {
		b.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	p, err := peer.New(peer.Options{Self: peer.Ident{ID: "a"}, Listen: host(1), Credentials: cred, Transport: nw.Host(host(1)), Logger: log})
	if err != nil {
		b.Fatal(err)
	}
	m, err := cluster.New(cluster.Options{ID: "a", Self: addr(1), Peer: p, Logger: log, Meta: func() cluster.Meta { return cluster.Meta{} }})
	if err != nil {
		b.Fatal(err)
	}
	n, err := raftlog.New(raftlog.Options{
		Dir: b.TempDir(), Peer: p, Members: m, Logger: log, Fatal: func(err error) { b.Error(err) },
		Appliers: map[raftlog.Kind]raftlog.Applier{raftlog.KindDB: &nopApplier{}}, ProposeTimeout: time.Minute,
	})
	if err != nil {
		b.Fatal(err)
	}
	ctx, cancel := context.WithCancel(b.Context())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	if _, err := n.Propose(ctx, raftlog.KindDB, 1, payload); err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	b.SetParallelism(writers / 2)
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, err := n.Propose(ctx, raftlog.KindDB, 1, payload); err != nil {
				b.Error(err)
			}
		}
	})
	b.StopTimer()
	cancel()
	if err := <-done; err != nil {
		b.Error(err)
	}
	_ = p.Close()
}

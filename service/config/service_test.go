package config_test

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/config"
)

// newService returns a loaded Service with its own database.
func newService(tb testing.TB, change ...func(*config.Options)) *config.Service {
	tb.Helper()
	db, err := persistence.Open(filepath.Join(tb.TempDir(), "pharos.db"))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := db.Close(); err != nil {
			tb.Error(err)
		}
	})
	return newServiceOn(tb, db, change...)
}

func newServiceOn(tb testing.TB, db *persistence.DB, change ...func(*config.Options)) *config.Service {
	tb.Helper()
	o := config.Options{
		Store: store.Plain(db), Log: slog.New(slog.DiscardHandler),
		MaxContent: 10 << 20, MaxGray: 10, CountUsage: true, Recount: time.Hour, RetentionDays: 30,
		Quotas:  persistence.Quotas{Cluster: 100_000, Group: 200, Tenant: 200, Percent: 100},
		MaxSize: 102_400, MaxAggrCount: 10_000, MaxAggrSize: 1024,
		SearchQueue: 4, SearchThreads: 2, SearchWait: time.Second,
	}
	for _, c := range change {
		c(&o)
	}
	s := config.New(o)
	if err := s.Load(context.Background()); err != nil {
		tb.Fatal(err)
	}
	return s
}

func publish(tb testing.TB, s *config.Service, p config.Publish) {
	tb.Helper()
	if err := s.Publish(context.Background(), p); err != nil {
		tb.Fatalf("publish %v: %v", p.Key, err)
	}
}

// read calls Service.Read and fails the test on an error.
func read(tb testing.TB, s *config.Service, k config.Key, ip, tag, known string) *config.Text {
	tb.Helper()
	c, err := s.Read(tb.Context(), k, ip, tag, known)
	if err != nil {
		tb.Fatalf("read %v: %v", k, err)
	}
	return c
}

// BenchmarkGetFromDisk measures reads that miss the content cache.
func BenchmarkGetFromDisk(b *testing.B) {
	s := newService(b, noCache)
	const n = 1000
	for i := range n {
		publish(b, s, config.Publish{Key: config.Key{Group: "g", DataID: strconv.Itoa(i)}, Content: strings.Repeat("k=v;", 256)})
	}
	b.ReportAllocs()
	var at atomic.Int64
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			k := config.Key{Group: "g", DataID: strconv.Itoa(int(at.Add(7) % n))}
			if c, err := s.Read(b.Context(), k, "10.0.0.1", "", ""); c == nil || err != nil {
				b.Error("nothing there")
			}
		}
	})
}

func BenchmarkGet(b *testing.B) {
	s := newService(b)
	publish(b, s, config.Publish{Key: app, Content: "a"})
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if c, err := s.Read(b.Context(), app, "10.0.0.1", "", ""); c == nil || err != nil {
				b.Error("nothing there")
			}
		}
	})
}

func BenchmarkPublish(b *testing.B) {
	s := newService(b)
	var n atomic.Int64
	b.ReportAllocs()
	b.SetParallelism(32)
	b.RunParallel(func(pb *testing.PB) {
		id := n.Add(1)
		for i := 0; pb.Next(); i++ {
			k := config.Key{Group: "G", DataID: fmt.Sprint("d", id, "-", i%100)}
			publish(b, s, config.Publish{Key: k, Content: fmt.Sprintf("%01024d", i)})
		}
	})
}

package naming_test

import (
	"fmt"
	"hash/maphash"
	"net/url"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
)

// registerMany registers n instances spread over the given number of services. It returns a
// function that looks up the i-th registration.
func registerMany(b *testing.B, s *naming.Service, n, services int) func(i int) *naming.Registration {
	b.Helper()
	all := make([]*naming.Registration, n)
	for i := range all {
		all[i] = reg(fmt.Sprintf("svc-%d", i%services), fmt.Sprintf("10.%d.%d.%d", i>>16, i>>8&255, i&255), 8000, meta(`{"v":"1"}`))
	}
	register(b, s, all...)
	return func(i int) *naming.Registration { return all[i%n] }
}

func BenchmarkRegisterAgain(b *testing.B) {
	s := start(b, "")
	at := registerMany(b, s, 10_000, 1_000)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if err := s.Register(b.Context(), at(i)); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkRegisterChanged(b *testing.B) {
	s := start(b, "")
	at := registerMany(b, s, 10_000, 1_000)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		r := *at(i)
		r.Weight = float64(1 + i/10_000%2)
		if err := s.Register(b.Context(), &r); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkBeat(b *testing.B) {
	s := start(b, "")
	at := registerMany(b, s, 100_000, 10_000)
	b.ReportAllocs()
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for i := 0; pb.Next(); i += 7 {
			r := at(i)
			if _, err := s.Beat(b.Context(), &naming.Beat{Key: r.Key, IP: r.IP, Port: r.Port}); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// BenchmarkFullBeat compares parsing a full heartbeat with recognizing it by checksum, the common
// case.
func BenchmarkFullBeat(b *testing.B) {
	const text = `{"port":8000,"ip":"10.0.0.1","weight":1.0,"serviceName":"DEFAULT_GROUP@@svc-1","cluster":"DEFAULT","metadata":{"preserved.register.source":"SPRING_CLOUD"},"scheduled":false,"period":5000,"stopped":false}`
	query := "serviceName=DEFAULT_GROUP%40%40svc-1&ip=10.0.0.1&port=8000&beat=" + url.QueryEscape(text)
	seed := maphash.MakeSeed()
	s := start(b, "")
	r := registerMany(b, s, 10, 10)(1)
	beat := naming.Beat{Key: r.Key, IP: r.IP, Port: r.Port}
	b.Run("parsed", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			full, err := naming.ParseBeat(text)
			if err != nil {
				b.Fatal(err)
			}
			again := beat
			again.Full, again.Sum = &full, maphash.String(seed, query)
			if _, err := s.Beat(b.Context(), &again); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("recognized", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			again := beat
			again.Sum = maphash.String(seed, query)
			if _, ok := s.BeatAgain(&again); !ok {
				b.Fatal("not recognized")
			}
		}
	})
}

func benchmarkList(b *testing.B, hosts int) {
	b.Helper()
	s := start(b, "")
	registerMany(b, s, hosts, 1)
	q := naming.List{Key: keyOf("svc-0")}
	b.ReportAllocs()
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if len(s.List(q).Body) < hosts*100 {
				b.Fatal("short")
			}
		}
	})
}

func BenchmarkList10(b *testing.B) { benchmarkList(b, 10) }

func BenchmarkList1000(b *testing.B) { benchmarkList(b, 1_000) }

// benchmarkPush measures the time from a change until the push payload is rendered.
func benchmarkPush(b *testing.B, hosts int) {
	b.Helper()
	s := start(b, "")
	at := registerMany(b, s, hosts, 1)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		r := *at(i)
		r.Weight = float64(2 + i/hosts%2)
		if err := s.Register(b.Context(), &r); err != nil {
			b.Fatal(err)
		}
		if len(s.PushData(r.Key, "", "")) < hosts*100 {
			b.Fatal("short")
		}
	}
}

func BenchmarkPushRender10(b *testing.B) { benchmarkPush(b, 10) }

func BenchmarkPushRender1000(b *testing.B) { benchmarkPush(b, 1_000) }

func BenchmarkPushRender10000(b *testing.B) { benchmarkPush(b, 10_000) }

// BenchmarkProvider measures a connection that registers many services, deregisters the older half
// and disconnects.
func BenchmarkProvider(b *testing.B) {
	const services = 50_000
	s := start(b, "")
	b.ReportAllocs()
	for b.Loop() {
		s.Connect("provider", "10.0.0.1")
		for i := range services {
			publishService(b, s, i)
		}
		for i := range services / 2 {
			if err := s.Withdraw(b.Context(), "provider", reg(fmt.Sprintf("s%d", i), "10.0.0.1", 80)); err != nil {
				b.Fatal(err)
			}
		}
		s.Disconnect("provider", false)
	}
}

func BenchmarkAppendHead(b *testing.B) {
	var buf [64]byte
	now := time.Now()
	b.ReportAllocs()
	for b.Loop() {
		_ = naming.AppendHead(buf[:0], now)
	}
}

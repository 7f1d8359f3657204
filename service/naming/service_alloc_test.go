package naming_test

import (
	"testing"

	"github.com/pharos-registry/pharos/service/naming"
)

// Each case builds its request on the stack, so that an argument that escapes is counted. The limits
// are the allocations of version 0.6.0.
func TestRegistrationAndHeartbeatAllocations(t *testing.T) {
	s, ctx := start(t, ""), t.Context()
	ephemeral, stored := reg("a", "10.0.0.1", 80), reg("b", "10.0.0.2", 80, persistent)
	register(t, s, ephemeral, stored)
	registerCopy := func(r naming.Registration) error { return s.Register(ctx, &r) }
	for _, tc := range []struct {
		name  string
		limit float64
		call  func() error
	}{
		{"repeated registration", 0, func() error { return registerCopy(*ephemeral) }},
		{"repeated persistent registration", 0, func() error { return registerCopy(*stored) }},
		{"changed registration", 2, func() error {
			ephemeral.Weight++
			return registerCopy(*ephemeral)
		}},
		{"heartbeat", 0, func() error {
			_, err := s.Beat(ctx, &naming.Beat{Key: ephemeral.Key, IP: ephemeral.IP, Port: ephemeral.Port})
			return err
		}},
		{"deregistration and new registration", 6, func() error {
			r := *ephemeral
			if err := s.Deregister(ctx, &r); err != nil {
				return err
			}
			return registerCopy(r)
		}},
	} {
		got := testing.AllocsPerRun(1000, func() {
			if err := tc.call(); err != nil {
				t.Fatal(err)
			}
		})
		t.Logf("%s: %v allocations", tc.name, got)
		if got > tc.limit {
			t.Errorf("%s: want at most %v allocations", tc.name, tc.limit)
		}
	}
}

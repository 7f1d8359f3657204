package naming_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// dryRunWrite is a write to a service that has an HTTP instance at 10.0.0.1 and a connected instance at 10.0.0.2.
type dryRunWrite struct {
	name       string
	isRecorded bool // by a preview
	do         func(context.Context, *naming.Service) error
}

func dryRunWrites() []dryRunWrite {
	k := keyOf("a")
	existing, connected, added := reg("a", "10.0.0.1", 80), reg("a", "10.0.0.2", 80), reg("a", "10.0.0.3", 80)
	return []dryRunWrite{
		{"register", true, func(ctx context.Context, s *naming.Service) error { return s.Register(ctx, added) }},
		{"register persistent", true, func(ctx context.Context, s *naming.Service) error {
			return s.Register(ctx, reg("b", "10.0.0.4", 80, persistent))
		}},
		{"deregister", true, func(ctx context.Context, s *naming.Service) error { return s.Deregister(ctx, existing) }},
		{"update", true, func(ctx context.Context, s *naming.Service) error {
			return s.Update(ctx, reg("a", "10.0.0.1", 80, disabled), naming.Said{Enabled: true})
		}},
		{"batch", true, func(ctx context.Context, s *naming.Service) error {
			_, err := s.Batch(ctx, &naming.Batch{Key: k, Metadata: `{"zone":"b"}`})
			return err
		}},
		{"heartbeat", false, func(ctx context.Context, s *naming.Service) error {
			_, err := s.Beat(ctx, &naming.Beat{Key: k, IP: added.IP, Port: added.Port, Full: &naming.BeatInfo{Weight: 1, Ephemeral: true}})
			return err
		}},
		{"publish", false, func(ctx context.Context, s *naming.Service) error {
			return s.PublishBatch(ctx, "conn", k, []naming.Registration{*added})
		}},
		{"withdraw", false, func(ctx context.Context, s *naming.Service) error { return s.Withdraw(ctx, "conn", connected) }},
		{"local switch", false, func(ctx context.Context, s *naming.Service) error {
			return s.SetSwitch(ctx, "pushCacheMillis", "20000", true)
		}},
		{"create service", false, func(ctx context.Context, s *naming.Service) error {
			return s.CreateService(ctx, &naming.Spec{Key: keyOf("b")})
		}},
	}
}

// TestDryRunsChangeNothing uses a writer that accepts every op, so only the service can stop a write.
func TestDryRunsChangeNothing(t *testing.T) {
	for _, w := range dryRunWrites() {
		t.Run(w.name, func(t *testing.T) {
			s := start(t, "")
			register(t, s, reg("a", "10.0.0.1", 80))
			s.Connect("conn", "10.0.0.2")
			if err := s.Publish("conn", keyOf("a"), []naming.Registration{*reg("a", "10.0.0.2", 80)}); err != nil {
				t.Fatal(err)
			}
			before := describeRegistry(t, s)
			w.checkDryRun(t, s, service.ForPreview)
			w.checkDryRun(t, s, service.ForProposal)
			if after := describeRegistry(t, s); after != before {
				t.Errorf("a dry run changed the registry from %s to %s", before, after)
			}
			ctx, _ := service.WithPlan(t.Context(), service.ForChangeSet, nil)
			if err := w.do(ctx, s); err != nil || describeRegistry(t, s) == before {
				t.Errorf("outside a dry run, the write failed or changed nothing: %v", err)
			}
		})
	}
}

// checkDryRun runs w directly in a dry run, and then in a change set that is planned within that dry run.
func (w dryRunWrite) checkDryRun(t *testing.T, s *naming.Service, purpose service.Purpose) {
	t.Helper()
	dry, plan := service.WithPlan(t.Context(), purpose, nil)
	nested, _ := service.WithPlan(dry, service.ForChangeSet, nil)
	wantErr, wantOps := service.ErrDryRun, 0
	if w.isRecorded && purpose == service.ForPreview {
		wantErr, wantOps = nil, 2
	}
	for _, ctx := range []context.Context{dry, nested} {
		if err := w.do(ctx, s); !errors.Is(err, wantErr) {
			t.Errorf("purpose %d: got error %v, want %v", purpose, err, wantErr)
		}
	}
	ops := 0
	for _, all := range plan.InstanceWrites() {
		ops += len(all)
	}
	if ops != wantOps {
		t.Errorf("purpose %d: the plan has %d instance writes, want %d", purpose, ops, wantOps)
	}
}

func describeRegistry(t *testing.T, s *naming.Service) string {
	t.Helper()
	return fmt.Sprint(list(t, s, naming.List{Key: keyOf("a")}), s.View(keyOf("b")).Exists, *s.Switches())
}

package node

import (
	"context"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/internal/remote"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/monitoring/notify"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/silent"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// Each call receives a context without a deadline, so it must apply its own timeout.
func TestCallsToUnresponsiveServersTimeOut(t *testing.T) {
	need.Long(t) // the timeouts elapse in real time
	t.Parallel()
	rule, err := egress.New([]string{egress.Loopback}, nil)
	st.Must(t, err)
	notifying := func(kind, scheme string) func(*testing.T, string) func(context.Context) error {
		return func(_ *testing.T, address string) func(context.Context) error {
			return func(ctx context.Context) error {
				return notify.Sender{Rule: rule}.Send(ctx, &notify.Target{Type: kind, URL: scheme + address}, notify.Message{})
			}
		}
	}
	for name, prepare := range map[string]func(t *testing.T, address string) func(context.Context) error{
		"chat webhook": notifying(notify.DingTalk, "http://"),
		"mail server":  notifying(notify.Mail, "smtp://"),
		"address server": func(t *testing.T, address string) func(context.Context) error {
			t.Helper()
			set := settings.Default()
			host, port, _ := net.SplitHostPort(address)
			set.Outbound.Allow, set.Cluster.Address.Domain = []string{egress.Loopback}, host
			set.Cluster.Address.Port, _ = strconv.Atoi(port)
			source, err := peering.AddressServerSource(set)
			st.Must(t, err)
			return func(ctx context.Context) error { _, err := source.Load(ctx); return err }
		},
		"identity provider": func(t *testing.T, address string) func(context.Context) error {
			t.Helper()
			set := shopSettings(t.TempDir())
			set.Outbound.Allow, set.Auth.OIDC.Issuer, set.Auth.OIDC.ClientID = []string{egress.Loopback}, "http://"+address, "pharos"
			set.Auth.SystemType = "oidc"
			f := openShopNode(t, set)
			f.run(f.auth.service.FollowProvider)
			return func(ctx context.Context) error {
				_, _, err := f.auth.service.BeginLogin(ctx, "http://127.0.0.1/callback", "/")
				return err
			}
		},
		"migration source": func(_ *testing.T, address string) func(context.Context) error {
			return func(ctx context.Context) error {
				_, err := remote.Open(ctx, remote.Endpoint{Address: "http://" + address + "/nacos", Timeout: time.Second})
				return err
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			silent.EachHTTP(t, func(t *testing.T, address string) {
				t.Helper()
				call, result, start := prepare(t, address), make(chan error, 1), time.Now()
				go func() { result <- call(t.Context()) }()
				if err := wait.Receive(t, "the call ends", result); err == nil || time.Since(start) < time.Second {
					t.Errorf("got %v after %s, want a timeout", err, time.Since(start))
				}
			})
		})
	}
}

package demo_test

import (
	"log/slog"
	"net/url"
	"slices"
	"testing"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/cmd/internal/demo"
	"github.com/pharos-registry/pharos/cmd/internal/devserver"
	"github.com/pharos-registry/pharos/test/support/wait"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The browser test follows the quick start. This test covers what a user may try beyond it.
func TestOrdersFollowsItsConfig(t *testing.T) {
	ctx := t.Context()
	s, err := devserver.Start(ctx, devserver.Options{SampleData: true})
	must(t, err)
	defer func() { must(t, s.Close()) }()
	stop, err := demo.Start(ctx, s.URL, s.GRPCAddr, slog.New(slog.DiscardHandler))
	must(t, err)
	defer stop()
	c, err := client.New(client.Options{Server: s.URL})
	must(t, err)

	healthy := func() int {
		all, err := c.Instances(ctx, client.ServiceKey{Group: "DEFAULT_GROUP", Name: "orders"}, "")
		must(t, err)
		return len(slices.DeleteFunc(all, func(in client.Instance) bool { return !in.Healthy }))
	}
	key := client.ConfigKey{Group: "DEFAULT_GROUP", DataID: "orders.yaml"}
	publish := func(content string, want int) {
		must(t, c.PublishConfig(ctx, client.Config{ConfigKey: key, Content: content}, ""))
		wait.Equal(t, "healthy instances with "+content, want, healthy)
	}
	wait.Equal(t, "healthy instances after startup", 4, healthy)
	publish("datasource: {pool: many}", 0)
	publish("datasource: {pool: 1}", 4)
	current, err := c.Config(ctx, key)
	must(t, err)
	must(t, c.DeleteConfig(ctx, key, current.MD5, client.Consent{}))
	wait.Equal(t, "healthy instances without the config", 0, healthy)

	_, err = c.Download(ctx, "/v2/core/loader/reloadCurrent", url.Values{"count": {"0"}}) // disconnects every client
	must(t, err)
	publish("datasource: {pool: '2'}", 4)
}

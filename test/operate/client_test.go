package operate

import (
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"testing"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/test/support/server"
)

// longTTLMetadata is the metadata of an instance that needs no heartbeats for an hour.
const longTTLMetadata = "preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestClient tests cmd/client against a real server.
func TestClient(t *testing.T) {
	t.Parallel()
	const password = "first password"
	s := server.Start(t, server.Options{Settings: map[string]string{"pharos.auth.admin.password": password}})
	c, err := client.New(client.Options{Server: s.URL("/"), User: "nacos", Password: password})
	must(t, err)
	ctx := t.Context()
	send := func(t *testing.T, method, path string) {
		t.Helper()
		r, err := http.NewRequestWithContext(ctx, method, s.URL(path), http.NoBody)
		must(t, err)
		resp, err := http.DefaultClient.Do(r)
		if err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusOK {
			t.Fatal(path, resp, err)
		}
	}

	t.Run("configs", func(t *testing.T) {
		k := client.ConfigKey{Group: "G", DataID: "app"}
		must(t, c.PublishConfig(ctx, client.Config{ConfigKey: k, Content: "1", Type: "yaml", App: "shop", Desc: "about", Tags: "x"}, ""))
		first, err := c.Config(ctx, k)
		must(t, err)
		next := client.Config{ConfigKey: k, Content: " a&b=%+ 配置\r\n"}
		must(t, c.PublishConfig(ctx, next, first.MD5))
		if e, ok := errors.AsType[*client.Error](c.PublishConfig(ctx, *first, first.MD5)); !ok || e.Code != 20005 {
			t.Errorf("a stale digest: %v", e)
		}
		got, err := c.Config(ctx, k)
		must(t, err)
		if got.Content != next.Content || got.Type != "yaml" || got.App != "shop" || got.Desc != "about" || got.Tags != "x" {
			t.Errorf("after a change of the content: %+v", got)
		}
		must(t, c.DeleteConfig(ctx, k, got.MD5, client.Consent{}))
		if _, err := c.Config(ctx, k); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("a removed config: %v", err)
		}
	})

	t.Run("lists", func(t *testing.T) {
		for port := range 501 { // more than one page
			send(t, http.MethodPost, "/v1/ns/instance?metadata="+longTTLMetadata+"&serviceName=a.b&ip=127.0.0.1&port="+strconv.Itoa(port+1))
		}
		send(t, http.MethodPost, "/v1/ns/instance?metadata="+longTTLMetadata+"&serviceName=a.b&ip=127.0.0.2&port=1&clusterName=east")
		send(t, http.MethodPost, "/v1/ns/service?serviceName=axb")
		for _, x := range []struct {
			service, cluster string
			want             int
			err              error
		}{{"a.b", "", 502, nil}, {"a.b", "east", 1, nil}, {"axb", "", 0, nil}, {"absent", "", 0, client.ErrNotFound}} {
			if got, err := c.Instances(ctx, client.ServiceKey{Name: x.service}, x.cluster); len(got) != x.want || !errors.Is(err, x.err) {
				t.Errorf("%+v: %d instances, %v", x, len(got), err)
			}
		}
		if got, err := c.Services(ctx, client.ServiceKey{Name: ".b"}); err != nil || len(got) != 1 || got[0].Instances != 502 {
			t.Errorf("services with .b: %+v, %v", got, err)
		}
	})

	t.Run("a change keeps the other values", func(t *testing.T) {
		send(t, http.MethodPost, "/v1/ns/instance?serviceName=orders&ip=127.0.0.1&port=1&metadata=zone%3Da,"+longTTLMetadata)
		k := client.ServiceKey{Name: "orders"}
		stale, err := c.Instances(ctx, k, "")
		must(t, err)
		for _, change := range []client.InstanceChange{{Enabled: new(false)}, {Weight: new(3.0)}, {}} {
			must(t, c.SetInstance(ctx, k, stale[0], change))
		}
		if got, err := c.Instances(ctx, k, ""); err != nil || got[0].Enabled || got[0].Weight != 3 || got[0].Metadata["zone"] != "a" {
			t.Errorf("%+v, %v", got, err)
		}
	})

	t.Run("logs in again", func(t *testing.T) {
		_, err := c.Namespaces(ctx)
		must(t, err)
		// Setting a password revokes the user's tokens.
		send(t, http.MethodPut, "/v3/auth/user?"+url.Values{"username": {"nacos"}, "password": {password}, "newPassword": {password}}.Encode())
		_, err = c.Namespaces(ctx)
		must(t, err)
	})
}

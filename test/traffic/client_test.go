//go:build linux

package traffic

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/server"
)

// client listens to one config from its own IP address, as an SDK of the given major version does.
type client struct {
	ip         string
	generation int
	content    atomic.Pointer[string]
	changes    atomic.Int64 // number of content changes
}

func (c *client) currentContent() string {
	if s := c.content.Load(); s != nil {
		return *s
	}
	return ""
}

func (c *client) setContent(content string) {
	if content != c.currentContent() {
		c.changes.Add(1)
		c.content.Store(&content)
	}
}

func (c *client) dialer() *net.Dialer {
	return &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(c.ip)}}
}

// follow listens to the config on s until ctx is canceled or a call fails.
func (c *client) follow(ctx context.Context, s *server.Server) error {
	if c.generation == 1 {
		return c.poll(ctx, s)
	}
	dial := func(ctx context.Context, to string) (net.Conn, error) { return c.dialer().DialContext(ctx, "tcp", to) }
	conn, err := grpcclient.New("127.0.0.1:"+strconv.Itoa(s.Port+1000), grpcclient.Options{Dial: dial, IP: c.ip})
	if err != nil {
		return err
	}
	return errors.Join(c.stream(ctx, conn), conn.Close())
}

func call(ctx context.Context, httpClient *http.Client, method, address string, form url.Values) (string, error) {
	r, err := http.NewRequestWithContext(ctx, method, address+"?"+form.Encode(), http.NoBody)
	if err != nil {
		return "", err
	}
	r.Header.Set("Long-Pulling-Timeout", "600000") // so that only a notification ends a poll
	r.Header.Set("X-Console", "1")
	res, err := httpClient.Do(r)
	if err != nil {
		return "", err
	}
	defer func() { _ = res.Body.Close() }()
	b, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %d %s", address, res.StatusCode, b)
	}
	return string(b), err
}

func (c *client) poll(ctx context.Context, s *server.Server) error {
	httpClient := &http.Client{Transport: &http.Transport{DialContext: c.dialer().DialContext}}
	defer httpClient.CloseIdleConnections()
	for {
		held := url.Values{"Listening-Configs": {"app\x02G\x02" + config.Digest(c.currentContent()) + "\x01"}}
		if _, err := call(ctx, httpClient, http.MethodPost, s.URL("/v1/cs/configs/listener"), held); err != nil {
			return err
		}
		content, err := call(ctx, httpClient, http.MethodGet, s.URL("/v1/cs/configs"), url.Values{"dataId": {"app"}, "group": {"G"}})
		if err != nil {
			return err
		}
		c.setContent(content)
	}
}

func (c *client) stream(ctx context.Context, conn *grpcclient.Client) error {
	sdk, tenant := grpcclient.Java2, ""
	if c.generation == 3 {
		sdk, tenant = `"clientVersion":"Nacos-Java-Client:v3.0.3","abilityTable":{"fuzzyWatch":true,"lock":true}`, "public"
	}
	stream, err := conn.SetUp(ctx, grpcclient.Setup{Module: "config", Labels: map[string]string{"app_generation": strconv.Itoa(c.generation)}, SDK: sdk})
	if err != nil {
		return err
	}
	for {
		if err := c.catchUp(ctx, conn, `"dataId":"app","group":"G","tenant":"`+tenant+`"`); err != nil {
			return err
		}
		push, err := stream.Next()
		if err != nil {
			return err
		}
		stream.Ack(push)
	}
}

// catchUp sends listen requests and fetches the config until the server reports no further change.
func (c *client) catchUp(ctx context.Context, conn *grpcclient.Client, name string) error {
	for {
		listen := `{"listen":true,"configListenContexts":[{` + name + `,"md5":"` + config.Digest(c.currentContent()) + `"}]}`
		response, err := conn.Call(ctx, "ConfigBatchListenRequest", listen, nil)
		if err != nil || strings.Contains(string(response.Body), `"changedConfigs":[]`) {
			return err
		}
		if response, err = conn.Call(ctx, "ConfigQueryRequest", `{`+name+`}`, nil); err != nil {
			return err
		}
		var found struct{ Content string }
		if json.Unmarshal(response.Body, &found) != nil || found.Content == "" {
			return fmt.Errorf("a read was answered with %s", response.Body)
		}
		c.setContent(found.Content)
	}
}

package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

// openRnacos starts r-nacos, a Rust implementation of the Nacos protocols, with default settings.
func (b *bench) openRnacos(ctx context.Context) (*target, error) {
	c, err := b.deployRnacos(ctx, 1, false)
	if err != nil {
		return nil, err
	}
	return c.nodes[0], nil
}

// deployRnacos starts r-nacos on n nodes. Version 0.8.8 sometimes starts in a state where it
// accepts publishes but stores nothing. That would inflate its results, so the startup is retried.
func (b *bench) deployRnacos(ctx context.Context, n int, withAuth bool) (c *deployment, err error) {
	for range 4 {
		c = new(deployment)
		c.stop = func() {
			for _, t := range c.nodes {
				t.stop()
			}
		}
		if err = b.startRnacos(ctx, c, n, withAuth); err == nil {
			return c, nil
		}
		c.stop()
		if ctx.Err() != nil {
			break
		}
		progress("r-nacos failed to start: %v", err)
	}
	return nil, err
}

func (b *bench) startRnacos(ctx context.Context, c *deployment, n int, withAuth bool) (err error) {
	for i := range n {
		settings := []string{"RNACOS_RAFT_NODE_ID=" + strconv.Itoa(i+1)}
		if i > 0 {
			settings = append(settings, "RNACOS_RAFT_JOIN_ADDR=127.0.0.1:"+strconv.Itoa(c.nodes[0].port+1000))
		}
		if withAuth {
			settings = append(settings, "RNACOS_ENABLE_OPEN_API_AUTH=true", "RNACOS_CONSOLE_ENABLE_CAPTCHA=false", "RNACOS_INIT_ADMIN_PASSWORD="+benchPassword,
				"RNACOS_API_LOGIN_ONE_MINUTE_LIMIT=1000000") // processes share an account
		}
		t, err := b.rnacosNode(ctx, settings)
		if err != nil {
			return err
		}
		c.nodes = append(c.nodes, t)
		pause(ctx, 2*time.Second) // it reports ready before Raft has started
	}
	if withAuth {
		if c.token, err = createRnacosUser(ctx, c.nodes[0]); err != nil {
			return err
		}
	}
	return checkReplication(ctx, c)
}

func (b *bench) rnacosNode(ctx context.Context, settings []string) (*target, error) {
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "rnacos-bench-")
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	rpc := strconv.Itoa(port + 1000)
	t, err := launch(ctx, "r-nacos", port, filepath.Join(dir, "log"), "/usr/bin/env", append(settings, "RNACOS_SDK_HOST=127.0.0.1",
		"RNACOS_HTTP_PORT="+strconv.Itoa(port), "RNACOS_GRPC_PORT="+rpc, "RNACOS_HTTP_CONSOLE_PORT="+strconv.Itoa(port+1001),
		"RNACOS_RAFT_NODE_ADDR=127.0.0.1:"+rpc, "RNACOS_DATA_DIR="+filepath.Join(dir, "data"), "RUST_LOG=warn", b.rnacos)...)
	if err != nil {
		_ = os.RemoveAll(dir)
		return nil, err
	}
	t.stop = func() {
		t.kill() // a graceful shutdown takes seconds
		_ = os.RemoveAll(dir)
	}
	return t, nil
}

// checkReplication checks that a config published on each node is served by the next node.
func checkReplication(ctx context.Context, c *deployment) error {
	one := dataset(len(c.nodes))
	for i, t := range c.nodes {
		if err := callOnce(ctx, t.host, one.configSeed().httpRequest(t.host, c.token, i)); err != nil {
			return fmt.Errorf("publish: %w", err)
		}
		next := c.nodes[(i+1)%len(c.nodes)]
		if _, err := next.pollUntil(ctx, time.Now(), one.httpRead().httpRequest(next.host, c.token, i), "k=v;"); err != nil {
			return fmt.Errorf("the published config was not stored: %w", err)
		}
	}
	return nil
}

func rnacosConsole(t *target) string {
	return "http://127.0.0.1:" + strconv.Itoa(t.port+1001) + "/rnacos/api/console"
}

// logInToRnacosConsole returns a session token of the administrator.
func logInToRnacosConsole(ctx context.Context, t *target) (string, error) {
	var session struct{ Data struct{ Token string } }
	admin := url.Values{"username": {"admin"}, "password": {base64.StdEncoding.EncodeToString([]byte(benchPassword))}}
	if err := postForm(ctx, rnacosConsole(t)+"/login/login", admin, nil, &session); err != nil {
		return "", err
	}
	if session.Data.Token == "" {
		return "", errors.New("the r-nacos console rejected the administrator's login")
	}
	return session.Data.Token, nil
}

// createRnacosUser creates a developer account through the r-nacos console, and returns its token.
func createRnacosUser(ctx context.Context, t *target) (string, error) {
	session, err := logInToRnacosConsole(ctx, t)
	if err != nil {
		return "", err
	}
	if _, err := createRnacosAccount(ctx, t, session, benchUser); err != nil {
		return "", err
	}
	return logIn(ctx, t, benchUser)
}

// createRnacosAccount creates a developer account, and returns its login form.
func createRnacosAccount(ctx context.Context, t *target, session, name string) (url.Values, error) {
	developer := url.Values{"username": {name}, "password": {benchPassword}, "roles": {"1"}}
	return developer, postForm(ctx, rnacosConsole(t)+"/user/add", developer, map[string]string{"Token": session}, nil)
}

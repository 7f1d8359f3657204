package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// startOnMySQL starts three nodes that enforce authentication, on their own MySQL server. r-nacos
// supports only its embedded storage.
func (b *bench) startOnMySQL(ctx context.Context, p serverKind) (*deployment, error) {
	if p == kindRnacos {
		return b.deployRnacos(ctx, clusterSize, true)
	}
	resource := ":*:*"
	c, err := withDatabase(ctx, b.startMySQL, func(db *database) (*deployment, error) {
		if p == kindNacos {
			resource = "*:*:*" // the SDK names the default namespace both "" and "public"
			return b.deployNacosCluster(ctx, db)
		}
		return b.withArgs(authOnArgs, db.args).startClustered(ctx, p)
	})
	if err != nil {
		return nil, err
	}
	c.token, err = createUser(ctx, c.nodes[0], resource)
	for i := 0; i < len(c.nodes) && err == nil; i++ {
		t := c.nodes[i]
		// Nacos caches permissions, so a node may deny the new user at first.
		err = retry(ctx, func() error { return callOnce(ctx, t.host, dataset(1).configSeed().httpRequest(t.host, c.token, 0)) })
		err = errors.Join(err, checkAuthEnforced(ctx, t))
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// nginxConfig is a bare proxy_pass in one process, with enough connections for a fleet. It logs no
// requests, because they contain tokens.
const nginxConfig = `daemon off; master_process off; pid nginx.pid; error_log stderr;
events { worker_connections 65536; }
http {
	access_log off;
	client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
	upstream nodes { server %s; }
	server { listen 127.0.0.1:%d backlog=4096; error_log /dev/null; location / { proxy_pass http://nodes; %s } }
}`

// startBehindNginx is like startOnMySQL, with nginx in front of the nodes.
func (b *bench) startBehindNginx(ctx context.Context, p serverKind) (*deployment, error) {
	c, err := b.startOnMySQL(ctx, p)
	if err != nil {
		return nil, err
	}
	extra := ""
	if p == kindRnacos { // it rejects an HTTP/1.0 POST without a body, which is how the SDK registers
		extra = "proxy_http_version 1.1;"
	}
	proxy, err := startNginx(ctx, hostsOf(c.nodes), extra)
	if err != nil {
		c.close()
		return nil, err
	}
	c.proxies = []*target{proxy}
	return c, nil
}

func startNginx(ctx context.Context, hosts []string, extra string) (t *target, err error) {
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "nginx-bench-")
	if err != nil {
		return nil, fmt.Errorf("create the nginx directory: %w", err)
	}
	err = os.WriteFile(filepath.Join(dir, "nginx.conf"), fmt.Appendf(nil, nginxConfig, strings.Join(hosts, "; server "), port, extra), 0o600)
	if err == nil {
		t, err = launch(ctx, "nginx", port, filepath.Join(dir, "log"), "nginx", "-p", dir, "-c", "nginx.conf")
	}
	if err != nil {
		_ = os.RemoveAll(dir)
		return nil, err
	}
	t.stop = func() {
		t.kill()
		_ = os.RemoveAll(dir)
	}
	return t, nil
}

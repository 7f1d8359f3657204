package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/cmd/settings"
)

// checkReady is a health check for container images without curl. It accepts the server's flags. A
// failed check exits with status 1, even for invalid settings, because Docker accepts no other
// failure status.
func checkReady(ctx context.Context, c *cli.Call) error {
	l, err := settings.Load(serverArgs(c), c.Env)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, localURL(&l.Settings)+"/v1/console/health/readiness", nil)
	if err != nil {
		return err
	}
	direct := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}} //nolint:gosec // certificates rarely name loopback, and no secret is sent
	resp, err := direct.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("the server is unreachable: %w", err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		reason, _ := io.ReadAll(io.LimitReader(resp.Body, 512)) // best effort; the status is enough
		return fmt.Errorf("the server is not ready: %s: %s", resp.Status, reason)
	}
	return nil
}

// localURL returns the URL of the local server that runs with these settings.
func localURL(s *settings.Settings) string {
	scheme, host := "http", s.Server.Bind
	if s.TLS.Enabled {
		scheme = "https"
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}
	return scheme + "://" + net.JoinHostPort(host, strconv.Itoa(s.Server.Port)) + s.Server.ContextPath
}

package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

const (
	readinessTimeout = 10 * time.Second
	maxClientSkew    = 30 * time.Second
	notReadyPrefix   = "server is not ready: " // precedes the reason in a readiness response
)

// FromOutside checks the connection from this machine to a server, and adds the server's own
// report, which fetch retrieves. If the server is down or rejects the request, FromOutside reports
// what a client can observe.
func FromOutside(ctx context.Context, c *http.Client, server *url.URL, fetch func(context.Context) (Report, error)) Report {
	r := Report{At: time.Now().UnixMilli(), Examined: []string{}, Skipped: []string{}}
	var found Findings
	if unready, reached := found.probeReadiness(ctx, c, server); reached {
		if serverReport, err := fetch(ctx); err == nil {
			r, found = serverReport, append(found, serverReport.Findings...)
		} else {
			found.Add("not_examined", server.Host, "error", strings.TrimRight(err.Error(), ".!"))
			if unready != "" {
				found.Add("not_ready", server.Host, "error", unready)
			}
		}
	}
	r.Findings = found.Sorted(r.Skipped)
	return r
}

// probeReadiness requests the readiness endpoint, which needs no authentication, and adds a finding
// for each connection or clock problem. It returns the reason if the server is not ready, and
// whether a Pharos server responded.
func (list *Findings) probeReadiness(ctx context.Context, c *http.Client, server *url.URL) (unready string, reached bool) {
	sent := time.Now()
	a, err := httpGet(ctx, c, server.JoinPath("v1/console/health/readiness").String())
	_, unready, _ = strings.Cut(a.body, notReadyPrefix)
	switch {
	case err != nil:
		list.diagnoseConnectionError(ctx, server, err)
	case a.status == http.StatusBadRequest && strings.Contains(a.body, "HTTPS"): // Go and nginx respond like this to plain HTTP on a TLS port
		list.Add("wrong_scheme", server.Host, "scheme", "plain HTTP", "other", "https")
	case a.status == http.StatusTooManyRequests:
		list.Add("connections_refused", server.Host)
	case a.status >= http.StatusBadGateway && unready == "":
		list.Add("server_down", server.Host, "error", "a proxy returned HTTP status "+strconv.Itoa(a.status))
	case a.body != "OK" && unready == "":
		list.Add("wrong_path", server.Host, "path", cmp.Or(server.Path, "/"), "status", strconv.Itoa(a.status))
	default:
		if d := offsetFromInterval(a.date, sent, time.Now()).Abs(); !a.date.IsZero() && d > maxClientSkew {
			list.Add("client_clock", server.Host, "offset", d.Round(time.Second).String())
		}
		// An address without a port is assumed to be an ingress for browsers, which SDKs do not
		// use.
		if server.Port() != "" && probePort(ctx, new(net.Dialer).DialContext, offsetAddress(server.Host, portOffset)) != nil {
			list.Add("grpc_unreachable", server.Host, "port", offsetPort(server.Host, portOffset))
		}
		return strings.TrimRight(unready, ";\n"), true
	}
	return "", false
}

func (list *Findings) diagnoseConnectionError(ctx context.Context, server *url.URL, err error) {
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err
	}
	var op string
	if e, ok := errors.AsType[*net.OpError](err); ok {
		op = e.Op
	}
	switch {
	case hasErrorType[*net.DNSError](err):
		list.Add("server_name", server.Host, "host", server.Hostname())
	case hasErrorType[*tls.CertificateVerificationError](err), op == "remote error":
		list.Add("tls_refused", server.Host, "error", err.Error())
	case op == "dial", op == "proxyconnect", errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		list.Add("server_down", server.Host, "error", err.Error())
	case isAtConnectionLimit(ctx, server):
		list.Add("connections_refused", server.Host)
	case errors.Is(err, http.ErrSchemeMismatch):
		list.Add("wrong_scheme", server.Host, "scheme", "TLS", "other", "http")
	default:
		list.Add("wrong_port", server.Host)
	}
}

// isAtConnectionLimit reports whether a server is rejecting new connections. Such a server sends a
// plaintext 429 response before any request, which an HTTP client may mistake for another protocol.
func isAtConnectionLimit(ctx context.Context, server *url.URL) bool {
	const rejection = "HTTP/1.1 429"
	c, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp", net.JoinHostPort(server.Hostname(), cmp.Or(server.Port(), server.Scheme)))
	if err != nil {
		return false
	}
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(time.Second))
	greeting, _ := io.ReadAll(io.LimitReader(c, int64(len(rejection))))
	return string(greeting) == rejection
}

type httpResponse struct {
	status int
	body   string
	date   time.Time // zero if the Date header is missing
}

func httpGet(ctx context.Context, c *http.Client, address string) (httpResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, readinessTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		return httpResponse{}, err
	}
	resp, err := c.Do(req)
	if err != nil {
		return httpResponse{}, err
	}
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxParamLength)) // a rejection may end with a connection reset
	date, _ := http.ParseTime(resp.Header.Get("Date"))
	return httpResponse{resp.StatusCode, string(body), date}, resp.Body.Close()
}

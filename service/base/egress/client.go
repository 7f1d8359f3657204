package egress

import (
	"context"
	"crypto/tls"
	"net/http"
	"net/url"
	"time"
)

// ClientOptions configures an outbound HTTP client. A zero timeout means no limit.
type ClientOptions struct {
	Connect time.Duration // timeout for connecting, and separately for the TLS handshake
	Answer  time.Duration // timeout for the response headers
	Timeout time.Duration // timeout for the whole request
	Idle    time.Duration // how long an idle connection is kept; zero disables keep-alives
	TLS     *tls.Config

	Proxy     func(*http.Request) (*url.URL, error)                                // with a proxy, the egress rule checks the proxy's address instead of the destination
	Tunnelled func(context.Context, *url.URL, *http.Request, *http.Response) error // called with the proxy's response to CONNECT
}

// maxHeaderBytes limits the size of response headers.
const maxHeaderBytes = 16 << 10

// Client returns an HTTP client for outbound requests. It connects only to addresses that r allows
// and does not follow redirects.
//
// Every request carries a Via header. Users choose some destinations, so a server that trusts local
// requests, including this server, must be able to detect that a request was relayed.
func (r Rule) Client(o ClientOptions) *http.Client {
	return &http.Client{
		Transport: viaTransport{&http.Transport{
			DialContext: r.Dialer(o.Connect).DialContext, TLSClientConfig: o.TLS, TLSHandshakeTimeout: o.Connect,
			ResponseHeaderTimeout: o.Answer, MaxResponseHeaderBytes: maxHeaderBytes, DisableCompression: true,
			DisableKeepAlives: o.Idle == 0, IdleConnTimeout: o.Idle, Proxy: o.Proxy, OnProxyConnectResponse: o.Tunnelled,
		}},
		Timeout:       o.Timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

type viaTransport struct{ *http.Transport }

func (t viaTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context()) // a RoundTripper must not change its argument
	req.Header.Add("Via", "1.1 pharos")
	return t.Transport.RoundTrip(req)
}

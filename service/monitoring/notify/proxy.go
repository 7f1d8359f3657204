package notify

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"time"
)

// lookupTimeout limits the local DNS lookup of a proxied destination. It is short, so that most of
// the send timeout remains for the proxy if DNS does not respond.
const lookupTimeout = 2 * time.Second

// proxyFor returns the proxy for a chat bot request. The dialer sees only the proxy's address, so
// the destination is checked against the rule here. A name that does not resolve locally is passed
// to the proxy, because networks that need a proxy often cannot resolve public names.
func (s Sender) proxyFor(req *http.Request) (*url.URL, error) {
	for _, a := range resolveHost(req.Context(), req.URL.Hostname()) {
		if err := s.Rule.Judge(a); err != nil {
			return nil, err
		}
	}
	return s.Proxy, nil
}

func resolveHost(ctx context.Context, host string) []netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	all, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	return all
}

func checkConnectResponse(_ context.Context, _ *url.URL, _ *http.Request, resp *http.Response) error {
	if resp.StatusCode != http.StatusOK {
		return statusError("the proxy", resp)
	}
	return nil
}

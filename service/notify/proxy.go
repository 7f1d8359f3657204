package notify

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"time"
)

// lookupTime leaves most of an attempt to the proxy where no name server answers.
const lookupTime = 2 * time.Second

// proxy returns the proxy for a request to a chat. The dialer sees only the proxy's address, so
// the chat's is judged here. A name that does not resolve here is left to the proxy, as networks
// that need one seldom resolve the names of the internet.
func (s Sender) proxy(req *http.Request) (*url.URL, error) {
	for _, a := range addresses(req.Context(), req.URL.Hostname()) {
		if err := s.Rule.Judge(a); err != nil {
			return nil, err
		}
	}
	return s.Proxy, nil
}

func addresses(ctx context.Context, host string) []netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	all, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	return all
}

func tunnelled(_ context.Context, _ *url.URL, _ *http.Request, resp *http.Response) error {
	if resp.StatusCode != http.StatusOK {
		return statusError("the proxy", resp)
	}
	return nil
}

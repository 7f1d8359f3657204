package egress

import (
	"net/http"
	"time"
)

// Client returns the client for HTTP requests that the server itself makes. It follows no
// redirects, and a timeout of zero is none.
//
// Its requests have a Via header. Callers choose where some of them go, and a server that
// trusts requests from its own machine, this one included, must see that they are relayed.
func Client(t *http.Transport, timeout time.Duration) *http.Client {
	return &http.Client{
		Transport:     relay{t},
		Timeout:       timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

type relay struct{ *http.Transport }

func (r relay) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context()) // a RoundTripper must not change its argument
	req.Header.Add("Via", "1.1 pharos")
	return r.Transport.RoundTrip(req)
}

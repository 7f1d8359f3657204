package accounts

import (
	"net/url"
	"strings"

	"github.com/pharos-registry/pharos/middleware"
)

// warnIfHostRewritten logs a warning if the console URL that the page reported has a different host
// than the URL derived from the request. The redirect URI is then wrong, and only the identity
// provider reports the failure. Requests with a Sec-Fetch-Site header are not checked.
func (h *ssoHandlers) warnIfHostRewritten(q *middleware.Request, reported, derived string) {
	page, err := url.Parse(reported)
	if err != nil || page.Host == "" || q.Header("Sec-Fetch-Site") != "" {
		return
	}
	if server, err := url.Parse(derived); err == nil && !strings.EqualFold(page.Host, server.Host) {
		h.Guard.WarnHostMismatch(q, page.Scheme+"://"+page.Host)
	}
}

package agent

import (
	"context"
	"net/netip"
	"strings"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/naming/health"
)

// checkPing passes if host replies to a ping. The server's default outbound rules apply.
func checkPing(ctx context.Context, host string) error {
	def := settings.Default().Outbound
	rule, err := egress.New(def.Allow, def.Deny)
	if err != nil {
		return err
	}
	return health.Echo(ctx, rule, host).Err
}

// isHost reports whether text is an IP address or host name without a port. It rejects "true" and
// "false", because YAML also decodes "ping: true" into a string.
func isHost(text string) bool {
	if _, err := netip.ParseAddr(text); err == nil {
		return true
	}
	_, ok := dns.IsDomainName(text)
	return ok && !strings.ContainsAny(text, ":/[] ") && text != "true" && text != "false"
}

package agent

import (
	"context"
	"net/netip"
	"strings"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/egress"
	"github.com/pharos-registry/pharos/service/health"
)

// checkPing passes if the host answers, within the outbound rule that a server has by default.
func checkPing(ctx context.Context, host string) error {
	def := settings.Default().Outbound
	rule, err := egress.New(def.Allow, def.Deny)
	if err != nil {
		return err
	}
	return health.Echo(ctx, rule, host).Err
}

// isHost reports whether text is an IP address or a name, without a port. YAML reads
// "ping: true" as a text too, which is not meant as a name.
func isHost(text string) bool {
	if _, err := netip.ParseAddr(text); err == nil {
		return true
	}
	_, ok := dns.IsDomainName(text)
	return ok && !strings.ContainsAny(text, ":/[] ") && text != "true" && text != "false"
}

package settings

import (
	"strings"

	"github.com/pharos-registry/pharos/service/base/egress"
)

// Outbound limits which addresses the server connects to for health checks and their hook, UDP
// pushes, alarms, S3 backups, OpenTelemetry export, the OIDC provider, an address server and doctor
// probes.
type Outbound struct {
	Allow []string // pharos.outbound.allow: CIDR ranges, IP addresses or service/base/egress keywords
	Deny  []string // pharos.outbound.deny: same format; takes precedence over Allow
}

func defaultOutbound() Outbound {
	return Outbound{Allow: []string{egress.Any}, Deny: []string{egress.LinkLocal, egress.Metadata}}
}

func (o *Outbound) keys() []settingDef {
	return []settingDef{
		{
			name: egress.AllowKey, value: networkList(&o.Allow),
			doc: "Networks that Pharos is allowed to connect to for health checks of instances and DNS records, UDP pushes, alarm notifications, S3 backups, OpenTelemetry export, the OpenID Connect provider, the address server and doctor probes.",
		},
		{name: egress.DenyKey, doc: "Networks that are blocked for outbound connections, even if `pharos.outbound.allow` includes them.", value: networkList(&o.Deny)},
	}
}

func networkList(ptr *[]string) value {
	f, _ := list(ptr).(field[[]string])
	words := f.parse
	f.parse = func(s string) ([]string, error) {
		all, err := words(s)
		if err == nil && len(all) == 0 {
			err = errInvalidValue
		}
		if err == nil {
			_, err = egress.Parse(all)
		}
		return all, err
	}
	f.allowEmpty, f.allowed = false, "a list of CIDR ranges (such as 10.0.0.0/8), IP addresses or the keywords "+strings.Join(egress.Words(), ", ")
	return f
}

package settings_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestMisspelledSettingIsRejected(t *testing.T) {
	for _, tt := range []struct{ env, file, want string }{
		{file: "pharos.tls.enable=true", want: `:1: unknown setting "pharos.tls.enable"; correct the name to pharos.tls.enabled,`},
		{file: "\u200bpharos.backup.interval=1h", want: `"\u200bpharos.backup.interval"; correct the name to pharos.backup.interval,`},
		{file: "pharos.config.encrytion.key=secret", want: "pharos.config.encryption.key"},
		{file: "pharos.backup.intreval=1h", want: "pharos.backup.interval"},
		{file: "pharos.rate.limit.requests=5", want: "pharos.rate-limit.requests"},
		{file: "pharos.outbound.alow[0]=private", want: "pharos.outbound.allow"},
		{env: "PHAROS_TLS_ENABLE=true", want: "correct the name to PHAROS_TLS_ENABLED,"},

		{env: "PHAROS_BACKUP_INTERVAL=1h", file: "pharos.backup.intreval=1h"},
		{env: "PHAROS_LOG_LEVL=warn", file: "pharos.log.level=${PHAROS_LOG_LEVL}"},
		{env: "PHAROS_TLS_ENABLE=", file: "pharos.tls.enable=\npharos.backup.interval=\npharos.outbound.allow[0]=private"},
		{file: "pharos.takeover=true\npharos.dns.sort=a\npharos.auth.code=a\npharos.tls.min-version=1.3\npharos.server.port=1\nnacos.core.auth.enable=true"},
		{env: "PHAROS_DNS_PORT=udp://10.0.0.1:53;PHAROS_DNS_PORT_53_UDP_PORT=53;PHAROS_DNS_SERVICE_PORT=53;PHAROS_SERVICE_HOST=10.0.0.1"},
		{env: "PHAROS_SERVER=a;PHAROS_FROM_PASSWORD=a;PHAROS_CHECK_PORT=1;PHAROS_TEST_BINARY=a;PHAROS_BIN=a;PHAROS_NODE=a;PHAROS_MODEL=a;PHAROS_TAKEOVER=true"},
	} {
		t.Run(tt.env+tt.file, func(t *testing.T) {
			_, err := setup{tt.env, files{mainFile: tt.file}}.load(t)
			if got := fmt.Sprint(err); (err == nil) != (tt.want == "") || !strings.Contains(got, tt.want) || strings.Contains(got, "secret") {
				t.Errorf("error = %v, want %q", err, tt.want)
			}
		})
	}
}

package settings_test

import (
	"strings"
	"testing"
)

func TestPharosTLSRequiresTLSForGRPC(t *testing.T) {
	const compatibility = "nacos.remote.server.rpc.tls.compatibility"
	for _, c := range []struct {
		file, args, env string
		plaintext       bool
	}{
		{file: "pharos.tls.enabled=true"},
		{args: "--set pharos.tls.enabled=true"},
		{env: "PHAROS_TLS_ENABLED=true"},
		{file: "pharos.tls.enabled=true\nnacos.remote.server.rpc.tls.enableTls=true"},
		{file: "pharos.tls.enabled=true", env: "SERVER_SSL_ENABLED=true"},
		{file: "pharos.tls.enabled=true", args: "--set server.ssl.enabled=true"},
		{file: "server.ssl.enabled=true\n" + compatibility + "=false"},
		{file: "pharos.tls.enabled=true\n" + compatibility + "=true", plaintext: true},
		{file: "server.ssl.enabled=true", plaintext: true},
		{args: "--set server.ssl.enabled=true", plaintext: true},
		{env: "SERVER_SSL_ENABLED=true", plaintext: true},
		{file: "pharos.tls.enabled=false", env: "SERVER_SSL_ENABLED=true", plaintext: true},
		{file: "nacos.remote.server.rpc.tls.enableTls=true", plaintext: true},
	} {
		got := mustLoad(t, c.file, strings.Fields(c.args), strings.Fields(c.env)).Settings.TLS
		if (!got.Enabled && !got.GRPC) || got.AlsoPlain != c.plaintext {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

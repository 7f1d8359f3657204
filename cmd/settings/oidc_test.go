package settings_test

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
)

func TestProviderSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	const p = "NACOS_CORE_AUTH_PLUGIN_OIDC_"
	const named = "NACOS_AUTH_SYSTEM_TYPE=oidc " + p + "ISSUER_URI=https://id.example " + p + "CLIENT_ID=c "
	for env, refusal := range map[string]string{
		named: "",
		named + p + "TOKEN_VALIDATION_METHOD=introspection " + p + "AUTO_CREATE_USER=false":                                   "",
		"NACOS_AUTH_SYSTEM_TYPE=oidc NACOS_PLUGIN_AUTH_OIDC_ISSUER_URI=https://id.example NACOS_PLUGIN_AUTH_OIDC_CLIENT_ID=c": "",
		"NACOS_AUTH_SYSTEM_TYPE=oidc " + p + "CLIENT_ID=c":                                                                    "issuer-uri",
		named + p + "AUTHORIZATION_ENDPOINT=https://id.example/may":                                                           "authorization-endpoint",
		named + p + "STRICT_AUDIENCE_VALIDATION=maybe":                                                                        "strict-audience-validation",
		// Invalid OIDC settings do not prevent startup if OIDC is disabled.
		p + "ISSUER_URI=<yours> " + p + "AUTHORIZATION_ENDPOINT=https://id.example/may": "",
	} {
		if _, err := settings.Load(nil, strings.Fields(env)); (err == nil) != (refusal == "") || (err != nil && !strings.Contains(err.Error(), refusal)) {
			t.Errorf("%s: %v, want %q", env, err, refusal)
		}
	}
}

package doctor_test

import (
	"os"
	"strconv"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/server"
)

func TestNacosPluginsAreNamed(t *testing.T) {
	t.Parallel()
	file := t.TempDir() + "/application.properties"
	st.Must(t, os.WriteFile(file, []byte("nacos.istio.mcp.server.enabled=true\nnacos.k8s.sync.enabled=true\n"+
		"nacos.plugin.control.manager.type=nacos\nnacos.core.config.plugin.webhook.enabled=true\nnacos.core.config.plugin.webhook.url=http://localhost/\n"), 0o600))
	const checks = "nacos_istio nacos_kubernetes_sync nacos_control_plugin nacos_webhook_plugin"

	code, out := server.Run(t, nil, "preflight", "--config", file, "--bind", "127.0.0.1", "--port", strconv.Itoa(server.FreePort(t)), "--data", t.TempDir(), "--set", "pharos.doctor.min-free-disk=0")
	checkContains(t, out, append(strings.Fields(checks), "pharos.rate-limit.requests", "receiver")...)
	if code != 0 || strings.Contains(out, "spelling") {
		t.Errorf("preflight exited with status %d:\n%s", code, out)
	}
	s := server.Start(t, server.Options{Args: []string{"--config", file}, Settings: baseSettings(settingMap{"pharos.auth.mode": "observe"})})
	awaitFindings(t, s.URL(""), checks, "ServiceEntry")
}

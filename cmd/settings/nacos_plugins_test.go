package settings_test

import (
	"maps"
	"slices"
	"testing"
)

func TestNacosPlugins(t *testing.T) {
	for _, tt := range []struct {
		name, file       string
		env              []string
		plugins, ignored []string
	}{
		{
			name: "disabled", file: "nacos.istio.mcp.server.enabled=false\nnacos.plugin.control.manager.type=\n",
			ignored: []string{"nacos.istio.mcp.server.enabled (line 1)", "nacos.plugin.control.manager.type (line 2)"},
		},
		{
			name: "Istio", file: "nacos.istio.mcp.server.enabled=true\nnacos.istio.mcp.server.port=18848\nno.such=1\n",
			plugins: []string{"nacos_istio"}, ignored: []string{"no.such (line 3)"},
		},
		{name: "Istio's other switch", file: "nacos.extension.naming.istio.enabled=true\n", plugins: []string{"nacos_istio"}},
		{name: "control plugin", file: "nacos.plugin.control.manager.type=nacos\n", plugins: []string{"nacos_control_plugin"}},
		{name: "environment", env: []string{"NACOS_K8S_SYNC_ENABLED=true"}, plugins: []string{"nacos_kubernetes_sync"}},
		{name: "JVM option", env: []string{"JAVA_OPT_EXT=-Dnacos.core.config.plugin.webhook.enabled=true"}, plugins: []string{"nacos_webhook_plugin"}},
		{name: "placeholder", file: "nacos.k8s.sync.enabled=${SYNC:false}\n", env: []string{"SYNC=true"}, plugins: []string{"nacos_kubernetes_sync"}},
		{name: "placeholder default", file: "nacos.k8s.sync.enabled=${SYNC:false}\n", ignored: []string{"nacos.k8s.sync.enabled (line 1)"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := mustLoad(t, tt.file, nil, tt.env)
			if got := slices.Sorted(maps.Keys(l.Plugins)); !slices.Equal(got, tt.plugins) || !slices.Equal(l.Ignored, tt.ignored) {
				t.Errorf("got plugins %q and ignored %q, want %q and %q", got, l.Ignored, tt.plugins, tt.ignored)
			}
		})
	}
}

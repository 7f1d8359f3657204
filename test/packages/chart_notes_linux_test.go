package packages

import (
	"strings"
	"testing"
)

func TestChartNotesSayWhenClientsNeedNoLogin(t *testing.T) {
	// Helm renders the notes only when it installs, so render them as the value of a manifest.
	sh, chart := chartShell(t), t.TempDir()+"/chart"
	sh.run("cp -rL " + sourceChart + " '" + chart + "'; cd '" + chart + "/templates'; { echo 'notes: |'; sed 's/^/  /' NOTES.txt; } >notes.yaml")
	for _, tt := range []struct{ values, want string }{
		{"env.PHAROS_AUTH_MODE=observe", "Clients need no login."},
		{"env.NACOS_AUTH_ENABLE=false", "Clients need no login."},
		{"env.NACOS_AUTH_ENABLE=true,env.PHAROS_AUTH_MODE=observe", "Clients need no login."},
		{"env.PHAROS_AUTH_MODE=observe,ingress.enabled=true,ingress.host=config.example", "The Ingress exposes this API outside the cluster, at config.example."},
		{"env.PHAROS_AUTH_MODE=observe,service.type=LoadBalancer", "The LoadBalancer Service exposes"},
		{"service.type=NodePort,env.NACOS_AUTH_ENABLE=true", ""},
		{"env.PHAROS_AUTH_MODE=enforce", ""},
	} {
		notes := sh.run("helm template '" + chart + "' --show-only templates/notes.yaml --set '" + tt.values + "'")
		if !strings.Contains(notes, tt.want) || strings.Contains(notes, "WARNING") != (tt.want != "") {
			t.Errorf("%s: want %q in:\n%s", tt.values, tt.want, notes)
		}
	}
}

package config

import (
	"testing"
)

func labeledViewer() Viewer {
	sent := map[string]string{"AppName": "shop", "app_region": "hz", "app_env": "prod", "module": "config", "app_x": "1\ncanary=1", "app_ClientIp": "10.0.0.9"}
	return Viewer{IP: "10.0.0.1", Labels: LabelsOf(sent, "Nacos-Java-Client:v3.2.1")}
}

func TestLabelRules(t *testing.T) {
	for _, c := range []struct {
		version, expr  string
		valid, matches bool
	}{
		{"1.0.0", " region = sh , hz ", true, true},
		{"1.0.0", "region=h", true, false},
		{"1.0.0", "module=config", true, false}, // lacks the app_ prefix
		{"1.0.0", "canary=1", true, false},      // a newline in a value cannot inject a label
		{"1.0.0", "ClientIp=10.0.0.9", true, false},
		{"1.1.0", "AppName=shop&&ClientIp=10.0.0.1&&ClientVersion=Nacos-Java-Client:v3.2.1", true, true},
		{"1.1.0", "region=hz&&env=test", true, false},
		{"1.1.0", "region=sh&&env=test||env=prod", true, true},
		{"1.0.0", "region=hz&&env=prod", false, false},
		{"1.1.0", "region=hz&&region=sh", false, false},
		{"1.1.0", "region=hz||", false, false},
		{"1.1.0", "region=", false, false},
		{"1.1.0", "region!=hz", false, false},
		{"2.0.0", "region=hz", false, false},
	} {
		r, ok := parseLabelRule(c.version, c.expr)
		if matches := ok && r.matches(labeledViewer()); ok != c.valid || matches != c.matches {
			t.Errorf("%s %q: valid %v, matches %v", c.version, c.expr, ok, matches)
		}
	}
}

// No rule may select a client that has no attributes.
func FuzzLabelRule(f *testing.F) {
	f.Add("region=hz,sh && env=prod || canary=1")
	f.Fuzz(func(t *testing.T, expr string) {
		if r, ok := parseLabelRule("1.1.0", expr); ok && r.matches(Viewer{}) {
			t.Errorf("%q selects every client", expr)
		}
	})
}

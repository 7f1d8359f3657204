package registry

import "testing"

// Prometheus rejects all targets if any label name is invalid.
func TestLabelName(t *testing.T) {
	for key, want := range map[string]string{
		"version": "version", "app.version": "app_version", "preserved.heart-beat": "preserved_heart_beat", "kubernetes.io/zone": "kubernetes_io_zone",
		"1st": "_1st", "": "_", "a b": "a_b", "区": "_", "__meta_x": "__meta_x",
	} {
		if got := labelName(key); got != want {
			t.Errorf("%q: %q, want %q", key, got, want)
		}
	}
}

package registry

import (
	"testing"

	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestTargetNamesItsService(t *testing.T) {
	metadata, err := naming.ParseMetadata(`{"zone":"a","__meta_serviceName":"other"}`)
	st.Must(t, err)
	got := targetOf(naming.Key{Namespace: "prod", Group: "G", Service: "orders"}, &naming.Instance{IP: "::1", Port: 80, Cluster: "east", Metadata: metadata})
	st.Equal(t, "target", got, target{[]string{"[::1]:80"}, map[string]string{
		"__meta_namespaceId": "prod", "__meta_groupName": "G", "__meta_serviceName": "orders", "__meta_clusterName": "east", "zone": "a",
	}})
}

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

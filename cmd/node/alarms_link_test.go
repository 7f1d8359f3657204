package node

import (
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
)

func TestLinkHost(t *testing.T) {
	t.Parallel()
	const self = "10.0.0.5:8848"
	for _, tt := range []struct {
		bind, selfIP string
		standalone   bool
		want         string
	}{
		{"127.0.0.1", "", true, "127.0.0.1:8848"},
		{"::1", "", true, "[::1]:8848"},
		{"", "", true, self},
		{"0.0.0.0", "", true, self},
		{"172.17.0.2", "10.0.0.5", true, self},
		{"172.17.0.2", "", false, self},
	} {
		var set settings.Settings
		set.Server.Bind, set.Server.Port = tt.bind, 8848
		set.Cluster.SelfIP, set.Cluster.Standalone = tt.selfIP, tt.standalone
		if got := linkHost(&set, self); got != tt.want {
			t.Errorf("%+v: got %s", tt, got)
		}
	}
}

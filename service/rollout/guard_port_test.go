package rollout

import (
	"testing"

	"github.com/pharos-registry/pharos/service/naming"
)

func TestActuatorPathIsFoundUnderAnyBasePath(t *testing.T) {
	for _, tt := range []struct {
		metadata, path string
		want           int
	}{
		{"management.port=81", "/actuator/health", 81},
		{"management.port=81", "/mgmt/actuator/health", 81},
		{"management.port=81", "/ready", 0},
		{"management.port=81", "/ready?like=/actuator/health", 0},
		{"management.port=81,management.endpoints.web.base-path=/manage", "/mgmt/manage/health", 81},
		{"management.port=81,management.endpoints.web.base-path=/manage", "/actuator/health", 0},
		{"version=1", "/shop/actuator/health", 0},
	} {
		metadata, err := naming.ParseMetadata(tt.metadata)
		if err != nil {
			t.Fatal(err)
		}
		if got := managementPort(&naming.Instance{Metadata: metadata}, tt.path); got != tt.want {
			t.Errorf("port of %s with %s: got %d, want %d", tt.path, tt.metadata, got, tt.want)
		}
	}
}

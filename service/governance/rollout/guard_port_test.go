package rollout

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/naming"
)

func TestNotFoundRemedyNamesThePortAndTheRegisteredPath(t *testing.T) {
	const base, generic = "management.port=81,management.endpoints.web.base-path=", "check the path"
	for _, tt := range []struct {
		metadata, path string
		port           int
		want           string
	}{
		{"management.port=81", "/typo", 0, generic},
		{base + "/manage", "/actuator/health", 0, "set the health path to /manage/health to match"},
		{base + "/manage", "/actuator/health", 80, "set the health path to /manage/health and the health port to 81 to match"},
		{base + "/manage", "/manage/typo", 0, generic},
		{base + "/", "/actuator/health", 0, "set the health path to /health to match"},
		{base + "/", "/health", 0, generic},
		{base + "no path", "/actuator/health", 0, generic},
	} {
		metadata, err := naming.ParseMetadata(tt.metadata)
		if err != nil {
			t.Fatal(err)
		}
		got := notFoundRemedy(&naming.Instance{Metadata: metadata}, 80, guardSettings{HealthPath: tt.path, HealthPort: tt.port})
		if !strings.HasPrefix(got, "port 80 does not serve this path, so "+tt.want) {
			t.Errorf("remedy for %s with %s: got %q, want %q", tt.path, tt.metadata, got, tt.want)
		}
	}
}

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

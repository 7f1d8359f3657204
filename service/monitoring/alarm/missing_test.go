package alarm_test

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

func TestVanishedDataIsNamed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ count, tables, language, want string }{
		{"12", "", "en", "configs (12): a, b"},
		{"0", "tenant_info", "en", "namespaces"},
		{"2", "roles users", "en", "accounts, roles, configs (2): a, b"},
		{"2", "users", "zh", "账号、配置（2 个）：a, b"},
		{"0", "", "en", "accounts"}, // reported by 0.5.0
	} {
		f := alarm.Found("configs_vanished", service.Subject{}, "count", c.count, "tables", c.tables, "configs", "a, b")
		if got := f.Parameters(c.language)["missing"]; got != c.want {
			t.Errorf("%s configs and tables %q: got %q, want %q", c.count, c.tables, got, c.want)
		}
	}
}

func TestRollbackAlarmNamesRemovedKeys(t *testing.T) {
	t.Parallel()
	f := alarm.Found(alarm.RolloutStopped, service.Subject{}, "stop", "back", "reason", "unhealthy", "removedKeys", "a.{name}", "javaClients", "192.0.2.1")
	for _, language := range []string{"en", "zh"} {
		if got := f.Parameters(language)["because"]; !strings.Contains(got, "a.{name}") || !strings.Contains(got, "192.0.2.1") {
			t.Errorf("%s: got %q, want the key and the client", language, got)
		}
	}
}

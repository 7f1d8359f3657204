package alarm

import (
	"fmt"
	"slices"
	"strings"
)

// describeMissing names the held data of a configs_vanished finding. A finding from an earlier
// release lists no tables, and has a count of 0 if only accounts are held.
func (l localizer) describeMissing(params map[string]string) string {
	var parts []string
	tables := strings.Fields(params["tables"])
	for _, table := range tables {
		switch table {
		case "users":
			parts = append(parts, l.choose("accounts", "账号"))
		case "roles":
			parts = append(parts, l.choose("roles", "角色"))
		case "permissions":
			parts = append(parts, l.choose("permissions", "权限"))
		case "tenant_info":
			parts = append(parts, l.choose("namespaces", "命名空间"))
		default:
			parts = append(parts, l.choose("table "+table, table+" 表"))
		}
	}
	slices.Sort(parts)
	if count := params["count"]; count != "0" {
		parts = append(parts, fmt.Sprintf(l.choose("configs (%s): %s", "配置（%s 个）：%s"), count, params["configs"]))
	} else if len(tables) == 0 {
		return l.choose("accounts", "账号")
	}
	return strings.Join(parts, l.choose(", ", "、"))
}

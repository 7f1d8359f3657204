package node

import (
	"path/filepath"
	"strconv"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/controller/system"
	"github.com/pharos-registry/pharos/service/operations/admin"
)

// serverState returns the response of the Nacos server/state endpoint. A nil value is encoded as
// null.
func (n *Node) serverState() map[string]*string {
	set, c := n.env.settings, n.env.settings.Config
	enforced, off := n.auth.guard.EnforcesClients(), set.Auth.Management() == settings.AuthOff
	hasAdmin := n.auth.service.HasAdmin() || set.Auth.SystemType == "oidc"
	m := map[string]*string{"function_mode": nil}
	if set.Server.Function != settings.FunctionAll {
		m["function_mode"] = &set.Server.Function
	}
	for k, v := range map[string]string{
		"version":                       admin.Compatible,
		"startup_mode":                  n.env.mode(),
		"server_port":                   strconv.Itoa(set.Server.Port),
		"auth_enabled":                  strconv.FormatBool(enforced),
		"login_page_enabled":            strconv.FormatBool(enforced || (n.auth.service.Settled() && !off)),
		"auth_system_type":              set.Auth.SystemType,
		"auth_admin_request":            strconv.FormatBool(enforced && !hasAdmin),
		"console_ui_enabled":            strconv.FormatBool(set.Console.UI),
		"datasource_platform":           set.Storage.Platform,
		"plugin_datasource_log_enabled": strconv.FormatBool(set.Storage.LogSQL),
		"config_retention_days":         strconv.Itoa(c.RetentionDays),
		"notifyConnectTimeout":          strconv.Itoa(c.NotifyConnectTimeout),
		"notifySocketTimeout":           strconv.Itoa(c.NotifySocketTimeout),
		"isHealthCheck":                 strconv.FormatBool(c.HealthCheck),
		"maxHealthCheckFailCount":       strconv.Itoa(c.MaxHealthCheckFailCount),
		"maxContent":                    strconv.FormatInt(c.MaxContent, 10),
		"isManageCapacity":              strconv.FormatBool(c.ManageCapacity),
		"isCapacityLimitCheck":          strconv.FormatBool(c.CapacityLimitCheck),
		"defaultClusterQuota":           strconv.Itoa(c.ClusterQuota),
		"defaultGroupQuota":             strconv.Itoa(c.GroupQuota),
		"defaultMaxSize":                strconv.Itoa(c.MaxSize),
		"defaultMaxAggrCount":           strconv.Itoa(c.MaxAggrCount),
		"defaultMaxAggrSize":            strconv.Itoa(c.MaxAggrSize),
	} {
		m[k] = &v
	}
	return m
}

// describeSettings groups the effective settings by section for the API.
func describeSettings(l *settings.Loaded) system.Settings {
	var v system.Settings
	l.Each(func(s settings.Shown) {
		if n := len(v.Sections); n == 0 || v.Sections[n-1].Title != s.Section {
			v.Sections = append(v.Sections, system.SettingsSection{Title: s.Section})
		}
		sec := &v.Sections[len(v.Sections)-1]
		sec.Items = append(sec.Items, system.Setting{Key: s.Key, Value: s.Value, Source: s.Source, Secret: s.Secret, Doc: s.Doc})
	})
	l.Derived(func(key, value string) { v.Derived = append(v.Derived, system.Setting{Key: key, Value: value}) })
	return v
}

// setupInfo returns the data sources for the endpoints that show the server's state and settings.
func (n *Node) setupInfo() system.SetUp {
	s := system.SetUp{State: n.serverState, ConfDir: filepath.Join(n.env.settings.Data.Dir, "conf")}
	if n.env.loaded != nil {
		s.Settings = func() system.Settings { return describeSettings(n.env.loaded) }
	}
	return s
}

package settings

import "strings"

// The prefixes of settings, and their replacements in Nacos 3.3.
const (
	authPrefix     = "nacos.core.auth."
	pluginAuth     = "nacos.plugin.auth."
	pluginDatabase = "nacos.plugin.datasource."

	platformKey    = "spring.sql.init.platform"
	pluginPlatform = "nacos.plugin.datasource-dialect.type"
)

// newNamesOf returns the spellings that take precedence over the name of a setting: its name
// in Nacos 3.3, and db.url without an index.
func newNamesOf(k settingDef) (names []string) {
	if item, found := strings.CutPrefix(k.name, authPrefix+"plugin.nacos."); found {
		return []string{pluginAuth + "nacos." + item}
	}
	if item, found := strings.CutPrefix(k.name, authPrefix+"ldap."); found {
		item = strings.NewReplacer(".", "-", "basedc", "base-dn", "userDn", "user-dn").Replace(item)
		return []string{pluginAuth + "ldap." + item}
	}
	switch {
	case k.name == authPrefix+"system.type":
		return []string{pluginAuth + "type"}
	case k.name == authPrefix+"caching.enabled":
		return []string{pluginAuth + "nacos.caching.enabled"}
	case k.name == platformKey:
		return []string{pluginPlatform}
	case strings.HasPrefix(k.name, "db."):
		for _, s := range k.spellings() {
			names = append(names, pluginDatabase+s)
		}
	}
	if k.name == "db.url.0" {
		names = append(names, pluginDatabase+"db.url", "db.url")
	}
	return names
}

// isStockProperty reports whether an ignored property comes with the settings files of Nacos, and
// changes nothing that an operator relies on. [nacosChecker.checkPlugins] reports enabled plugins.
func isStockProperty(key, value string) bool {
	name := normalizeName(key)
	if hasAnyPrefix(name, "nacos.core.auth.enable.useragentauthwhite", "nacos.config.derby.ops.enabled", "nacos.ai.mcp.registry.enabled") {
		on, isSwitch := parseBool(value)
		return isSwitch && !on
	}
	return isJavaProperty(key) || hasAnyPrefix(name,
		"nacos.cmdb.", "nacos.istio.", "nacos.k8s.sync.", "nacos.plugin.control.", "nacos.plugin.datasource.log.", "nacos.config.push.",
		"nacos.naming.distro.", "nacos.naming.data.warmup", "nacos.naming.emptyservice.", "nacos.core.protocol.distro.",
		"nacos.console.remote.server.contextpath", "nacos.ai.mcp.registry.port",
		"nacos.security.ignore.urls", "nacos.core.auth.caching.enabled", "nacos.core.auth.plugin.nacos.token.cache.enable")
}

// isJavaProperty reports whether a property configures Tomcat, Spring or a JDBC driver. The stock
// settings files have many of them, and they cannot be misspelled Pharos settings.
func isJavaProperty(key string) bool {
	return hasAnyPrefix(normalizeName(key),
		"server.tomcat.", "server.error.", "server.servlet.encoding.", "server.maxhttp", "server.contextpath", "management.", "logging.",
		"server.compression.", "server.http2.", "spring.application.", "spring.autoconfigure.", "spring.http.", "spring.main.", "spring.servlet.", "spring.web.",
		"db.pool.config.driverclassname", pluginDatabase+"db.pool.config.driverclassname")
}

// isLoaderProperty reports whether a property selects settings files or documents.
func isLoaderProperty(key string) bool { return hasAnyPrefix(key, "spring.config.", "spring.profiles") }

package settings

import (
	"slices"
	"strings"
)

// applyNacosDefaults gives unset settings the values that the replaced Nacos server would use.
func (l *Loaded) applyNacosDefaults(r *sourceReader) {
	l.Settings.NacosVersion = r.versionHint()
	l.applyMode(r)
	l.applyDatabase(r)
	l.applyAuthDefaults()
}

// versionHint returns 3 if the settings have a name that only Nacos 3 reads, 2 if they have a name that only
// Nacos 1 and 2 read, and 0 if the version is ambiguous. Flags, PHAROS_ variables and nacos.console.port are not
// evidence, because new Pharos servers use them too. The database completes the decision; see
// [Loaded.ResolveNacosVersion].
func (r *sourceReader) versionHint() int {
	isSet := func(name string) bool { return r.property(name).value != "" }
	switch {
	case r.isNacos33(), r.env["FUNCTION_MODE"] == "microservice", r.hasProperty("nacos.ai.", "nacos.extension.ai.", "nacos.console.contextpath", "nacos.console.remote."),
		slices.ContainsFunc([]string{
			"nacos.server.main.port", "nacos.server.contextPath", "nacos.deployment.type", authPrefix + "admin.enabled", authPrefix + "console.enabled",
			"nacos.auth.admin.enable", "nacos.auth.console.enable", "nacos.ai.registry.enabled", // variables of the image
		}, isSet):
		return 3
	case r.env["NACOS_AUTH_TOKEN"] != "": // the Nacos 3 image requires it, and also runs with the file of an earlier version
		return 0
	case r.hasProperty(authPrefix+"default.token.", authPrefix+"enable.useragentauthwhite", "server.servlet.contextpath"), r.env["MYSQL_MASTER_SERVICE_HOST"] != "":
		return 2
	default:
		return 0
	}
}

// isNacos33 reports whether a variable or a property has a name that Nacos 3.3 introduced.
func (r *sourceReader) isNacos33() bool {
	prefixes := []string{pluginAuth + "type", pluginAuth + "nacos.", pluginAuth + "ldap.", pluginDatabase + "db.", normalizeName(pluginPlatform)}
	for name := range r.env {
		if hasAnyPrefix(strings.ReplaceAll(strings.ToLower(name), "_", "."), prefixes...) {
			return true
		}
	}
	return r.hasProperty(prefixes...)
}

// applyMode lets the JVM option nacos.standalone=true override MODE=cluster. That mode is the default of the
// Nacos image, which passes no JVM option for it.
func (l *Loaded) applyMode(r *sourceReader) {
	c := &l.Settings.Cluster
	if _, isOption := r.options.lookup(propertyKey("nacos.standalone")); isOption && c.Said == Yes && l.source("pharos.mode") == "environment MODE" {
		c.Standalone = true
	}
}

// applyDatabase selects the configured database if no platform is set and Nacos would run as a
// cluster, which uses its database by default. It first splits a db.url.0 that lists several URLs.
func (l *Loaded) applyDatabase(r *sourceReader) {
	s := &l.Settings.Storage
	if urls := strings.Split(s.Sources[0].URL, ",jdbc:"); len(urls) > 1 { // db.url is a list
		s.Sources[0].URL = urls[0]
		for i := 1; i < min(len(urls), len(s.Sources)); i++ {
			s.Sources[i].URL = "jdbc:" + urls[i]
		}
	}
	if platform := r.rawValue(platformKey).value; s.External() || s.Embedded || strings.Trim(platform, `"'`) != "" {
		return
	}
	if url := r.rawValue("db.url.0"); strings.HasPrefix(url.value, "jdbc:") && l.isNacosCluster(url.source) {
		s.Platform = platformOf(url.value)
		l.sources[platformKey] = "default of a Nacos cluster"
	}
}

// rawValue returns the text of a setting, even if it is invalid. The text is empty if the setting
// is unset or has an undefined placeholder.
func (r *sourceReader) rawValue(name string) entry {
	k, _ := findKey(name, r.keys)
	e, _, err := r.lookup(k)
	if err != nil {
		return entry{}
	}
	return entry{strings.TrimSpace(e.value), e.source}
}

// isNacosCluster reports whether Nacos would run as a cluster. urlSource is the source of the
// database URL: the variables of the image imply the image's default mode, which is cluster.
func (l *Loaded) isNacosCluster(urlSource string) bool {
	if !l.Settings.Cluster.Standalone {
		return true
	}
	usesImageVariables := hasAnyPrefix(urlSource, "environment MYSQL_", "environment PGSQL_")
	return usesImageVariables && !l.isExplicitlyStandalone()
}

func (l *Loaded) isExplicitlyStandalone() bool {
	c := &l.Settings.Cluster
	return c.Standalone && (c.Mode == ModeStandalone || c.Said == Yes)
}

// applyAuthDefaults requires a login for the admin API and the console, as Nacos 3 does by default. It does
// nothing if the operator has set pharos.auth.mode=off. If the version is ambiguous, warnOfAmbiguousVersion
// warns instead.
func (l *Loaded) applyAuthDefaults() {
	if l.Settings.NacosVersion == 3 && l.Settings.Auth.Mode != string(AuthOff) {
		l.requireManagementLogin()
	}
}

func (l *Loaded) requireManagementLogin() {
	l.requireLogin(&l.Settings.Auth.Admin, "admin.enabled")
	l.requireLogin(&l.Settings.Auth.Console, "console.enabled")
}

// requireLogin turns on an authentication switch, unless it is set.
func (l *Loaded) requireLogin(c *Choice, name string) {
	if *c != Unsaid {
		return
	}
	*c = Yes
	if l.sources != nil {
		l.sources[authPrefix+name] = "default of Nacos 3"
	}
}

// ResolveNacosVersion completes NacosVersion and its defaults once the external database is open.
// detected means that the database is a Nacos 3 database. recorded means that Pharos has a record of taking it
// over as a Nacos 3 database. A server that has run without that record keeps its authentication settings, and
// gets a warning if Nacos 3 would require a login where this server does not.
func (l *Loaded) ResolveNacosVersion(detected, recorded bool) {
	if !detected && !recorded {
		return
	}
	l.Warnings = slices.DeleteFunc(l.Warnings, func(s Sign) bool { return s.Cure == setManagementSwitches })
	a := &l.Settings.Auth
	// Only AuthOff matters: in any other mode, these APIs require a login once an administrator exists.
	adminOpenByDefault := a.Admin == Unsaid && a.AdminAPI() == AuthOff
	consoleOpenByDefault := a.Console == Unsaid && a.ConsoleAPI() == AuthOff
	losesLogin := a.Mode == "" && (adminOpenByDefault || consoleOpenByDefault)
	staysOpen := Sign{
		"the database is from Nacos 3, which requires a login for the console and the admin API, but this server keeps its earlier default and requires none",
		setManagementSwitches,
	}
	switch {
	case recorded:
		l.Settings.NacosVersion = 3
		if losesLogin {
			l.requireManagementLogin()
		}
	case losesLogin && !slices.Contains(l.Skipped, staysOpen):
		l.Skipped = append(l.Skipped, staysOpen)
	}
}

const setManagementSwitches = "set NACOS_AUTH_CONSOLE_ENABLE and NACOS_AUTH_ADMIN_ENABLE to true or false"

// warnOfAmbiguousVersion warns if the variables could be those of a Nacos 3 image, which always has
// a token secret, and that image would require a login where this server does not.
func (l *Loaded) warnOfAmbiguousVersion(r *sourceReader) {
	a := &l.Settings.Auth
	if r.env["NACOS_AUTH_TOKEN"] == "" || a.Mode != "" {
		return
	}
	if a.Console == Unsaid && a.ConsoleAPI() == AuthOff {
		l.Warnings = append(l.Warnings, Sign{
			"the console and the admin API need no authentication, as in Nacos 2; a Nacos 3 image would require it",
			setManagementSwitches,
		})
	}
}

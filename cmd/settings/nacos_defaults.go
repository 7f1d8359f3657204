package settings

import (
	"slices"
	"strings"
)

// applyNacosDefaults gives unset settings the values that the replaced Nacos server would use.
func (l *Loaded) applyNacosDefaults(r *sourceReader) {
	l.Settings.Origin.Nacos = r.versionHint()
	l.applyMode(r)
	l.applyDatabase(r)
	l.applyAuthDefaults(r)
}

// versionHint returns 3 or 2 if the settings have a name that only Nacos 3 reads, or only Nacos 1
// and 2. Flags, PHAROS_ variables and nacos.console.port are not evidence, because new Pharos
// servers use them too. The database completes the decision; see [Loaded.ResolveNacosVersion].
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

func (r *sourceReader) isNacos33() bool {
	prefixes := []string{pluginAuth + "type", pluginAuth + "nacos.", pluginAuth + "ldap.", pluginDatabase + "db.", normalizeName(pluginPlatform)}
	for name := range r.env {
		if hasAnyPrefix(strings.ReplaceAll(strings.ToLower(name), "_", "."), prefixes...) {
			return true
		}
	}
	return r.hasProperty(prefixes...)
}

// applyMode lets the JVM option nacos.standalone override MODE=cluster, which is the default of the
// image and sets no option itself.
func (l *Loaded) applyMode(r *sourceReader) {
	c := &l.Settings.Cluster
	if _, isOption := r.options.lookup(propertyKey("nacos.standalone")); isOption && c.Said == Yes && l.source("pharos.mode") == "environment MODE" {
		c.Standalone = true
	}
}

// applyDatabase selects the configured database if no platform is set and Nacos would run as a
// cluster, which uses its database by default.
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
		s.Platform, l.sources[platformKey] = platformOf(url.value), "default of a Nacos cluster"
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
	return !l.Settings.Cluster.Standalone || (hasAnyPrefix(urlSource, "environment MYSQL_", "environment PGSQL_") && !l.isExplicitlyStandalone())
}

func (l *Loaded) isExplicitlyStandalone() bool {
	c := &l.Settings.Cluster
	return c.Standalone && (c.Mode == ModeStandalone || c.Said == Yes)
}

// applyAuthDefaults requires the logins that Nacos 3 requires by default. If the version is
// ambiguous, it only warns. pharos.auth.mode=off is the operator's choice, and turns off both.
func (l *Loaded) applyAuthDefaults(r *sourceReader) {
	a := &l.Settings.Auth
	if a.Mode == string(AuthOff) {
		return
	}
	if a.Mode == "" && r.isNacos33() {
		l.requireLogin(&a.Enabled, "enabled", "default of Nacos 3.3")
	}
	if l.Settings.Origin.Nacos == 3 {
		l.requireManagementLogin()
	}
}

func (l *Loaded) requireManagementLogin() {
	l.requireLogin(&l.Settings.Auth.Admin, "admin.enabled", "default of Nacos 3")
	l.requireLogin(&l.Settings.Auth.Console, "console.enabled", "default of Nacos 3")
}

// requireLogin turns on an authentication switch, unless it is set.
func (l *Loaded) requireLogin(c *Choice, name, source string) {
	if *c != Unsaid {
		return
	}
	*c = Yes
	if l.sources != nil {
		l.sources[authPrefix+name] = source
	}
}

// ResolveNacosVersion completes Origin.Nacos and its defaults once the external database is open.
// detected means that it is a Nacos 3 database, and recorded that it was taken over as one. A server
// that has run without that record keeps its authentication, and gets a warning.
func (l *Loaded) ResolveNacosVersion(detected, recorded bool) {
	if !detected && !recorded {
		return
	}
	l.Warnings = slices.DeleteFunc(l.Warnings, func(s Sign) bool { return s.Cure == setManagementSwitches })
	a := &l.Settings.Auth
	// In any other mode, these APIs already require a login once an administrator exists.
	losesLogin := a.Mode == "" && ((a.Admin == Unsaid && a.AdminAPI() == AuthOff) || (a.Console == Unsaid && a.ConsoleAPI() == AuthOff))
	kept := Sign{
		"the database is from Nacos 3, which requires a login for the console and the admin API, but this server keeps its earlier default and requires none",
		setManagementSwitches,
	}
	switch {
	case recorded:
		l.Settings.Origin.Nacos = 3
		if losesLogin {
			l.requireManagementLogin()
		}
	case losesLogin && l.Settings.Origin.Takeover != No && !slices.Contains(l.Kept, kept):
		l.Kept = append(l.Kept, kept)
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
	if a.Enabled == Unsaid {
		l.Warnings = append(l.Warnings, Sign{
			"NACOS_AUTH_ENABLE is unset, so clients need no authentication; the Nacos 3.3 image would require it, and earlier images would not",
			"set NACOS_AUTH_ENABLE to true or false",
		})
	}
	if a.Console == Unsaid && a.ConsoleAPI() == AuthOff {
		l.Warnings = append(l.Warnings, Sign{
			"the console and the admin API need no authentication, as in Nacos 2; a Nacos 3 image would require it",
			setManagementSwitches,
		})
	}
}

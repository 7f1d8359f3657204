package settings

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Sign is a migration warning: evidence that Nacos, started in this environment, would use
// different data or authentication than Pharos does. Its fields contain no secrets.
type Sign struct {
	What string // description of the difference
	Cure string // suggested fix
}

// nacosChecker finds migration warnings. It compares the effective settings with the sources that
// only Nacos reads. It does not apply those sources, because a Pharos upgrade would then change the
// storage or authentication of a server that has ignored them so far.
type nacosChecker struct {
	*Loaded

	reader *sourceReader
	keys   []settingDef
	values map[string]entry // by key name, or by normalized name for other properties
}

// checkNacosEnvironment sets l.Former, l.Plugins and Storage.Zone, and updates l.Ignored. The
// settings must already be finalized.
func (l *Loaded) checkNacosEnvironment(r *sourceReader, keys []settingDef, config string, dirs []string) {
	c := nacosChecker{Loaded: l, reader: r, keys: keys, values: map[string]entry{}}
	c.readFiles(dirs)
	c.readVariables()
	defaults := Default()
	for i, k := range allKeys(defaults.sections()) {
		if e, found := c.values[k.name]; found {
			c.compare(keys[i], k, e)
		}
	}
	if config == "" {
		c.checkExtraFiles()
		c.checkBaseDir()
	}
	c.checkConsoleOnly()
	c.checkPeerFinder()
	c.checkPlugins()
	for _, name := range []string{"NACOS_EXT_PLUGIN_DIRS", "NACOS_AUTH_ALLOW_ANONYMOUS_AI_ENABLED"} {
		if r.env[name] != "" {
			l.Ignored = append(l.Ignored, name+" (environment; has no effect)")
		}
	}
	if !l.Settings.Storage.External() {
		c.checkDatabase()
		c.checkDerby()
	}
	l.Settings.Storage.Zone = cmp.Or(c.values["user.timezone"].value, r.env.imageZone())
}

// imageZone returns the time zone in the Nacos image's TIME_ZONE variable. It returns "" if TZ is
// set or the local zone is not UTC, as with a mounted /etc/localtime.
func (e environ) imageZone() string {
	if name, _ := time.Now().Zone(); e["TZ"] != "" || name != "UTC" {
		return ""
	}
	return e["TIME_ZONE"]
}

func (c *nacosChecker) addWarning(what, fix string) { c.Former = append(c.Former, Sign{what, fix}) }

// record stores a property value. Sources are read in Spring's order, so the last value wins.
func (c *nacosChecker) record(name, value, source string) {
	if k, found := findKey(name, c.keys); found {
		name = k.name
	} else {
		name = normalizeName(name)
	}
	c.values[name] = entry{value: strings.TrimSpace(value), source: source}
}

// readFiles reads the additional properties files that the Nacos image reads up to version 2.1.0.
func (c *nacosChecker) readFiles(dirs []string) {
	var paths []string
	for _, conf := range slices.Backward(dirs) {
		initd := filepath.Join(conf, "..", "init.d")
		paths = append(paths, filepath.Join(initd, "application.properties"), filepath.Join(initd, "custom.properties"), filepath.Join(conf, "custom.properties"))
	}
	for _, path := range paths {
		if st, err := os.Stat(path); err != nil || st.IsDir() || path == filepath.Clean(c.File) {
			continue
		}
		other, err := readFile(path)
		if err != nil {
			c.addWarning("the Nacos settings file "+path+" cannot be read", "move its settings to application.properties and delete the file")
			continue
		}
		for _, p := range other.props {
			c.record(p.key, p.value, other.source(p.line))
		}
	}
}

// readVariables reads the options that the JVM and the Nacos start scripts read from the
// environment.
func (c *nacosChecker) readVariables() {
	for _, name := range []string{"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "JAVA_OPT", "CUSTOM_NACOS_MEMORY", "_JAVA_OPTIONS", "JAVA_OPT_EXT"} {
		for word := range strings.FieldsSeq(c.reader.env[name]) {
			option, value, _ := strings.Cut(strings.Trim(word, `"'`), "=")
			if strings.HasPrefix(option, "-D") || strings.HasPrefix(option, "--") {
				c.record(option[2:], strings.Trim(value, `"'`), "environment "+name)
			}
		}
	}
	var tree map[string]any
	d := json.NewDecoder(strings.NewReader(c.reader.env["SPRING_APPLICATION_JSON"]))
	if d.UseNumber(); d.Decode(&tree) == nil { // Nacos would not start with invalid JSON
		c.recordJSON("", tree)
	}
}

func (c *nacosChecker) recordJSON(prefix string, tree map[string]any) {
	for _, name := range slices.Sorted(maps.Keys(tree)) {
		if inner, nested := tree[name].(map[string]any); nested {
			c.recordJSON(prefix+name+".", inner)
		} else {
			c.record(prefix+name, fmt.Sprint(tree[name]), "environment SPRING_APPLICATION_JSON")
		}
	}
}

// compare checks whether the value e, which only Nacos would read, differs from the effective value
// of k. A difference that affects data or authentication adds a warning; any other is added to
// Ignored. It skips inert keys, and keys set by a flag or a PHAROS_ variable. scratch is the same
// key bound to a throwaway field.
func (c *nacosChecker) compare(k, scratch settingDef, e entry) {
	value, err := expand(e.value, c.reader.resolvePlaceholder)
	if err != nil || value == "" || k.inert {
		return
	}
	if source := c.source(k.name); strings.HasPrefix(source, "flag ") || strings.HasPrefix(source, "environment "+pharosPrefix) {
		return // set explicitly for Pharos
	}
	if scratch.value.Set(value) == nil && scratch.value.String() == k.value.String() {
		return
	}
	if !c.isCritical(k.name, value) {
		c.Ignored = append(c.Ignored, k.name+" ("+e.source+"; Pharos does not read this source)")
		return
	}
	c.addWarning(e.source+" sets "+k.name+", but Pharos does not read that source and would use a different value",
		"set "+k.name+" in application.properties or with "+pharosPrefix+envName(k.name, "")+", or remove the setting from "+e.source)
}

// isCritical reports whether applying an ignored value would change the data or the authentication.
func (c *nacosChecker) isCritical(name, value string) bool {
	s := &c.Settings
	on, isSwitch := parseBool(value)
	switch {
	case name == "nacos.standalone":
		return on != s.Cluster.Standalone
	case name == "nacos.member.list":
		return s.Cluster.Standalone && !c.isExplicitlyStandalone()
	case strings.HasPrefix(name, "db.pool."):
		return false
	case strings.HasPrefix(name, "db."):
		return s.Storage.External() || !s.Cluster.Standalone
	case strings.HasPrefix(name, "nacos.core.auth.") && strings.HasSuffix(name, ".enabled"):
		return (on || !isSwitch) && (s.Auth.Mode == "" || name != "nacos.core.auth.enabled") // ignoring "false" grants no extra access
	default:
		return name == "spring.sql.init.platform" || strings.HasPrefix(name, "nacos.core.auth.") || strings.HasPrefix(name, "nacos.remote.server.rpc.tls.")
	}
}

func (c *nacosChecker) isExplicitlyStandalone() bool {
	cluster := &c.Settings.Cluster
	return cluster.Standalone && (cluster.Mode == ModeStandalone || cluster.Said == Yes)
}

// checkExtraFiles reports the properties that make Spring load other settings files.
func (c *nacosChecker) checkExtraFiles() {
	for _, name := range []string{"spring.config.location", "spring.config.additional-location", "spring.config.import", "spring.config.name", "spring.profiles.active"} {
		e := c.nacosProperty(name)
		if name == "spring.config.name" && (e.value == "application" || e.value == "application,custom") {
			continue // these files are read or compared
		}
		if e.value == "" || name == "spring.profiles.active" && !c.hasProfile(e.value) {
			continue
		}
		c.addWarning(e.source+" uses "+name+" to load additional settings files, which Pharos does not read", "merge all settings into one file and specify it with --config or PHAROS_CONFIG")
	}
}

// nacosProperty returns the value of a Nacos property that is not a Pharos setting.
func (c *nacosChecker) nacosProperty(name string) entry {
	if e, found := c.reader.env.lookupSpring(settingDef{name: name, value: nonEmptyText(new(string))}); found {
		return e
	}
	return c.values[normalizeName(name)]
}

// homeDirs returns the directories in which Nacos may have been installed.
func (c *nacosChecker) homeDirs() []string {
	all := []string{cmp.Or(c.values["nacos.home"].value, filepath.Join(filepath.Dir(cmp.Or(c.File, "conf/application.properties")), ".."))}
	if base := c.reader.env["BASE_DIR"]; base != "" {
		all = append(all, base)
	}
	return all
}

// checkBaseDir reports the settings file that the Nacos image reads under BASE_DIR, unless Pharos
// reads the same file.
func (c *nacosChecker) checkBaseDir() {
	base := c.reader.env["BASE_DIR"]
	path := filepath.Join(base, "conf", "application.properties")
	nacosFile, err := os.Stat(path)
	if base == "" || err != nil {
		return
	}
	if loadedFile, err := os.Stat(c.File); err != nil || !os.SameFile(loadedFile, nacosFile) {
		c.addWarning("BASE_DIR is set, so Nacos would read "+path+", but Pharos did not read that file", "specify the settings file with --config or PHAROS_CONFIG")
	}
}

// checkConsoleOnly reports a console-only Nacos 3 deployment, which uses the data and users of
// other servers.
func (c *nacosChecker) checkConsoleOnly() {
	const name = "nacos.deployment.type"
	e := c.nacosProperty(name)
	for _, p := range slices.Backward(c.reader.file.props) {
		if e.value == "" && p.key == name {
			e = entry{value: strings.TrimSpace(p.value), source: c.reader.file.source(p.line)}
		}
	}
	if strings.EqualFold(e.value, "console") {
		c.addWarning(e.source+" configures a console-only Nacos deployment, but Pharos would run as a full server",
			"use the console that is built into every Pharos server, or remove "+name+" (NACOS_DEPLOYMENT_TYPE)")
	}
}

// checkPeerFinder reports the Nacos image's member discovery plugin if Pharos would run standalone.
func (c *nacosChecker) checkPeerFinder() {
	if !c.Settings.Cluster.Standalone || c.isExplicitlyStandalone() {
		return
	}
	for _, home := range c.homeDirs() {
		if path := filepath.Join(home, "plugins", "peer-finder"); pathExists(path) {
			c.addWarning("Nacos would discover cluster nodes with "+path+", but Pharos would run standalone", "set pharos.cluster.dns to form a cluster, or set MODE=standalone")
			return
		}
	}
}

func (c *nacosChecker) hasProfile(names string) bool {
	conf := filepath.Dir(cmp.Or(c.File, "conf/application.properties"))
	return slices.ContainsFunc(strings.Split(names, ","), func(name string) bool {
		return pathExists(filepath.Join(conf, "application-"+strings.TrimSpace(name)+".properties"))
	})
}

// checkDatabase reports a configured database that Nacos would use although no platform is set.
// Nacos uses the database in cluster mode, which is the default of the Nacos image.
func (c *nacosChecker) checkDatabase() {
	source, named := c.sources["db.url.0"]
	ofPlugin := func(key string) bool { return strings.HasPrefix(key, "nacos.plugin.datasource.db.url") }
	if slices.ContainsFunc(c.Ignored, ofPlugin) && !c.Settings.Storage.Embedded {
		c.addWarning("the Nacos 3.3 setting nacos.plugin.datasource.db.url specifies an external database, but Pharos would use embedded storage",
			"set spring.sql.init.platform, and rename the nacos.plugin.datasource.db.* settings to db.*")
	}
	k, _ := findKey("db.url.0", c.keys)
	if c.reader.env["MYSQL_MASTER_SERVICE_HOST"] != "" && c.reader.env["MYSQL_MASTER_SERVICE_DB_NAME"] != "" {
		source, named = "environment MYSQL_MASTER_SERVICE_HOST", true
	} else if k.value.String() == "" {
		return
	}
	cluster := !c.Settings.Cluster.Standalone || strings.HasPrefix(source, "environment MYSQL_") && !c.isExplicitlyStandalone()
	if named && cluster && !c.Settings.Storage.Embedded {
		platform, product := platformOf(k.value.String()), "MySQL"
		if platform == postgresql {
			product = "PostgreSQL"
		}
		c.addWarning(source+" specifies a "+product+" database that a Nacos cluster would use, but Pharos would use embedded storage because no database platform is set",
			"set SPRING_DATASOURCE_PLATFORM="+platform+" (spring.sql.init.platform) to use "+product+", or EMBEDDED_STORAGE=embedded (embeddedStorage) to use embedded storage")
	}
}

// checkDerby reports an embedded Nacos Derby database in the data directory or the Nacos home
// directory.
func (c *nacosChecker) checkDerby() {
	if c.Settings.Data.IgnoreDerby {
		return
	}
	dirs := []string{c.Settings.Data.Dir}
	for _, home := range c.homeDirs() {
		dirs = append(dirs, filepath.Join(home, "data"))
	}
	for _, dir := range dirs {
		if path := filepath.Join(dir, "derby-data"); pathExists(path) {
			c.addWarning(path+" contains the configs and users of a Nacos server, but Pharos cannot read this Derby database",
				`set pharos.data.ignore-derby=true, then copy the data with "pharos migrate --from" before clients connect to this server`)
			return
		}
	}
}

func pathExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

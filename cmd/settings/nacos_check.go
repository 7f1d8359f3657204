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
\tWhat string // description of the difference
\tCure string // suggested fix
}

// nacosChecker finds migration warnings. It compares the settings sources that only Nacos reads,
// but does not apply them. Otherwise an upgrade would change the storage or authentication of a
// server that has ignored them so far.
type nacosChecker struct {
	*Loaded

	r      *reader
	keys   []key
	values map[string]entry // by key name, or by normalized name for other properties
}

// checkNacosEnvironment sets Former and Storage.Zone. The settings must already be finalized.
func (l *Loaded) checkNacosEnvironment(r *reader, keys []key, config string, dirs []string) {
	f := nacosChecker{Loaded: l, r: r, keys: keys, values: map[string]entry{}}
	f.readFiles(dirs)
	f.readVariables()
	defaults := Default()
	for i, k := range allKeys(defaults.sections()) {
		if e, found := f.values[k.name]; found {
			f.compare(keys[i], k, e)
		}
	}
	if config == "" {
		f.checkExtraFiles()
		f.checkBaseDir()
	}
	f.checkConsoleOnly()
	f.checkPeerFinder()
	for _, name := range []string{"NACOS_EXT_PLUGIN_DIRS", "NACOS_AUTH_ALLOW_ANONYMOUS_AI_ENABLED"} {
		if r.env[name] != "" {
			l.Ignored = append(l.Ignored, name+" (environment; has no effect)")
		}
	}
	if !l.Settings.Storage.External() {
		f.checkDatabase()
		f.checkDerby()
	}
	l.Settings.Storage.Zone = cmp.Or(f.values["user.timezone"].value, r.env.imageZone())
}

// imageZone returns the Nacos image's time zone, unless TZ or a mounted /etc/localtime overrides
// it.
func (e environ) imageZone() string {
	if name, _ := time.Now().Zone(); e["TZ"] != "" || name != "UTC" {
		return ""
	}
	return e["TIME_ZONE"]
}

func (f *nacosChecker) addWarning(what, fix string) { f.Former = append(f.Former, Sign{what, fix}) }

// record stores a property value. Sources are read in Spring's order, so the last value wins.
func (f *nacosChecker) record(name, value, source string) {
	if k, found := findKey(name, f.keys); found {
		name = k.name
	} else {
		name = normalizeName(name)
	}
	f.values[name] = entry{value: strings.TrimSpace(value), source: source}
}

// readFiles reads the additional properties files that the Nacos image reads up to version 2.1.0.
func (f *nacosChecker) readFiles(dirs []string) {
	var paths []string
	for _, conf := range slices.Backward(dirs) {
		initd := filepath.Join(conf, "..", "init.d")
		paths = append(paths, filepath.Join(initd, "application.properties"), filepath.Join(initd, "custom.properties"), filepath.Join(conf, "custom.properties"))
	}
	for _, path := range paths {
		if st, err := os.Stat(path); err != nil || st.IsDir() || path == filepath.Clean(f.File) {
			continue
		}
		other, err := readFile(path)
		if err != nil {
			f.addWarning("the Nacos settings file "+path+" cannot be read", "move its settings to application.properties and delete the file")
			continue
		}
		for _, p := range other.props {
			f.record(p.key, p.value, other.source(p.line))
		}
	}
}

// readVariables reads the options that the JVM and the Nacos start scripts read from the
// environment.
func (f *nacosChecker) readVariables() {
	for _, name := range []string{"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "JAVA_OPT", "CUSTOM_NACOS_MEMORY", "_JAVA_OPTIONS", "JAVA_OPT_EXT"} {
		for word := range strings.FieldsSeq(f.r.env[name]) {
			option, value, _ := strings.Cut(strings.Trim(word, `"'`), "=")
			if strings.HasPrefix(option, "-D") || strings.HasPrefix(option, "--") {
				f.record(option[2:], strings.Trim(value, `"'`), "environment "+name)
			}
		}
	}
	var tree map[string]any
	d := json.NewDecoder(strings.NewReader(f.r.env["SPRING_APPLICATION_JSON"]))
	if d.UseNumber(); d.Decode(&tree) == nil { // Nacos would not start with invalid JSON
		f.recordJSON("", tree)
	}
}

func (f *nacosChecker) recordJSON(prefix string, tree map[string]any) {
	for _, name := range slices.Sorted(maps.Keys(tree)) {
		if inner, nested := tree[name].(map[string]any); nested {
			f.recordJSON(prefix+name+".", inner)
		} else {
			f.record(prefix+name, fmt.Sprint(tree[name]), "environment SPRING_APPLICATION_JSON")
		}
	}
}

// compare records a warning if the value e, which only Nacos would read, differs from the effective
// value of k. scratch is the same key bound to a throwaway field.
func (f *nacosChecker) compare(k, scratch key, e entry) {
	value, err := expand(e.value, f.r.placeholder)
	if err != nil || value == "" || k.inert {
		return
	}
	if source := f.source(k.name); strings.HasPrefix(source, "flag ") || strings.HasPrefix(source, "environment "+pharosPrefix) {
		return // set explicitly for Pharos
	}
	if scratch.value.Set(value) == nil && scratch.value.String() == k.value.String() {
		return
	}
	if !f.isCritical(k.name, value) {
		f.Ignored = append(f.Ignored, k.name+" ("+e.source+"; Pharos does not read this source)")
		return
	}
	f.addWarning(e.source+" sets "+k.name+", but Pharos does not read that source and would use a different value",
		"set "+k.name+" in application.properties or with "+pharosPrefix+envName(k.name, "")+", or remove the setting from "+e.source)
}

// isCritical reports whether applying an ignored value would change the data or the authentication.
func (f *nacosChecker) isCritical(name, value string) bool {
	s := &f.Settings
	on, isSwitch := parseBool(value)
	switch {
	case name == "nacos.standalone":
		return on != s.Cluster.Standalone
	case name == "nacos.member.list":
		return s.Cluster.Standalone && !f.isExplicitlyStandalone()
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

func (f *nacosChecker) isExplicitlyStandalone() bool {
	c := &f.Settings.Cluster
	return c.Standalone && (c.Mode == ModeStandalone || c.Said == Yes)
}

// checkExtraFiles reports the properties that make Spring load other settings files.
func (f *nacosChecker) checkExtraFiles() {
	for _, name := range []string{"spring.config.location", "spring.config.additional-location", "spring.config.import", "spring.config.name", "spring.profiles.active"} {
		e := f.property(name)
		if name == "spring.config.name" && (e.value == "application" || e.value == "application,custom") {
			continue // these files are read or compared
		}
		if e.value == "" || name == "spring.profiles.active" && !f.hasProfile(e.value) {
			continue
		}
		f.addWarning(e.source+" uses "+name+" to load additional settings files, which Pharos does not read", "merge all settings into one file and specify it with --config or PHAROS_CONFIG")
	}
}

// nacosProperty returns the value of a Nacos property that is not a Pharos setting.
func (f *nacosChecker) property(name string) entry {
	if e, found := f.r.env.lookupSpring(key{name: name, value: nonEmptyText(new(string))}); found {
		return e
	}
	return f.values[normalizeName(name)]
}

// homes returns the directories in which Nacos may have been installed.
func (f *nacosChecker) homes() []string {
	all := []string{cmp.Or(f.values["nacos.home"].value, filepath.Join(filepath.Dir(cmp.Or(f.File, "conf/application.properties")), ".."))}
	if base := f.r.env["BASE_DIR"]; base != "" {
		all = append(all, base)
	}
	return all
}

// checkBaseDir reports the settings file that the Nacos image reads under BASE_DIR, unless Pharos
// reads the same file.
func (f *nacosChecker) checkBaseDir() {
	base := f.r.env["BASE_DIR"]
	path := filepath.Join(base, "conf", "application.properties")
	nacosFile, err := os.Stat(path)
	if base == "" || err != nil {
		return
	}
	if loadedFile, err := os.Stat(f.File); err != nil || !os.SameFile(loadedFile, nacosFile) {
		f.addWarning("BASE_DIR is set, so Nacos would read "+path+", but Pharos did not read that file", "specify the settings file with --config or PHAROS_CONFIG")
	}
}

// checkConsoleOnly reports a console-only Nacos 3 deployment, which uses the data and users of
// other servers.
func (f *nacosChecker) checkConsoleOnly() {
	const name = "nacos.deployment.type"
	e := f.property(name)
	for _, p := range slices.Backward(f.r.file.props) {
		if e.value == "" && p.key == name {
			e = entry{value: strings.TrimSpace(p.value), source: f.r.file.source(p.line)}
		}
	}
	if strings.EqualFold(e.value, "console") {
		f.addWarning(e.source+" configures a console-only Nacos deployment, but Pharos would run as a full server",
			"use the console that is built into every Pharos server, or remove "+name+" (NACOS_DEPLOYMENT_TYPE)")
	}
}

// checkPeerFinder reports the Nacos image's member discovery plugin if Pharos would run standalone.
func (f *nacosChecker) checkPeerFinder() {
	if !f.Settings.Cluster.Standalone || f.isExplicitlyStandalone() {
		return
	}
	for _, home := range f.homes() {
		if path := filepath.Join(home, "plugins", "peer-finder"); pathExists(path) {
			f.addWarning("Nacos would discover cluster nodes with "+path+", but Pharos would run standalone", "set pharos.cluster.dns to form a cluster, or set MODE=standalone")
			return
		}
	}
}

func (f *nacosChecker) hasProfile(names string) bool {
	conf := filepath.Dir(cmp.Or(f.File, "conf/application.properties"))
	return slices.ContainsFunc(strings.Split(names, ","), func(name string) bool {
		return pathExists(filepath.Join(conf, "application-"+strings.TrimSpace(name)+".properties"))
	})
}

// checkDatabase reports a database that Nacos would use although no platform is set. Nacos does so
// in cluster mode, which is its image's default.
func (f *nacosChecker) checkDatabase() {
	source, named := f.sources["db.url.0"]
	ofPlugin := func(key string) bool { return strings.HasPrefix(key, "nacos.plugin.datasource.db.url") }
	if slices.ContainsFunc(f.Ignored, ofPlugin) && !f.Settings.Storage.Embedded {
		f.addWarning("the Nacos 3.3 setting nacos.plugin.datasource.db.url specifies an external database, but Pharos would use embedded storage",
			"set spring.sql.init.platform, and rename the nacos.plugin.datasource.db.* settings to db.*")
	}
	k, _ := findKey("db.url.0", f.keys)
	if f.r.env["MYSQL_MASTER_SERVICE_HOST"] != "" && f.r.env["MYSQL_MASTER_SERVICE_DB_NAME"] != "" {
		source, named = "environment MYSQL_MASTER_SERVICE_HOST", true
	} else if k.value.String() == "" {
		return
	}
	cluster := !f.Settings.Cluster.Standalone || strings.HasPrefix(source, "environment MYSQL_") && !f.isExplicitlyStandalone()
	if named && cluster && !f.Settings.Storage.Embedded {
		platform, product := platformOf(k.value.String()), "MySQL"
		if platform == postgresql {
			product = "PostgreSQL"
		}
		f.addWarning(source+" specifies a "+product+" database that a Nacos cluster would use, but Pharos would use embedded storage because no database platform is set",
			"set SPRING_DATASOURCE_PLATFORM="+platform+" (spring.sql.init.platform) to use "+product+", or EMBEDDED_STORAGE=embedded (embeddedStorage) to use embedded storage")
	}
}

// checkDerby reports an embedded Nacos Derby database in the data directory or the Nacos home
// directory.
func (f *nacosChecker) checkDerby() {
	if f.Settings.Data.IgnoreDerby {
		return
	}
	dirs := []string{f.Settings.Data.Dir}
	for _, home := range f.homes() {
		dirs = append(dirs, filepath.Join(home, "data"))
	}
	for _, dir := range dirs {
		if path := filepath.Join(dir, "derby-data"); pathExists(path) {
			f.addWarning(path+" contains the configs and users of a Nacos server, but Pharos cannot read this Derby database",
				`set pharos.data.ignore-derby=true, then copy the data with "pharos migrate --from" before clients connect to this server`)
			return
		}
	}
}

func pathExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

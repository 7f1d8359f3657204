package settings

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Sign is a migration warning: evidence that Nacos, started in this environment, would use
// different data or authentication than Pharos does. Its fields contain no secrets.
type Sign struct {
	What string // description of the difference
	Cure string // suggested fix
}

// nacosChecker finds migration warnings in the parts of a Nacos setup that Pharos cannot apply.
type nacosChecker struct {
	*Loaded

	reader *sourceReader
}

// checkNacosEnvironment sets l.Former, l.Skipped, l.NacosDataDirs, l.Plugins and Storage.Zone, and
// updates l.Ignored and l.Warnings. The settings must already be finalized.
func (l *Loaded) checkNacosEnvironment(r *sourceReader) {
	c := nacosChecker{Loaded: l, reader: r}
	l.Former, l.Skipped = r.unread, r.skipped
	l.NacosDataDirs = c.dataDirs()
	if r.config == "" {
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
		c.checkDerby()
	}
	if !r.customWins {
		c.checkDatabase()
		c.checkCustomFile()
		c.checkKeyStore()
	}
	l.warnOfAmbiguousVersion(r)
	l.Settings.Storage.Zone = cmp.Or(r.options.byKey["user.timezone"].value, r.env.imageZone())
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

// checkCustomFile reports a conflict between conf/custom.properties and the main file. Only some
// Nacos images read that file, so it is unknown which value Nacos used.
func (c *nacosChecker) checkCustomFile() {
	if !pathExists(filepath.Join(c.reader.confDir(), "custom.properties")) {
		return
	}
	other, _ := c.reader.load(true) // an invalid value also differs
	if other == nil {
		return
	}
	for _, name := range c.differingKeys(other) {
		if isCritical(name, c.Loaded, other) {
			c.addWarning(other.source(name)+" and "+c.source(name)+" have different values for "+name+", and it depends on the Nacos image which one applies", "remove one of the two values")
		}
	}
}

// checkKeyStore reports a Java key store, which enables HTTPS in Nacos.
func (c *nacosChecker) checkKeyStore() {
	if e := c.reader.property("server.ssl.key-store"); e.value != "" && c.source("pharos.tls.enabled") == sourceDefault {
		c.addWarning(e.source+" enables HTTPS in Nacos, but Pharos cannot read a Java key store and would serve plain HTTP",
			"convert the key store to PEM files, and set pharos.tls.enabled, pharos.tls.cert and pharos.tls.key")
	}
}

// homeDirs returns the directories in which Nacos may have been installed.
func (c *nacosChecker) homeDirs() []string {
	all := []string{cmp.Or(c.reader.options.byKey["nacos.home"].value, filepath.Join(c.reader.confDir(), ".."))}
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
	if e := c.reader.property(name); strings.EqualFold(e.value, "console") {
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

// listUnusedDatabases reports the URLs beyond db.num. As in Nacos, a failover does not consider them.
func (c *nacosChecker) listUnusedDatabases() {
	// With embedded storage, Sources is empty and the loop does not run.
	for i := len(c.Settings.Storage.Sources); i > 0 && i < maxDataSources; i++ {
		name := "db.url." + strconv.Itoa(i)
		// The settings files of Nacos images have a second URL, whose host is an optional variable.
		if url := c.reader.rawValue(name); strings.HasPrefix(url.value, "jdbc:") && !strings.Contains(url.value, "${") {
			c.Ignored = append(c.Ignored, name+" ("+url.source+"; set db.num="+strconv.Itoa(i+1)+" to fail over to it)")
		}
	}
}

// useEmbedded ends the fix of each warning about a database that Pharos would not use.
const useEmbedded = ", or set EMBEDDED_STORAGE=embedded (embeddedStorage) to use embedded storage"

// checkDatabase keeps a server from starting on empty embedded storage if its settings may point to
// a database. The exception is a standalone Nacos without a platform, which ignores db.url too. If the
// settings select the storage explicitly, checkDatabase only lists the unused URLs.
func (c *nacosChecker) checkDatabase() {
	r := c.reader
	if c.Settings.Storage.External() || c.Settings.Storage.Embedded {
		c.listUnusedDatabases()
		return
	}
	url := r.rawValue("db.url.0")
	c.checkSkippedDatabase(url.value != "")
	nacosMayUseURL := strings.HasPrefix(url.value, "jdbc:") &&
		(c.isNacosCluster(url.source) || r.isNacos33() || strings.HasPrefix(url.source, "environment PGSQL_"))
	switch {
	case nacosMayUseURL:
		c.addWarning(url.source+" specifies a database, but Pharos would use embedded storage because no external platform is set",
			"set SPRING_DATASOURCE_PLATFORM="+platformOf(url.value)+" ("+platformKey+") to use that database"+useEmbedded)
	case url.value != "":
		c.Ignored = append(c.Ignored, "db.url.0 ("+url.source+"; a standalone server uses it only if "+platformKey+" is set)")
	default:
		if source := r.findUnknownDatabase(); source != "" {
			c.addWarning(source+" has a JDBC URL under a name that Pharos does not read, so Pharos would use embedded storage",
				"mount the conf/application.properties of the Nacos image, or set "+platformKey+", db.url.0, db.user.0 and db.password.0"+useEmbedded)
		}
	}
	if e := r.property("spring.profiles.active"); len(r.missingProfiles) > 0 && !strings.HasPrefix(e.source, "environment ") {
		name := oneLine(r.missingProfiles[0])
		c.addWarning(e.source+" activates the profile "+name+", which has no settings file, so Pharos would use embedded storage",
			"put application-"+name+".properties next to the main file, or remove the profile"+useEmbedded)
	}
}

// checkSkippedDatabase reports a file that only Spring reads if it has a database URL. A platform
// counts only if the settings have a URL, because unrelated Spring projects use that key too.
func (c *nacosChecker) checkSkippedDatabase(hasURL bool) {
	r := c.reader
	for _, path := range r.skippedPaths {
		docs, _ := r.files.readDocuments(path, filepath.Ext(path)) // an unreadable path remains in Loaded.Skipped
		for _, p := range slices.Concat(docs...) {
			k, _ := findKey(p.key, r.keys)
			if p.value != "" && (k.name == "db.url.0" || (k.name == platformKey && hasURL)) {
				c.addWarning(p.source()+" specifies a database, but Pharos does not read that file and would use embedded storage",
					"move its settings to the main settings file, or list the file in spring.config.import"+useEmbedded)
				break
			}
		}
	}
}

// findUnknownDatabase returns the source of a JDBC URL that no setting reads, or "". It searches the
// environment only if MODE shows that the variables are those of a Nacos container.
func (r *sourceReader) findUnknownDatabase() string {
	for _, p := range slices.Concat(r.options.props, r.file.props) {
		if _, isKey := findKey(p.key, r.keys); !isKey && strings.HasPrefix(p.value, "jdbc:") {
			return p.source()
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.env)) {
		if r.env["MODE"] != "" && strings.HasPrefix(r.env[name], "jdbc:") {
			return "environment " + name
		}
	}
	return ""
}

// dataDirs returns the data directory and those of the Nacos home directories, without duplicates.
func (c *nacosChecker) dataDirs() []string {
	dirs := []string{c.Settings.Data.Dir}
	for _, home := range c.homeDirs() {
		dir := filepath.Join(home, "data")
		if !slices.ContainsFunc(dirs, func(other string) bool { return isSameDir(dir, other) }) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

func isSameDir(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}

// checkDerby reports an embedded Nacos Derby database in the data directory or the Nacos home
// directory.
func (c *nacosChecker) checkDerby() {
	if c.Settings.Data.IgnoreDerby {
		return
	}
	for _, dir := range c.NacosDataDirs {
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

// differingKeys returns the names of the effective settings whose values differ in other.
func (l *Loaded) differingKeys(other *Loaded) (names []string) {
	otherKeys := allKeys(other.sections)
	for i, k := range allKeys(l.sections) {
		isUnusedDB := strings.HasPrefix(k.name, "db.") && !l.Settings.Storage.External() && !other.Settings.Storage.External()
		if !k.inert && !isUnusedDB && k.value.String() != otherKeys[i].value.String() {
			names = append(names, k.name)
		}
	}
	return names
}

// isCritical reports whether a setting that differs between a and b changes the server's data or
// its authentication.
func isCritical(name string, a, b *Loaded) bool {
	x, y := &a.Settings, &b.Settings
	switch {
	case name == "nacos.standalone", name == "nacos.member.list":
		return x.Cluster.Standalone != y.Cluster.Standalone
	case name == authPrefix+"enabled":
		return (x.Auth.Client() == AuthEnforce) != (y.Auth.Client() == AuthEnforce)
	case name == authPrefix+"admin.enabled":
		return x.Auth.AdminAPI() != y.Auth.AdminAPI()
	case name == authPrefix+"console.enabled":
		return x.Auth.ConsoleAPI() != y.Auth.ConsoleAPI()
	case strings.HasPrefix(name, "db.pool."):
		return false
	default:
		return name == platformKey || hasAnyPrefix(name, "db.", authPrefix, "nacos.remote.server.rpc.tls.", "pharos.tls.")
	}
}

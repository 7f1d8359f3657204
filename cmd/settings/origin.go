package settings

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
)

// Origin describes the server that ran with these settings before.
type Origin struct {
	// Takeover is pharos.takeover. If it is set, it overrides the detection of Upgrade.
	Takeover Choice
	// Upgrade is true if a release before 0.5.0 ran this server. Its storage and authentication
	// then stay as that release had them.
	Upgrade bool
	// Nacos is the major version of Nacos that this server replaces: 3, or 2 for Nacos 1 and 2. It
	// is 0 if the version is ambiguous, and if Upgrade is true. It reflects only the settings until
	// [Loaded.ResolveNacosVersion] is called.
	Nacos int
}

const takeoverKey = "pharos.takeover"

func (o *Origin) keys() []settingDef {
	return []settingDef{{
		name: takeoverKey, value: choice(&o.Takeover),
		doc: "Read the settings as Nacos does (`true`), or as Pharos 0.4.0 did (`false`). If unset, it is `false` on a server that was first started by 0.4.0 or earlier, and `true` otherwise.",
	}}
}

// LoadWithDatabase is like [Load], but also recognizes an upgraded server whose data directory is
// new, such as a container without a volume. For that, it calls wasUsed, which reports whether a release
// before 0.5.0 has run on the external database in the given settings.
//
// This is the only place that separates an upgrade from a takeover. It reads the inputs twice: as
// Nacos does, and as the earlier releases did. An upgraded server keeps the second result and gets a
// warning for the differences, so no other rule needs a special case for it.
func LoadWithDatabase(args, environment []string, wasUsed func(*Settings) bool) (*Loaded, error) {
	defaults := Default()
	f, err := parseFlags(args, allKeys(defaults.sections()))
	if err != nil {
		return nil, err
	}
	in := &inputs{flags: f, env: newEnviron(environment), files: fileCache{}}
	in.cleared = in.env.clearIneffective()
	asReleased, releasedErr := in.load(releasedRules)
	wasUsedIfValid := func(s *Settings) bool { return releasedErr == nil && wasUsed(s) }
	if asReleased == nil || !isUpgrade(&asReleased.Settings, wasUsedIfValid) {
		return in.load(nacosRules)
	}
	asReleased.Settings.Origin.Upgrade = true
	asNacos, nacosErr := in.load(nacosRules)
	switch {
	case releasedErr != nil && nacosErr == nil:
		return asReleased, fmt.Errorf("%w; or set %s=true, because this server reads its settings as Pharos 0.4.0 did", releasedErr, takeoverKey)
	case releasedErr != nil:
		return asReleased, releasedErr
	case nacosErr != nil:
		asReleased.warnOfKept(Sign{
			"Nacos reads settings that this server ignores, and Pharos cannot apply them: " + oneLine(nacosErr.Error()),
			"correct or remove those settings, then set " + takeoverKey + "=true",
		})
	default:
		asReleased.warnOfDifferences(asNacos)
	}
	return asReleased, nil
}

// isUpgrade reports whether a release before 0.5.0 ran this server. pharos.takeover decides if it is set.
// Otherwise an existing data directory decides, and for a new directory the external database does.
func isUpgrade(s *Settings, wasUsed func(*Settings) bool) bool {
	switch {
	case s.Origin.Takeover != Unsaid:
		return s.Origin.Takeover == No
	case pathExists(filepath.Join(s.Data.Dir, datadir.Database)):
		return !pathExists(filepath.Join(s.Data.Dir, datadir.TakeoverMarker))
	default:
		return s.Storage.External() && wasUsed(s)
	}
}

// warnOfDifferences reports the settings that would change if this server read them as Nacos does.
// A difference in storage or authentication is a warning, and any other is listed as ignored.
func (l *Loaded) warnOfDifferences(asNacos *Loaded) {
	// secrets names the publicly known secrets that this server trusts, and that the Nacos rules would ignore.
	secrets := asNacos.Settings.Auth.publicSecrets()
	secrets = slices.DeleteFunc(secrets, func(name string) bool { return slices.Contains(l.Settings.Auth.publicSecrets(), name) })
	var critical []string
	for _, name := range l.differingKeys(asNacos) {
		switch {
		case slices.ContainsFunc(secrets, func(secret string) bool { return strings.HasPrefix(name, secret) }):
			// The last loop reports these secrets.
		case isCritical(name, l, asNacos):
			critical = append(critical, name+" ("+asNacos.source(name)+")")
		default:
			l.Ignored = append(l.Ignored, name+" ("+asNacos.source(name)+"; applied only with "+takeoverKey+"=true)")
		}
	}
	if len(critical) > 0 {
		l.warnOfKept(Sign{
			"this server keeps the storage and authentication of an earlier Pharos release, but Nacos would use other values for " + strings.Join(critical, ", "),
			"set " + takeoverKey + "=true to apply those values, or " + takeoverKey + "=false to keep the current ones",
		})
	}
	for _, s := range slices.Concat(asNacos.Former, asNacos.Skipped) {
		if !slices.Contains(l.Former, s) {
			l.warnOfKept(s)
		}
	}
	for _, name := range secrets {
		if source := l.source(name + identitySuffix(name)); source != sourceDefault {
			l.Kept = append(l.Kept, Sign{
				name + " (" + source + ") is publicly known, but this server still trusts it because an earlier Pharos release did",
				"replace it with a secret of your own on every node, or set " + takeoverKey + "=true to ignore it",
			})
		}
	}
}

// warnOfKept adds a warning, unless the operator has chosen to keep the earlier behavior.
func (l *Loaded) warnOfKept(s Sign) {
	if l.Settings.Origin.Takeover == Unsaid {
		l.Kept = append(l.Kept, s)
	}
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

func hasAnyPrefix(s string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(s, p) })
}

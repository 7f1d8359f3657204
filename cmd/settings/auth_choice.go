package settings

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// The two settings with which an operator can choose the client mode.
const (
	enforceSetting = authPrefix + "enabled=true"
	observeSetting = "pharos.auth.mode=observe"
)

// NeedsAuthChoice reports whether this is a production server, which uses cluster discovery or an
// external database, and no setting selects its client mode. Such a server must not start: a guess
// would either expose its data or cut off its running applications.
func (s *Settings) NeedsAuthChoice() bool {
	return s.Auth.Client() == AuthLocal && (!s.Cluster.Standalone || s.Storage.External())
}

// AuthChoiceError returns the error for [Settings.NeedsAuthChoice]. It names both choices, in the form
// in which the operator has configured the database or the cluster.
func (l *Loaded) AuthChoiceError() error {
	kind := "a cluster node"
	if l.Settings.Storage.External() {
		kind = "a server with an external database"
	}
	enforce, observe := l.describeAuthChoices()
	return fmt.Errorf("no setting says whether clients must log in, and %s needs nacos.core.auth.enabled or pharos.auth.mode; "+
		"to keep applications without credentials working, %s; to deny them and require a login, %s; make the same choice on every node; "+
		"with either, management requests from other machines need an administrator to exist", kind, observe, enforce)
}

// describeAuthChoices returns the instructions that add enforceSetting and observeSetting.
func (l *Loaded) describeAuthChoices() (enforce, observe string) {
	const setVariable = "set the environment variable "
	const observeVariable = setVariable + "PHAROS_AUTH_MODE=observe"
	source := l.productionSource()
	variable, isVariable := strings.CutPrefix(source, "environment ")
	switch {
	case isVariable && slices.Contains(optionsVariables(), variable): // JVM options cannot set pharos.auth.mode
		return "add -D" + enforceSetting + " to " + variable, observeVariable
	case isVariable:
		return setVariable + "NACOS_AUTH_ENABLE=true", observeVariable
	case source == "" || strings.HasPrefix(source, "flag "):
		return "add the flag --set " + enforceSetting, "add the flag --set " + observeSetting
	}
	dir := "conf"
	if members := l.Settings.Cluster.ConfFile; members != "" {
		dir = filepath.Dir(members)
	}
	file := cmp.Or(l.File, filepath.Join(dir, "application.properties"))
	addLine := func(setting string) string {
		if isYAML(filepath.Ext(file)) {
			setting = strings.Replace(setting, "=", ": ", 1)
		}
		return fmt.Sprintf("add the line %q to %s", setting, file)
	}
	return addLine(enforceSetting), addLine(observeSetting)
}

// productionSource returns the source of the setting that names the database, or else the members. It
// returns "" if the source is unknown.
func (l *Loaded) productionSource() string {
	if l.Settings.Storage.External() {
		return cmp.Or(l.sources["db.url.0"], l.sources[platformKey])
	}
	return cmp.Or(l.Settings.Cluster.ConfFile, l.sources["nacos.member.list"], l.sources["pharos.cluster.dns"],
		l.sources["nacos.core.member.lookup.type"], l.sources["pharos.cluster.join"], l.sources["pharos.mode"], l.sources["nacos.standalone"])
}

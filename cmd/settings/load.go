package settings

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
)

// entry is a raw setting value and its source.
type entry struct{ value, source string }

// sourceDefault is the source of a setting that was not set.
const sourceDefault = "default"

// Error reports an invalid setting value.
type Error struct {
	Source  string // file:line, environment NAME or flag --name
	Key     string
	Value   string // formatted for display, with secrets hidden
	Allowed string
}

// Error returns one line with the source, the invalid value and the allowed values.
func (e *Error) Error() string {
	return e.Source + ": invalid value for " + e.Key + ": " + e.Value + "; expected " + e.Allowed
}

// Loaded holds the settings and the source of each value.
type Loaded struct {
	Settings Settings
	File     string   // the properties file that was read, "" if none
	Ignored  []string // unknown keys and PHAROS_ variables, settings without effect, and misnamed files
	Former   []Sign   // warnings about a former Nacos setup; fatal only on the first startup

	// Plugins lists the Nacos plugins that are enabled, although Pharos does not run them. It maps
	// the ID of a doctor check to the setting that enables the plugin.
	Plugins map[string]string

	sections []section
	sources  map[string]string // by key name; absent for default values
}

// Load reads the settings from command-line arguments and an environment of "NAME=value" strings.
// The sources, from lowest to highest precedence, are the defaults, the properties file, the Nacos
// image's variables, Spring-style variables, PHAROS_ variables and flags.
//
// If help is requested, the error is flag.ErrHelp. Any other error is one line that states the
// problem and the allowed values.
func Load(args, environment []string) (*Loaded, error) {
	l := &Loaded{Settings: Default(), sources: map[string]string{}}
	l.sections = l.Settings.sections()
	keys := allKeys(l.sections)
	r := sourceReader{env: newEnviron(environment), file: &propertiesFile{}}
	var err error
	if r.flags, err = parseFlags(args, keys); err != nil {
		return nil, err
	}
	// Read the data directory first, because it determines where the properties file is searched
	// for.
	if dir, found := findKey("pharos.data.dir", keys); found {
		if err := l.read(&r, dir); err != nil {
			return nil, err
		}
	}
	config := r.flags.config
	if config == "" {
		config = r.env[pharosPrefix+"CONFIG"]
	}
	dirs := searchDirs(config, l.Settings.Data.Dir)
	if r.file, err = loadPropertiesFile(config, dirs); err != nil {
		return nil, err
	}
	for _, k := range keys {
		if err := l.read(&r, k); err != nil {
			return nil, err
		}
	}
	l.File = r.file.path
	l.Ignored = append(r.file.unknownKeys(keys), r.env.unknownVariables(keys)...)
	for _, k := range keys {
		if source, isSet := l.sources[k.name]; isSet && k.inert {
			l.Ignored = append(l.Ignored, k.name+" ("+source+"; has no effect)")
		}
	}
	l.applyClusterConf(dirs)
	l.Ignored = append(l.Ignored, findMisnamedFiles(dirs, r.file, l.Settings.Cluster.ConfFile)...)
	if err := l.finalize(); err != nil {
		return l, err
	}
	l.checkNacosEnvironment(&r, keys, config, dirs)
	return l, nil
}

// sourceReader looks up setting values in the flags, the environment and the properties file.
type sourceReader struct {
	flags flags
	env   environ
	file  *propertiesFile
}

// lookup returns a key's value from the source with the highest precedence.
func (r *sourceReader) lookup(k settingDef) (entry, bool, error) {
	if e, found := r.flags.values[k.name]; found {
		return e, true, nil
	}
	for _, layer := range []func(settingDef) (entry, bool){r.env.lookupPharos, r.env.lookupSpring, r.env.lookupImage} {
		if e, found := layer(k); found {
			return e, true, nil
		}
	}
	e, found := r.file.lookup(k)
	if !found {
		return entry{}, false, nil
	}
	v, err := expand(e.value, r.resolvePlaceholder)
	if err != nil {
		return e, true, err
	}
	e.value = v
	return e, strings.TrimSpace(v) != "" || k.value.TakesEmpty(), nil
}

// resolvePlaceholder resolves the name in a ${} placeholder. It tries the environment, by exact and
// Spring-style name, and then the file.
func (r *sourceReader) resolvePlaceholder(name string) (string, bool) {
	for _, v := range []string{name, envName(name, ""), envName(name, "_")} {
		if val, found := r.env[v]; found {
			return val, true
		}
	}
	p, found := r.file.byKey[name]
	return p.value, found
}

// read sets one key's field from its highest-precedence source.
func (l *Loaded) read(r *sourceReader, k settingDef) error {
	e, found, err := r.lookup(k)
	if !found {
		return nil
	}
	if err == nil {
		err = k.value.Set(e.value)
	}
	if err == nil {
		l.sources[k.name] = e.source
		return nil
	}
	if k.externalDBOnly && !l.Settings.Storage.External() { // Nacos would not read it either
		return nil
	}
	if k.oidcOnly && l.Settings.Auth.SystemType != "oidc" {
		return nil
	}
	detail := k.quoteInvalid(e.value)
	if !errors.Is(err, errInvalidValue) {
		detail += " (" + oneLine(err.Error()) + ")"
	}
	return &Error{Source: e.source, Key: k.name, Value: detail, Allowed: k.value.Allowed()}
}

// applyClusterConf finds the cluster.conf file and sets Cluster.ConfFile. As in Nacos, the file
// overrides a member list in the properties file. If a flag or the environment sets the member
// list, cluster.conf is ignored.
func (l *Loaded) applyClusterConf(dirs []string) {
	c := &l.Settings.Cluster
	source := l.sources["nacos.member.list"]
	fromFlagOrEnv := len(c.MemberList) > 0 && (strings.HasPrefix(source, "flag ") || strings.HasPrefix(source, "environment "))
	if fromFlagOrEnv {
		return
	}
	if c.ConfFile = findClusterConf(dirs); c.ConfFile != "" {
		c.MemberList = nil
	}
}

// finalize derives the values that depend on several settings, and rejects inconsistent
// combinations.
func (l *Loaded) finalize() error {
	s := &l.Settings
	s.Cluster.Pods = l.source("pharos.cluster.dns") == sourcePods
	s.Cluster.resolveMode()
	if s.Storage.External() && s.Storage.Number == 0 {
		s.Storage.Number = 1
	}
	s.Storage.finalize()
	if err := s.Storage.validate(l.source("spring.sql.init.platform")); err != nil {
		return err
	}
	if (s.TLS.CertFile == "") != (s.TLS.KeyFile == "") {
		return errors.New("nacos.remote.server.rpc.tls.certChainFile and certPrivateKey must be set together")
	}
	if s.TLS.ClientCert && s.TLS.ClientCA == "" {
		return errors.New("nacos.remote.server.rpc.tls.mutualAuthEnable is true, but no CA is configured to verify client certificates; " +
			"set nacos.remote.server.rpc.tls.trustCollectionCertFile")
	}
	if err := cmp.Or(s.DNS.finalize(s.Server.DNSPort), s.Auth.validate()); err != nil {
		return err
	}
	// The default console port may equal the gRPC port. The server then finds the console port in
	// use, which causes only a warning.
	consoleOnGRPC := s.Console.Port == s.Server.GRPCPort() && l.source("nacos.console.port") != sourceDefault
	if p := s.Server.Port; s.DNS.port() == p || s.DNS.port() == s.Server.GRPCPort() || consoleOnGRPC {
		return errors.New("port conflict: two of these ports are the same: HTTP " + strconv.Itoa(p) + ", gRPC " + strconv.Itoa(s.Server.GRPCPort()) +
			", console " + strconv.Itoa(s.Console.Port) + ", DNS " + strconv.Itoa(s.DNS.port()) + "; change one with --port or --set")
	}
	return nil
}

// source returns the source of a key's value.
func (l *Loaded) source(name string) string {
	if s, isSet := l.sources[name]; isSet {
		return s
	}
	return sourceDefault
}

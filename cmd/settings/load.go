package settings

import (
	"cmp"
	"errors"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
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
	File     string   // the main settings file, "" if none
	Ignored  []string // unknown keys and PHAROS_ variables, settings without effect, and misnamed files
	Former   []Sign   // warnings about a former Nacos setup; fatal only on the first startup
	Skipped  []Sign   // settings and defaults that Nacos would apply and Pharos does not; never fatal
	Warnings []Sign   // warnings that the Nacos version is ambiguous; never fatal

	// NacosDataDirs lists the directories in which a former Nacos server may have stored its data.
	NacosDataDirs []string

	// Plugins lists the Nacos plugins that are enabled, although Pharos does not run them. It maps
	// the ID of a doctor check to the setting that enables the plugin.
	Plugins map[string]string

	stock    []string // the entries of Ignored that need no action
	sections []section
	sources  map[string]string // by key name; absent for default values
}

// Load reads the settings from command-line arguments and an environment of "NAME=value" strings.
// The sources, from lowest to highest precedence, are the defaults, the settings files, the Nacos
// image's variables, Spring-style variables, JVM options, PHAROS_ variables and flags.
//
// If help is requested, the error is flag.ErrHelp. Any other error has one line for each problem,
// which states the allowed values. If only values are invalid, the result is not nil, and has the
// defaults in their place.
func Load(args, environment []string) (*Loaded, error) {
	defaults := Default()
	f, err := parseFlags(args, allKeys(defaults.sections()))
	if err != nil {
		return nil, err
	}
	in := &inputs{flags: f, env: newEnviron(environment), files: fileCache{}}
	in.cleared = in.env.clearIneffective()
	return in.load(false)
}

// inputs holds the command line, the environment and the files.
type inputs struct {
	flags flags
	env   environ
	files fileCache

	cleared []string // notes on the variables that count as unset
}

// load reads the settings. If customWins is true, conf/custom.properties overrides the main file, as
// in the Nacos images up to 2.1.0.
func (in *inputs) load(customWins bool) (*Loaded, error) {
	l := &Loaded{Settings: Default(), sources: map[string]string{}}
	l.sections = l.Settings.sections()
	r := newSourceReader(in, customWins, allKeys(l.sections))
	// Read the data directory first, because it determines where settings files are searched for.
	if dir, found := findKey("pharos.data.dir", r.keys); found {
		if err := l.read(r, dir); err != nil {
			return nil, err
		}
	}
	if err := r.openFiles(l.Settings.Data.Dir); err != nil {
		return nil, err
	}
	invalid := map[string]error{}
	for _, k := range r.keys {
		invalid[k.name] = l.read(r, k)
	}
	l.File = r.file.path
	l.applyClusterConf(r.dirs)
	l.Settings.Cluster.Pods = l.source("pharos.cluster.dns") == sourcePods
	l.Settings.Cluster.resolveMode()
	l.applyTLSDefault(r)
	l.listIgnored(r)
	// The image runs a cluster for any unknown MODE. Without members, the value is a typing error.
	if e, ok := errors.AsType[*Error](invalid["pharos.mode"]); ok && e.Source == "environment MODE" && !l.Settings.Cluster.Standalone {
		delete(invalid, "pharos.mode")
		l.Ignored = append(l.Ignored, r.env.describeIneffective("MODE", "standalone or cluster"))
	}
	l.applyNacosDefaults(r)
	l.ignorePublicSecrets()
	errs := l.relevantErrors(r.keys, invalid)
	errs = slices.Concat(errs, l.findMisspelled(r), l.finalize(errs))
	l.checkNacosEnvironment(r)
	return l, errors.Join(errs...)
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
	detail := k.quoteInvalid(e.value)
	if !errors.Is(err, errInvalidValue) {
		detail += " (" + oneLine(err.Error()) + ")"
	}
	return &Error{Source: e.source, Key: k.name, Value: detail, Allowed: k.value.Allowed()}
}

// relevantErrors returns the errors of the keys that the server needs.
func (l *Loaded) relevantErrors(keys []settingDef, invalid map[string]error) (errs []error) {
	s := &l.Settings
	for _, k := range keys {
		isUnused := (k.externalDBOnly && !s.Storage.External()) || (k.oidcOnly && s.Auth.SystemType != "oidc")
		isOptional := hasAnyPrefix(k.name, tokenSecretKey, identityKey) // only an undefined placeholder makes them invalid
		if err := invalid[k.name]; err != nil && !isUnused && !isOptional {
			errs = append(errs, err)
		}
	}
	return errs
}

// listIgnored adds to l.Ignored. Possible typing errors come first, because the doctor shortens the list.
func (l *Loaded) listIgnored(r *sourceReader) {
	unknown, stock := r.file.unknownKeys(r.keys)
	l.stock = slices.Clone(stock)
	l.Ignored = slices.Concat(l.Ignored, unknown, r.env.unknownVariables(r.keys), r.cleared)
	for _, k := range r.keys {
		if source, isSet := l.sources[k.name]; isSet && k.inert {
			text := k.name + " (" + source + "; has no effect)"
			l.Ignored = append(l.Ignored, text)
			if isStockProperty(k.name, k.value.String()) {
				l.stock = append(l.stock, text)
			}
		}
	}
	l.Ignored = slices.Concat(l.Ignored, findMisnamedFiles(r.dirs, r.file, l.Settings.Cluster.ConfFile), stock)
}

// SplitIgnored divides l.Ignored into the entries that may be mistakes, and the keys of the stock
// Nacos settings files, which need no action.
func (l *Loaded) SplitIgnored() (suspect, stock []string) {
	for _, text := range l.Ignored {
		if slices.Contains(l.stock, text) {
			stock = append(stock, text)
		} else {
			suspect = append(suspect, text)
		}
	}
	return suspect, stock
}

// applyClusterConf finds the cluster.conf file and sets Cluster.ConfFile. As in Nacos, the file
// overrides a member list in the properties file. If a flag or the environment sets the member
// list, cluster.conf is ignored.
func (l *Loaded) applyClusterConf(dirs []string) {
	c := &l.Settings.Cluster
	if len(c.MemberList) > 0 && hasAnyPrefix(l.sources["nacos.member.list"], "flag ", "environment ") {
		return
	}
	switch found, crOnly := findClusterConf(dirs); {
	case found != "":
		c.ConfFile, c.MemberList = found, nil
	case crOnly != "" && (c.hasMembers() || l.hasRunStandalone()): // an upgrade must not change the members
		l.Ignored = append(l.Ignored, crOnly+" (convert its CR line ends to LF to apply it)")
	default:
		c.ConfFile = crOnly
	}
}

// hasRunStandalone reports whether the data directory belongs to a standalone server, and no setting
// selects cluster mode.
func (l *Loaded) hasRunStandalone() bool {
	c, dir := l.Settings.Cluster, l.Settings.Data.Dir
	c.resolveMode()
	return c.Standalone && pathExists(filepath.Join(dir, datadir.Database)) && !pathExists(filepath.Join(dir, datadir.Raft))
}

// finalize derives the values that depend on several settings, and returns an error for each
// inconsistent combination. invalid holds the errors of single values, which are not repeated.
func (l *Loaded) finalize(invalid []error) (errs []error) {
	s := &l.Settings
	s.Storage.finalize()
	isURLInvalid := slices.ContainsFunc(invalid, func(err error) bool {
		e, ok := errors.AsType[*Error](err)
		return ok && strings.HasPrefix(e.Key, "db.url.")
	})
	if !isURLInvalid {
		errs = append(errs, s.Storage.validate(l.source(platformKey)))
	}
	if (s.TLS.CertFile == "") != (s.TLS.KeyFile == "") {
		errs = append(errs, errors.New("nacos.remote.server.rpc.tls.certChainFile and certPrivateKey must be set together"))
	}
	if s.TLS.ClientCert && s.TLS.ClientCA == "" {
		errs = append(errs, errors.New("nacos.remote.server.rpc.tls.mutualAuthEnable is true, but no CA is configured to verify client certificates; "+
			"set nacos.remote.server.rpc.tls.trustCollectionCertFile"))
	}
	errs = append(errs, s.DNS.finalize(s.Server.DNSPort), s.Auth.validate())
	// The default console port may equal the gRPC port. The server then finds the console port in
	// use, which causes only a warning.
	consoleOnGRPC := s.Console.Port == s.Server.GRPCPort() && l.source("nacos.console.port") != sourceDefault
	if p := s.Server.Port; s.DNS.port() == p || s.DNS.port() == s.Server.GRPCPort() || consoleOnGRPC {
		errs = append(errs, errors.New("port conflict: two of these ports are the same: HTTP "+strconv.Itoa(p)+", gRPC "+strconv.Itoa(s.Server.GRPCPort())+
			", console "+strconv.Itoa(s.Console.Port)+", DNS "+strconv.Itoa(s.DNS.port())+"; change one with --port or --set"))
	}
	return errs
}

// source returns the source of a key's value.
func (l *Loaded) source(name string) string { return cmp.Or(l.sources[name], sourceDefault) }

package settings

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"strings"
)

// ErrCommandLine is wrapped by the error that [Load] returns for a command line that cannot be
// parsed.
var ErrCommandLine = errors.New("command line")

// flags holds the values from the command line.
type flags struct {
	config string           // --config
	values map[string]entry // by key name

	byAlias map[string]bool // by key name: whether --set gave the value under an alias
}

// parseFlags parses the command line. The values are validated later, with those from other
// sources.
func parseFlags(args []string, keys []settingDef) (flags, error) {
	f := flags{values: map[string]entry{}, byAlias: map[string]bool{}}
	set := flag.NewFlagSet("pharos", flag.ContinueOnError)
	set.SetOutput(io.Discard)
	set.StringVar(&f.config, "config", "", "")
	for _, k := range keys {
		if k.flag == "" {
			continue
		}
		record := func(name string) func(string) error {
			return func(v string) error {
				f.values[k.name] = entry{value: v, source: "flag " + name}
				return nil
			}
		}
		set.Func(k.flag, "", record("--"+k.flag))
		if k.short != "" {
			set.Func(k.short, "", record("-"+k.short))
		}
	}
	set.Func("set", "", func(kv string) error { return f.set(kv, keys) })
	if err := set.Parse(args); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			return f, err
		}
		return f, fmt.Errorf("%w: %w", ErrCommandLine, err)
	}
	if set.NArg() > 0 {
		return f, fmt.Errorf(`%w: unexpected argument %q; run "pharos help" for usage`, ErrCommandLine, set.Arg(0))
	}
	return f, nil
}

// set handles --set key=value.
func (f flags) set(kv string, keys []settingDef) error {
	name, v, found := strings.Cut(kv, "=")
	if !found {
		return errors.New("expected KEY=VALUE")
	}
	k, found := findKey(strings.TrimSpace(name), keys)
	if !found {
		return errors.New(`unknown setting; run "pharos settings" to list all settings`)
	}
	f.values[k.name] = entry{value: v, source: "flag --set"}
	f.byAlias[k.name] = normalizeName(strings.TrimSpace(name)) != normalizeName(k.name)
	return nil
}

// withoutAliasFlag returns a reader that ignores the flag of a key, if the flag used an alias.
func (r *sourceReader) withoutAliasFlag(key string) *sourceReader {
	if !r.flags.byAlias[key] {
		return r
	}
	reader, in := *r, *r.inputs
	in.flags.values = maps.Clone(in.flags.values)
	delete(in.flags.values, key)
	reader.inputs = &in
	return &reader
}

// findKey returns the key with the given name or alias.
func findKey(name string, keys []settingDef) (settingDef, bool) {
	for _, k := range keys {
		for _, s := range k.spellings() {
			if s == name || (!k.exact && normalizeName(s) == normalizeName(name)) {
				return k, true
			}
		}
	}
	return settingDef{}, false
}

// Flag describes a flag that [Load] accepts. Every flag requires a value.
type Flag struct{ Name, Short, Value, Doc string }

// Flags returns the server's flags.
func Flags() (all []Flag) {
	s := Default()
	for _, k := range allKeys(s.sections()) {
		if k.flag == "" {
			continue
		}
		doc := k.usage
		if d := k.displayValue(); d != "" {
			doc += " (default " + d + ")"
		}
		all = append(all, Flag{k.flag, k.short, "VALUE", doc})
	}
	return append(all,
		Flag{"config", "", "PATH", "path of application.properties or its directory (default conf in the data directory, then ./conf)"},
		Flag{"set", "", "KEY=VALUE", "override any setting, as KEY=VALUE; can be repeated"})
}

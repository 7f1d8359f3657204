package settings

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
)

// sourceReader looks up setting values in the flags, the environment and the settings files.
type sourceReader struct {
	*inputs

	customWins bool // see inputs.load

	keys   []settingDef
	config string   // the path in --config or PHAROS_CONFIG
	dirs   []string // the directories with Nacos files, in order of precedence

	options *propertiesFile // JVM options, and other properties from the environment
	file    *propertiesFile // the settings files, merged
	unread  []Sign          // settings files that Nacos would read and Pharos cannot
	skipped []Sign          // see [Loaded.Skipped]

	skippedPaths    []string // the files and directories that skipped names
	missingProfiles []string // active profiles that select no file or document
}

func newSourceReader(in *inputs, customWins bool, keys []settingDef) *sourceReader {
	return &sourceReader{
		inputs: in, customWins: customWins, keys: keys, config: cmp.Or(in.flags.config, in.env[pharosPrefix+"CONFIG"]),
		options: &propertiesFile{}, file: &propertiesFile{},
	}
}

// openFiles reads the JVM options and the settings files.
func (r *sourceReader) openFiles(dataDir string) error {
	r.dirs = searchDirs(r.config, dataDir)
	r.options = r.env.options(r.keys)
	if base := r.env["BASE_DIR"]; base != "" {
		r.dirs = append(r.dirs, filepath.Join(base, "conf"))
	}
	return r.openSpringFiles()
}

// lookup returns a key's value from the source with the highest precedence.
func (r *sourceReader) lookup(k settingDef) (entry, bool, error) {
	if e, found := r.flags.values[k.name]; found {
		return e, true, nil
	}
	if e, found := r.env.lookupPharos(k); found {
		return e, true, nil
	}
	return r.lookupAsNacos(k)
}

// lookupAsNacos returns a key's value from the sources that Nacos reads. The database variables of
// the image come last, because they take effect only through placeholders in the image's own
// settings file, which a mounted file replaces.
func (r *sourceReader) lookupAsNacos(k settingDef) (entry, bool, error) {
	if e, found := r.env.lookupImage(k); found && isScriptVariable(e.source) {
		return e, true, nil
	}
	if e, found, err := r.lookupExpanded(r.options, k); found {
		return e, true, err
	}
	// Nacos skips an empty platform, and reads the next name of that setting.
	if e, found := r.env.lookupSpring(k); found && (e.value != "" || k.name != platformKey) {
		return e, true, nil
	}
	if e, found := r.env.lookupImage(k); found {
		return e, true, nil
	}
	e, found, err := r.lookupExpanded(r.file, k)
	if found && err == nil && strings.TrimSpace(e.value) != "" {
		return e, true, nil
	}
	if fallback, isSet := r.env.lookupImageFile(k); isSet {
		return fallback, true, nil
	}
	return e, found, err
}

// lookupExpanded returns a key's value in f, with its placeholders replaced.
func (r *sourceReader) lookupExpanded(f *propertiesFile, k settingDef) (entry, bool, error) {
	e, found := f.lookup(k)
	if !found {
		return entry{}, false, nil
	}
	v, err := expand(e.value, func(name string) (string, bool) {
		part, found := r.resolvePlaceholder(name)
		if strings.HasPrefix(k.name, "db.url.") { // trailing spaces would end up inside the URL
			part = strings.TrimSpace(part)
		}
		return part, found
	})
	if err != nil {
		return e, true, err
	}
	e.value = v
	return e, strings.TrimSpace(v) != "" || k.value.TakesEmpty(), nil
}

// resolvePlaceholder resolves the name in a ${} placeholder. It tries the JVM options, the
// environment by exact and Spring-style name, and then the files.
func (r *sourceReader) resolvePlaceholder(name string) (string, bool) {
	if p, found := r.options.byKey[name]; found {
		return p.value, true
	}
	for _, v := range []string{name, envName(name, ""), envName(name, "_")} {
		if val, found := r.env[v]; found {
			return val, true
		}
	}
	if p, found := r.file.byKey[name]; found {
		return p.value, true
	}
	if name == "nacos.home" { // the start script sets it
		return filepath.Dir(r.confDir()), true
	}
	return "", false
}

// property returns the value that Nacos would have for a property that is not a Pharos setting. The
// value is empty if the property is unset or has an undefined placeholder.
func (r *sourceReader) property(name string) entry {
	return r.propertyIn(r.file, name)
}

// propertyIn is like property, with f as the only settings file.
func (r *sourceReader) propertyIn(f *propertiesFile, name string) entry {
	k := propertyKey(name)
	e, found, err := r.lookupExpanded(r.options, k)
	if !found {
		e, found = r.env.lookupSpring(k)
		if !found {
			e, _, err = r.lookupExpanded(f, k)
		}
	}
	if err != nil {
		return entry{}
	}
	return entry{strings.TrimSpace(e.value), e.source}
}

// propertyKey returns the definition of a Nacos property that can be a string or a list.
func propertyKey(name string) settingDef {
	return settingDef{name: name, value: field[[]string]{ptr: new([]string)}}
}

// confDir returns the directory of the main settings file.
func (r *sourceReader) confDir() string {
	return filepath.Dir(cmp.Or(r.file.path, filepath.Join("conf", "application.properties")))
}

// hasProperty reports whether a JVM option or a settings file has a property with one of the
// prefixes.
func (r *sourceReader) hasProperty(prefixes ...string) bool {
	return slices.ContainsFunc(slices.Concat(r.options.props, r.file.props), func(p property) bool {
		return hasAnyPrefix(normalizeName(p.key), prefixes...)
	})
}

func hasAnyPrefix(s string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(s, p) })
}

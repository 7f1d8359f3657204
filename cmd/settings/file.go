package settings

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/pharos-registry/pharos/persistence/textutil"
)

// propertiesFile holds the properties of one settings file, or of several merged sources.
type propertiesFile struct {
	path  string // empty if no file was found
	props []property
	byKey map[string]property // keyed as spelled in the file; the last duplicate wins, as in Java
}

// searchDirs returns the directories to search for Nacos files, in order of precedence.
func searchDirs(configPath, dataDir string) []string {
	dirs := []string{filepath.Join(dataDir, "conf"), "conf"}
	if configPath != "" {
		if st, err := os.Stat(configPath); err == nil && !st.IsDir() {
			configPath = filepath.Dir(configPath)
		}
		dirs = slices.Insert(dirs, 0, configPath)
	}
	return dirs
}

func isMissing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// fileCache holds the content of settings files by path. Each file is read once, because it may be
// a pipe.
type fileCache map[string][]byte

// read returns the content of a settings file.
func (c fileCache) read(path string) ([]byte, error) {
	if raw, found := c[filepath.Clean(path)]; found {
		return raw, nil
	}
	f, err := os.Open(path) //nolint:gosec // the operator supplies the path
	if err != nil {
		return nil, unreadableFile(err)
	}
	defer func() { _ = f.Close() }()
	raw, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if len(raw) > maxFileBytes {
		return nil, fmt.Errorf("%s: file exceeds the limit of %d bytes", path, maxFileBytes)
	}
	if err == nil {
		c[filepath.Clean(path)] = raw
	}
	return raw, unreadableFile(err)
}

// unreadableFile explains a failure to read a settings file. It returns nil if err is nil.
func unreadableFile(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("cannot read the settings file: %w; check the path and permissions, or specify another file with --config", err)
}

func newFile(path string, props []property) *propertiesFile {
	f := &propertiesFile{path: path, props: props, byKey: make(map[string]property, len(props))}
	for _, p := range props {
		f.byKey[p.key] = p
	}
	return f
}

// lookup returns a key's unexpanded value. It prefers the first spelling with a non-empty value,
// and returns an empty value only if the key accepts one.
func (f *propertiesFile) lookup(k settingDef) (entry, bool) {
	var blank *entry // the first spelling with an empty value
	for _, s := range k.spellings() {
		p, found := f.lookupSpelling(s, k)
		if !found {
			continue
		}
		e := entry{value: p.value, source: p.source()}
		if strings.TrimSpace(p.value) != "" {
			return e, true
		}
		if blank == nil {
			blank = &e
		}
	}
	if blank != nil && k.value.TakesEmpty() {
		return *blank, true
	}
	return entry{}, false
}

// lookupSpelling finds one spelling of a key: exactly, in a form that Spring treats as equivalent,
// or, for a list setting, as the elements name[0], name[1] and so on. If k.exact is set, only the
// exact form matches.
func (f *propertiesFile) lookupSpelling(spelling string, k settingDef) (property, bool) {
	if p, found := f.byKey[spelling]; found || k.exact {
		return p, found
	}
	for _, p := range slices.Backward(f.props) {
		if normalizeName(p.key) == normalizeName(spelling) {
			return p, true
		}
	}
	if _, isList := k.value.(field[[]string]); !isList {
		return property{}, false
	}
	var all property
	for i := 0; ; i++ {
		p, found := f.byKey[spelling+"["+strconv.Itoa(i)+"]"]
		if !found {
			return all, i > 0
		}
		if i == 0 {
			all = p
		} else {
			all.value += "," + p.value
		}
	}
}

// unknownKeys returns the unrecognized keys with their line numbers. The keys of the stock Nacos
// files are returned separately.
func (f *propertiesFile) unknownKeys(keys []settingDef) (unknown, stock []string) {
	for _, p := range f.props {
		base, _, _ := strings.Cut(p.key, "[")
		_, isSetting := findKey(p.key, keys)
		k, isListElement := findKey(base, keys) // such as name[0]
		if isListElement {
			_, isListElement = k.value.(field[[]string])
		}
		where := p.source()
		if p.file == f.path {
			where = "line " + strconv.Itoa(p.line)
		}
		if c := textutil.FindInvisible(p.key); c != "" {
			where += "; remove the invisible character " + c + " from the name"
		}
		switch name := oneLine(p.key) + " (" + where + ")"; {
		case isSetting, isListElement, isLoaderProperty(p.key): // the key is recognized
		case isStockProperty(p.key, p.value):
			stock = append(stock, name)
		default:
			unknown = append(unknown, name)
		}
	}
	return unknown, stock
}

// findClusterConf returns the path of the first cluster.conf that lists a member, or "". A
// malformed file is returned too, so that its error is reported when it is read.
//
// Releases up to 0.5.0 read a file with CR line ends as one line, and skipped it if it began with a
// comment. Such a file is returned as crOnly, and only if there is no other.
func findClusterConf(dirs []string) (found, crOnly string) {
	isMember := func(line string) bool {
		line = strings.TrimSpace(line)
		return line != "" && line[0] != '#'
	}
	for _, d := range dirs {
		path := filepath.Join(d, "cluster.conf")
		raw, err := os.ReadFile(path) //nolint:gosec // in a directory that the operator supplies
		if err != nil {
			continue
		}
		text, err := textutil.Decode(raw)
		if (err != nil && !errors.Is(err, textutil.ErrNotUTF8)) || slices.ContainsFunc(strings.Split(text, "\n"), isMember) {
			return path, ""
		}
		if crOnly == "" && slices.ContainsFunc(splitLines(text), isMember) {
			crOnly = path
		}
	}
	return "", crOnly
}

// findMisnamedFiles lists the files that were probably meant as a missing application.properties or
// cluster.conf, each with a note of the correct name. It looks for a .txt suffix, which Windows
// hides, and for YAML files that were not read.
func findMisnamedFiles(dirs []string, props *propertiesFile, clusterConf string) []string {
	var all []string
	check := func(right string, wrong ...string) {
		for _, d := range dirs {
			for _, w := range wrong {
				if st, err := os.Stat(filepath.Join(d, w)); err == nil && st.Mode().IsRegular() {
					all = append(all, filepath.Join(d, w)+" (the file must be named "+right+")")
				}
			}
		}
	}
	if props.path == "" {
		check("application.properties", "application.properties.txt", "application.yml", "application.yaml")
	}
	if clusterConf == "" {
		check("cluster.conf", "cluster.conf.txt")
	}
	return all
}

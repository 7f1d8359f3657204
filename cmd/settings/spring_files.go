package settings

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxSettingsFiles limits the number of files that locations, profiles and imports can name.
const maxSettingsFiles = 256

// springLoader finds and reads the settings files in the order of Spring Boot. It runs twice,
// because the files that need no profile determine which profiles are active.
type springLoader struct {
	reader   *sourceReader
	profiles []string     // nil in the first run
	docs     [][]property // the active documents, from lowest to highest precedence
	files    []string     // absolute paths, so that each file is read once
	unread   []Sign
	isUsed   map[string]bool // the profiles that selected a file or a document

	trees      []string // the configuration trees that were read
	candidates []string // paths that Spring would read, and that this loader does not follow
	skipped    []Sign
}

// location is a settings file without its extension, such as conf/application.
type location struct {
	base       string
	extensions []string // from lowest to highest precedence
}

func springExtensions() []string { return []string{".yaml", ".yml", ".properties"} }

// openSpringFiles sets r.file, r.unread and r.skipped.
func (r *sourceReader) openSpringFiles() error {
	main, err := r.findMainFile()
	if err != nil {
		return err
	}
	// The first run determines the active profiles, and the second run also reads their files.
	var profiles []string
	var s *springLoader
	for range 2 {
		r.file = &propertiesFile{path: main}
		s = &springLoader{reader: r, profiles: profiles, isUsed: map[string]bool{}}
		if err := s.loadAll(main); err != nil {
			return err
		}
		profiles = r.activeProfiles()
	}
	r.unread, r.skipped = s.unread, s.findSkipped()
	r.missingProfiles = slices.DeleteFunc(splitNames(r.property("spring.profiles.active").value), func(p string) bool { return s.isUsed[p] })
	r.blankEmptyPlaceholders()
	return nil
}

// findMainFile returns the file that --config names, or else the first application file in r.dirs.
// It returns "" if there is none.
func (r *sourceReader) findMainFile() (string, error) {
	dirs := r.dirs
	if st, err := os.Stat(r.config); err == nil && st.IsDir() {
		dirs = []string{r.config}
	} else if r.config != "" {
		return r.config, unreadableFile(err)
	}
	// A properties file in any directory comes first, as in the releases that read no YAML.
	for _, extension := range slices.Backward(springExtensions()) {
		for _, dir := range dirs {
			path := filepath.Join(dir, "application"+extension)
			if _, err := r.files.read(path); !isMissing(err) {
				return path, err
			}
		}
	}
	if r.config == "" {
		return "", nil
	}
	_, err := r.files.read(filepath.Join(r.config, "application.properties"))
	return "", err
}

// loadAll reads the default locations and then the configured locations. main is the result of findMainFile.
func (s *springLoader) loadAll(main string) error {
	r := s.reader
	conf := r.confDir()
	initd := filepath.Join(conf, "..", "init.d")
	extensions := springExtensions()
	mainLocation := location{filepath.Join(conf, "application"), extensions}
	hasStandardName := slices.Contains(extensions, strings.TrimPrefix(filepath.Base(main), "application"))
	if main != "" && !hasStandardName {
		mainLocation = fileLocation(main)
	}
	custom := location{filepath.Join(conf, "custom"), extensions}
	group := []location{{filepath.Join(initd, "application"), extensions}, {filepath.Join(initd, "custom"), extensions}, custom, mainLocation}
	if r.customWins {
		group[2], group[3] = mainLocation, custom
	}
	if r.config != "" { // the operator has replaced the locations and names of Nacos
		return s.loadGroup(group)
	}
	// With an empty file, propertyIn reads only the JVM options and the environment.
	names := splitNames(r.propertyIn(&propertiesFile{}, "spring.config.name").value)
	for _, name := range names { // each name moves to the end of the group, which has the highest precedence
		l := location{filepath.Join(conf, name), extensions}
		group = append(slices.DeleteFunc(group, func(other location) bool { return other.base == l.base }), l)
	}
	if len(names) == 0 {
		names = []string{"application"}
	}
	err := s.loadGroup(group)
	for _, key := range []string{"spring.config.location", "spring.config.additional-location", "spring.config.import"} {
		err = errors.Join(err, s.loadReferences(r.propertyIn(&propertiesFile{}, key), ".", names))
	}
	return err
}

func fileLocation(path string) location {
	extension := filepath.Ext(path)
	return location{strings.TrimSuffix(path, extension), []string{extension}}
}

// loadGroup reads the existing files at the locations in group, which are ordered from lowest to highest
// precedence. It reads the files without a profile first, so that the files of profiles override them all.
func (s *springLoader) loadGroup(group []location) error {
	for _, profile := range slices.Concat([]string{""}, s.profiles) {
		for _, l := range group {
			base := l.base
			if profile != "" {
				base += "-" + profile
			}
			for _, extension := range l.extensions {
				if _, err := os.Stat(base + extension); isMissing(err) {
					continue
				}
				s.isUsed[profile] = true
				if err := s.loadFile(base+extension, extension); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// loadFile adds the active documents of a file, each followed by the files that it imports.
func (s *springLoader) loadFile(path, extension string) error {
	absolute, err := filepath.Abs(path)
	st, statErr := os.Stat(path)
	isDir := statErr == nil && st.IsDir() // Docker creates a directory if the source of a mount is missing
	if err != nil || slices.Contains(s.files, absolute) || isDir {
		return err
	}
	s.files = append(s.files, absolute)
	if len(s.files) > maxSettingsFiles {
		return fmt.Errorf("%s: the settings are limited to %d files; merge some of them", path, maxSettingsFiles)
	}
	docs, err := s.reader.files.readDocuments(path, extension)
	if err != nil {
		return err
	}
	for _, doc := range docs {
		f := newFile(path, doc)
		if !s.isActive(f) {
			continue
		}
		s.add(doc)
		imports, _, err := s.reader.lookupExpanded(f, propertyKey("spring.config.import"))
		if err != nil {
			return fmt.Errorf("%s: spring.config.import: %w", imports.source, err)
		}
		if err := s.loadReferences(imports, filepath.Dir(path), []string{"application"}); err != nil {
			return err
		}
	}
	return nil
}

// add appends a document, and makes it available to the placeholders of later documents.
func (s *springLoader) add(doc []property) {
	s.docs = append(s.docs, doc)
	s.reader.file = mergeDocuments(s.reader.file.path, s.docs)
}

// loadReferences reads the files that a location or import property lists. dir is the base of a
// relative path without a prefix, and names are the files to read in a directory.
func (s *springLoader) loadReferences(e entry, dir string, names []string) error {
	for _, reference := range strings.FieldsFunc(e.value, func(r rune) bool { return r == ',' || r == ';' }) {
		reference, isOptional := strings.CutPrefix(strings.TrimSpace(reference), "optional:")
		path, hint := cutExtensionHint(reference)
		kind, path := s.resolve(path, dir)
		st, err := os.Stat(path)
		switch {
		case kind == "" || (err != nil && !isOptional):
			s.unread = append(s.unread, Sign{
				e.source + " makes Nacos read the settings in " + oneLine(maskURL(reference)) + ", which Pharos cannot find or read",
				"copy those settings to a file that Pharos reads, and correct or remove the reference",
			})
			err = nil
		case err != nil:
			s.noteMissingReference(e.source, kind, path, names)
			err = nil
		case kind == "configtree":
			err = s.loadTree(path)
		case st.IsDir():
			var group []location
			for _, name := range names {
				group = append(group, location{filepath.Join(path, name), springExtensions()})
			}
			err = s.loadGroup(group)
		case hint != "":
			err = s.loadFile(path, hint)
		default:
			err = s.loadGroup([]location{fileLocation(path)})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// cutExtensionHint splits a reference such as secrets[.yaml] into its path and its extension.
func cutExtensionHint(reference string) (path, extension string) {
	if path, hint, found := strings.Cut(reference, "[."); found && strings.HasSuffix(hint, "]") {
		return path, "." + strings.TrimSuffix(hint, "]")
	}
	return reference, ""
}

// resolve returns the kind and the path of a reference. The kind is empty if the reference does not
// name a local file.
func (s *springLoader) resolve(reference, dir string) (kind, path string) {
	conf := s.reader.confDir()
	kind, path, hasPrefix := strings.Cut(reference, ":")
	if !hasPrefix || len(kind) == 1 { // a drive letter is not a prefix
		kind, path = "file", reference
	} else {
		dir = "."
	}
	switch kind {
	case "classpath": // the conf directory is on the class path of Nacos
		return kind, filepath.Join(conf, path)
	case "file", "configtree":
		if filepath.IsAbs(path) {
			return kind, filepath.Clean(path)
		}
		fixed, _, _ := strings.Cut(path, "*") // the part before any wildcard
		if !pathExists(filepath.Join(dir, fixed)) && pathExists(filepath.Join(conf, "..", fixed)) {
			return kind, filepath.Join(conf, "..", path) // Nacos runs in its home directory
		}
		return kind, filepath.Join(dir, path)
	default:
		return "", ""
	}
}

// loadTree adds a directory in which each file holds one property, as a Kubernetes Secret does.
func (s *springLoader) loadTree(dir string) error {
	s.trees = append(s.trees, dir)
	var doc []property
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		path := filepath.Join(dir, name)
		switch st, statErr := os.Stat(path); {
		case err != nil || statErr != nil:
			return unreadableFile(errors.Join(err, statErr))
		case strings.HasPrefix(d.Name(), "..") && d.IsDir(): // the kubelet's storage for the linked files
			return fs.SkipDir
		case st.IsDir() && !d.IsDir() && !strings.HasPrefix(d.Name(), ".."): // WalkDir does not follow links
			s.candidates = append(s.candidates, path)
			return nil
		case !st.Mode().IsRegular():
			return nil
		case len(doc) == maxSettingsFiles:
			return fmt.Errorf("%s: a configuration tree is limited to %d files", dir, maxSettingsFiles)
		}
		raw, err := s.reader.files.read(path)
		doc = append(doc, property{key: strings.ReplaceAll(name, "/", "."), value: strings.TrimSpace(string(raw)), file: path})
		return err
	})
	s.add(doc)
	return err
}

// blankEmptyPlaceholders empties each value whose placeholders expand to nothing, so that it does
// not hide another name of the same setting.
func (r *sourceReader) blankEmptyPlaceholders() {
	props := slices.Clone(r.file.props)
	for i, p := range props {
		if v, err := expand(p.value, r.resolvePlaceholder); err == nil && strings.TrimSpace(v) == "" {
			props[i].value = ""
		}
	}
	r.file = newFile(r.file.path, props)
}

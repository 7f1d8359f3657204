package settings

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxSkippedPaths limits the number of paths that a warning names.
const maxSkippedPaths = 20

// findSkipped returns warnings for the Spring features that the settings use and the loader lacks.
// They do not stop a first startup, because every startup of a container without a volume is one.
// For the exception, see [nacosChecker.checkSkippedDatabase].
func (s *springLoader) findSkipped() []Sign {
	s.noteDefaultLocations()
	s.noteHiddenIncludes()
	if e, found := s.reader.file.lookup(propertyKey("spring.config.activate.on-cloud-platform")); found {
		s.skipped = append(s.skipped, Sign{
			e.source + " limits a document to a cloud platform, but Pharos applies that document everywhere",
			"remove the condition, or use spring.config.activate.on-profile",
		})
	}
	if paths := s.skippedPaths(); len(paths) > 0 {
		s.reader.skippedPaths = paths
		s.skipped = append(s.skipped, Sign{
			"Nacos may read the settings in " + oneLine(strings.Join(paths, ", ")) + ", which Pharos does not read",
			"move those settings to the main settings file, or list each file in spring.config.import",
		})
	}
	return s.skipped
}

// skippedPaths returns the candidates that exist and were not read under any name.
func (s *springLoader) skippedPaths() (paths []string) {
	var seen []os.FileInfo
	for _, path := range slices.Concat(s.files, s.trees) {
		if st, err := os.Stat(path); err == nil {
			seen = append(seen, st)
		}
	}
	for _, path := range s.candidates {
		st, err := os.Stat(path)
		if err != nil || slices.ContainsFunc(seen, func(other os.FileInfo) bool { return os.SameFile(st, other) }) {
			continue
		}
		if len(paths) == maxSkippedPaths {
			return append(paths, "and other files")
		}
		seen, paths = append(seen, st), append(paths, path)
	}
	return paths
}

// noteDefaultLocations records the files in the default locations of Spring: the working directory
// of Nacos, its config directory, and the subdirectories of that.
func (s *springLoader) noteDefaultLocations() {
	r := s.reader
	if r.propertyIn(&propertiesFile{}, "spring.config.location").value != "" { // it replaces the defaults
		return
	}
	var homes []string
	if r.config == "" {
		homes = []string{".", filepath.Clean(r.env["BASE_DIR"])}
	}
	if conf := r.confDir(); filepath.Base(conf) == "conf" {
		homes = append(homes, filepath.Dir(conf))
	}
	names := splitNames(r.propertyIn(&propertiesFile{}, "spring.config.name").value)
	if len(names) == 0 {
		names = []string{"application"}
	}
	for _, home := range slices.Compact(homes) {
		config := filepath.Join(home, "config")
		for _, dir := range slices.Concat([]string{home, config}, subdirectories(config)) {
			s.noteDirectory(dir, names)
		}
	}
}

// noteMissingReference examines an optional reference whose path does not exist. Spring may still
// find files, because it expands wildcards, and placeholders in environment variables.
func (s *springLoader) noteMissingReference(source, kind, path string, names []string) {
	if strings.Contains(path, "${") {
		s.skipped = append(s.skipped, Sign{
			source + " refers to the settings in " + oneLine(path) + ", but Pharos does not expand placeholders in environment variables",
			"replace the placeholder with its value",
		})
	}
	parent, file, hasWildcard := strings.Cut(path, "*")
	if !hasWildcard {
		return
	}
	for _, dir := range subdirectories(filepath.Clean(parent)) {
		switch {
		case kind == "configtree":
			s.candidates = append(s.candidates, dir)
		case file == "":
			s.noteDirectory(dir, names)
		default:
			s.noteLocation(fileLocation(filepath.Join(dir, file)))
		}
	}
}

func (s *springLoader) noteDirectory(dir string, names []string) {
	for _, name := range names {
		s.noteLocation(location{filepath.Join(dir, name), springExtensions()})
	}
}

func (s *springLoader) noteLocation(l location) {
	for _, extension := range l.extensions {
		s.candidates = append(s.candidates, l.base+extension)
		for _, profile := range s.profiles {
			s.candidates = append(s.candidates, l.base+"-"+profile+extension)
		}
	}
}

// noteHiddenIncludes reports included profiles that are not active. Spring combines the includes of
// all sources, and Pharos reads only the source with the highest precedence.
func (s *springLoader) noteHiddenIncludes() {
	k := propertyKey("spring.profiles.include")
	variable, _ := s.reader.env.lookupSpring(k)
	includes := []entry{variable}
	for _, doc := range s.docs {
		if e, _, err := s.reader.lookupExpanded(newFile("", doc), k); err == nil {
			includes = append(includes, e)
		}
	}
	for _, e := range includes {
		if hidden := slices.DeleteFunc(splitNames(e.value), func(p string) bool { return slices.Contains(s.profiles, p) }); len(hidden) > 0 {
			s.skipped = append(s.skipped, Sign{
				e.source + " includes profiles whose settings Pharos does not read (application-" + oneLine(strings.Join(hidden, ", application-")) + ")",
				"list all included profiles in one " + k.name,
			})
		}
	}
}

// subdirectories returns the directories that dir/*/ matches in Spring, up to maxSettingsFiles.
func subdirectories(dir string) (dirs []string) {
	entries, _ := os.ReadDir(dir) // the directory is usually missing
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if st, err := os.Stat(path); err == nil && st.IsDir() && !strings.HasPrefix(e.Name(), "..") && len(dirs) < maxSettingsFiles {
			dirs = append(dirs, path)
		}
	}
	return dirs
}

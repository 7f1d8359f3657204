package settings

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/pharos-registry/pharos/persistence/textutil"
)

// findMisspelled returns an error for each unknown key or variable that misspells an unset Pharos
// setting. Ignoring it could leave TLS, encryption or backups off.
func (l *Loaded) findMisspelled(r *sourceReader) (errs []error) {
	const format = "%s: unknown setting %+q; correct the name to %s, or remove it"
	for _, p := range r.file.props {
		base, _, _ := strings.Cut(p.key, "[")
		if _, isKnown := findKey(base, r.keys); isKnown || p.value == "" || !strings.Contains(base, "pharos") {
			continue
		}
		if right := l.intendedName(base, r.keys); right != "" {
			errs = append(errs, fmt.Errorf(format, p.source(), p.key, right))
		}
	}
	for _, name := range r.env.unknownVariables(r.keys) {
		if right := l.intendedName(name, r.keys); right != "" && r.env[name] != "" {
			errs = append(errs, fmt.Errorf(format, "environment", name, envName(right, "_")))
		}
	}
	return errs
}

var notAlphanumeric = regexp.MustCompile(`[^a-z0-9]`)

// intendedName returns the name of the unset Pharos setting from which typed differs by at most one
// typo, apart from case, separators and invisible characters. It returns "" if there is none.
func (l *Loaded) intendedName(typed string, keys []settingDef) string {
	fold := func(name string) string { return notAlphanumeric.ReplaceAllString(strings.ToLower(name), "") }
	typed = fold(typed)
	for _, k := range keys {
		for _, name := range k.spellings() {
			// A name without a section, such as pharos.mode, is too close to the variables of other tools.
			if !strings.HasPrefix(name, "pharos.") || strings.Count(name, ".") < 2 || l.source(k.name) != sourceDefault {
				continue
			}
			// Another letter in a short word often makes another word, as in pharos.dns.sort.
			const shortWord = 4
			right, lastWord := fold(name), name[strings.LastIndexByte(name, '.')+1:]
			mayBeOtherWord := len(lastWord) <= shortWord && len(typed) == len(right)
			if typed == right || (textutil.DiffersByTypo(typed, right) && !mayBeOtherWord) {
				return name
			}
		}
	}
	return ""
}

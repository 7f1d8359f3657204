package layout_test

import (
	"slices"
	"strings"
	"testing"
)

// The tracker and the recovery copy are built on package persistence, and only a few packages use them.
func TestPersistenceBoundaries(t *testing.T) {
	importers := map[string][]string{
		"persistence/tracker":      {"cmd/node", "service/config/dbsync"},
		"persistence/recoverycopy": {"cmd/node", "cmd/internal/offline", "consistency/recovery", "service/base/store", "service/operations/copier"},
	}
	forEachImport(t, "", func(file, imported string) {
		allowed, isRestricted := importers[imported]
		if isRestricted && !slices.ContainsFunc(allowed, func(dir string) bool { return strings.HasPrefix(file, dir+"/") }) {
			t.Errorf("%s imports %s, which only %v may use: see persistence/doc.go", file, imported, allowed)
		}
	})
}

// The SQL of the tracker and the recovery copy is in package persistence.
func TestPersistenceProtocolsRunNoSQL(t *testing.T) {
	files := 0
	for name, text := range sources(t) {
		isProtocol := strings.HasPrefix(name, "persistence/tracker/") || strings.HasPrefix(name, "persistence/recoverycopy/")
		if !isProtocol || strings.HasSuffix(name, "_test.go") {
			continue
		}
		files++
		for _, driver := range []string{`"database/sql"`, `"gorm.io/`} {
			if strings.Contains(string(text), driver) {
				t.Errorf("%s imports %s: add the statement to package persistence", name, strings.Trim(driver, `"`))
			}
		}
	}
	if files == 0 {
		t.Error("found no files")
	}
}

package config

import (
	"slices"

	"github.com/pharos-registry/pharos/service/config/stray"
)

// isStray reports whether name looks like a stray file, such as a backup, that imports skip by
// default.
func isStray(name string) bool {
	_, reason := stray.Filter{}.Why(name)
	return reason != ""
}

// readIgnoreFile parses the archive's ignore file, if any, and returns the remaining entries.
func (a *archive) readIgnoreFile(entries []zipEntry) ([]zipEntry, error) {
	i := slices.IndexFunc(entries, func(e zipEntry) bool { return e.name == stray.IgnoreFile })
	if i < 0 {
		return entries, nil
	}
	text, err := readEntry(entries[i].file, stray.MaxIgnoreFile)
	if err != nil {
		return nil, err
	}
	if a.filter, err = stray.Parse([]byte(text)); err != nil {
		return nil, archiveErrorf("ignore_file", "%v", err).with("detail", err)
	}
	return slices.Delete(entries, i, i+1), nil
}

// shouldSkip reports whether to skip a file. It lists skipped files as unrecognized, except
// operating system files. A stray-looking file that appears in the metadata was exported as a
// config, so it is imported.
func (a *archive) shouldSkip(m *archivedConfig, described bool) bool {
	name := m.group + "/" + m.dataID
	_, reason := a.filter.Why(name)
	_, defaultReason := stray.Filter{}.Why(name)
	switch {
	case reason == "", reason == defaultReason && described:
		return false
	case stray.System(name):
		return true
	case a.isExport && reason == defaultReason:
		return false
	}
	kind := SkipIgnored
	if reason == defaultReason {
		kind = SkipStray
	}
	a.unrecognized = append(a.unrecognized, newEntry(name, kind, reason))
	return true
}

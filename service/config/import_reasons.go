package config

import (
	"fmt"
	"strconv"
	"strings"
)

// SkipReason tells why an import skips an archive entry. The console translates it.
type SkipReason string

// The reasons for skipping an entry.
const (
	SkipNoGroup     SkipReason = "no_group"
	SkipNested      SkipReason = "nested"
	SkipInvalidName SkipReason = "invalid_name"
	SkipUnlisted    SkipReason = "unlisted" // the metadata does not list the file
	SkipMissing     SkipReason = "missing"  // the metadata lists a file that the archive lacks
	SkipEmpty       SkipReason = "empty"
	SkipStray       SkipReason = "stray"
	SkipIgnored     SkipReason = "ignored"
)

// Entry is an archive entry that an import skips.
type Entry struct {
	Name   string     `json:"itemName"` // the file, followed by the reason in English
	File   string     `json:"file,omitempty"`
	Reason SkipReason `json:"reason,omitempty"`
}

func newEntry(file string, reason SkipReason, explanation string) Entry {
	file = strings.ToValidUTF8(file, "?")
	return Entry{Name: file + ": " + explanation, File: file, Reason: reason}
}

// misnamedEntry returns the Entry for a file whose path is not a valid GROUP/NAME.
func misnamedEntry(file string) Entry {
	switch strings.Count(file, "/") {
	case 0:
		return newEntry(file, SkipNoGroup, "the file is not in a group folder; move it to a folder such as DEFAULT_GROUP")
	case 1:
		return newEntry(file, SkipInvalidName, "a group or data ID can contain only letters, digits, underscores, hyphens, periods and colons")
	}
	return newEntry(file, SkipNested, "the path has more folders than GROUP/NAME; zip the group folders of one namespace")
}

// An ArchiveError is returned for an archive that cannot be imported. It can wrap ErrNoConfigs or ErrMetadata.
type ArchiveError struct {
	Reason string // in English

	// Params lets the console translate Reason. The parameter "reason" names the message.
	Params map[string]string

	kind error
}

// Error returns the reason.
func (e *ArchiveError) Error() string { return e.Reason }

// Unwrap returns ErrNoConfigs, ErrMetadata or nil.
func (e *ArchiveError) Unwrap() error { return e.kind }

func archiveErrorf(reason, format string, args ...any) *ArchiveError {
	return &ArchiveError{Reason: fmt.Sprintf(format, args...), Params: map[string]string{"reason": "archive_" + reason}}
}

func (e *ArchiveError) with(param string, value any) *ArchiveError {
	e.Params[param] = fmt.Sprint(value)
	return e
}

func (e *ArchiveError) wrapping(kind error) *ArchiveError {
	e.kind = kind
	return e
}

// fileErrorf returns an error whose message starts with the name of a file.
func fileErrorf(reason, file, format string, args ...any) *ArchiveError {
	return archiveErrorf(reason, "%s %s", shortName(file), fmt.Sprintf(format, args...)).with("name", shortName(file))
}

func metadataError(file string, line int, cause string) error {
	return archiveErrorf("metadata", "%s:%d: %s", file, line, cause).with("name", file).with("line", line).with("detail", cause).wrapping(ErrMetadata)
}

func duplicateFileError(file string) error {
	return fileErrorf("duplicate", file, "is in the archive more than once; remove all but one copy")
}

func duplicateMetadataError(file string, line int, name string) error {
	return archiveErrorf("duplicate_metadata", "%s:%d: %s is listed more than once; remove all but one entry", file, line, shortName(name)).
		with("file", file).with("line", line).with("name", shortName(name))
}

// noConfigsError explains an archive without configs by the first entry that was skipped.
func (a *archive) noConfigsError() error {
	if len(a.unrecognized) == 0 {
		return archiveErrorf("empty", "the archive contains no configs; add each config as GROUP/NAME").wrapping(ErrNoConfigs)
	}
	first, others := a.unrecognized[0], ""
	if n := len(a.unrecognized); n > 1 {
		others = " (" + strconv.Itoa(n) + " files were skipped in all)"
	}
	return archiveErrorf("all_skipped", "the archive contains no configs: %s%s%s", shortName(first.File), first.Name[len(first.File):], others).
		with("name", shortName(first.File)).with("cause", first.Reason).wrapping(ErrNoConfigs)
}

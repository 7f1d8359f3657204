// Package preference stores the preferences of console users. Each preference is a named JSON value
// that only the console interprets.
package preference

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
)

// Limits on preferences. A new node receives all preferences in a snapshot, so their total size
// must be too small to delay the snapshot noticeably.
const (
	// MaxValue limits one value, in bytes.
	MaxValue          = 64 << 10
	maxPerUser        = 32           // preferences per user
	maxBytesPerUser   = 256 << 10    // total size of one user's values
	maxRows           = 20_000       // preferences across all users
	maxUserNameLength = 255          // characters; the width of the column
	maxStoredBytes    = 2 * MaxValue // size of one value after escaping
)

var validName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,63}$`)

// Reader is the subset of the database that the service reads.
type Reader interface {
	Preferences(ctx context.Context, user string) ([]persistence.Preference, error)
}

// Service reads and writes preferences.
type Service struct {
	rows  Reader
	store *store.Store
}

// New returns a Service that reads from rows and writes to s.
func New(rows Reader, s *store.Store) *Service { return &Service{rows, s} }

// Of returns a user's preferences, keyed by name.
func (s *Service) Of(ctx context.Context, user string) (map[string]json.RawMessage, error) {
	rows, err := s.rows.Preferences(ctx, user)
	if err != nil {
		return nil, storageError(err)
	}
	out := make(map[string]json.RawMessage, len(rows))
	for _, r := range rows {
		if json.Valid([]byte(r.Value)) { // another application may have written the row
			out[r.Name] = json.RawMessage(r.Value)
		}
	}
	return out, nil
}

// Put stores a JSON value as the user's named preference. An empty value deletes the preference.
func (s *Service) Put(ctx context.Context, user, name, value string) error {
	switch {
	case user == "" || utf8.RuneCountInString(user) > maxUserNameLength:
		return service.Errorf(service.BadParam, "preferences cannot be stored for this user").Because("no_preferences")
	case !validName.MatchString(name):
		return service.Errorf(service.BadParam, "key must consist of 1 to 64 lowercase letters, digits, dots, hyphens or underscores")
	case len(value) > MaxValue:
		return service.Errorf(service.TooLarge, "value is limited to %d bytes", MaxValue).Because("too_many_bytes", "limit", MaxValue).At("value")
	case value != "" && !json.Valid([]byte(value)):
		return service.Errorf(service.BadParam, "value is not valid JSON").Because("not_json").At("value")
	}
	value = escapeNonASCII(value)
	if len(value) > maxStoredBytes {
		return service.Errorf(service.TooLarge, "value exceeds %d bytes after its non-ASCII characters are escaped", maxStoredBytes).
			Because("too_many_bytes", "limit", maxStoredBytes).At("value")
	}
	op := persistence.PutPreference{User: user, Name: name, Value: value, Bounds: persistence.PreferenceBounds{Names: maxPerUser, Bytes: maxBytesPerUser, Rows: maxRows}}
	_, err := s.store.Write(ctx, op)
	return storageError(err)
}

// escapeNonASCII replaces the non-ASCII characters in JSON text with \u escapes, because a MySQL
// column may not support them. These characters occur only inside JSON strings, where an escape is
// equivalent.
func escapeNonASCII(text string) string {
	if strings.IndexFunc(text, func(r rune) bool { return r > '~' }) < 0 {
		return text
	}
	var b strings.Builder
	for _, r := range text {
		switch {
		case r <= '~':
			b.WriteByte(byte(r)) //nolint:gosec // r is ASCII
		case r > 0xffff:
			high, low := utf16.EncodeRune(r)
			fmt.Fprintf(&b, `\u%04x\u%04x`, high, low)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
	}
	return b.String()
}

// storageError converts a database error to a service error, with specific messages for the
// preference limit, a missing table and a value that cannot be stored. It returns nil if err is
// nil.
func storageError(err error) error {
	switch {
	case errors.Is(err, persistence.ErrTooMany):
		return service.Errorf(service.TooLarge, "the limit on stored preferences has been reached").Because("too_many_preferences")
	case errors.Is(err, persistence.ErrUnsupported):
		return service.Errorf(service.Unsupported, "cannot store preferences: a required table is missing and the database user does not have permission to create it").
			Because("table_missing")
	case errors.Is(err, persistence.ErrValue):
		return service.Errorf(service.BadParam, "preferences cannot be stored for this user").Because("no_preferences")
	}
	return service.Stored(err)
}

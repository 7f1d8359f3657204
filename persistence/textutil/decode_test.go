package textutil

import (
	"errors"
	"testing"
)

func TestDecode(t *testing.T) {
	for name, tt := range map[string]struct {
		file, want string
		cause      error
		line       int
	}{
		"empty":                 {},
		"only a mark":           {file: "\xff\xfe"},
		"UTF-8":                 {file: "配\r\n\ufffd", want: "配\r\n\ufffd"},
		"UTF-8 with a mark":     {file: "\ufeff配", want: "配"},
		"UTF-16, little-endian": {file: "\xff\xfea\x00\x4d\x91", want: "a配"},
		"UTF-16, big-endian":    {file: "\xfe\xff\x00a\x91\x4d", want: "a配"},
		"GBK":                   {"a\r\n\xc5\xe4", "a\r\n\xc5\xe4", ErrNotUTF8, 2},
		"GBK after a mark":      {"\ufeffa\r\xc5\xe4", "a\r\xc5\xe4", ErrNotUTF8, 2},
		"truncated UTF-8":       {"a\n\xe9\x85", "a\n\xe9\x85", ErrNotUTF8, 2},
		"UTF-16 without a mark": {"a\x00\xe9\x00", "a\x00\xe9\x00", ErrNUL, 1},
		"truncated UTF-16":      {"\xff\xfea\x00\n\x00b", "", ErrDamaged, 2},
		"half a surrogate pair": {"\xff\xfea\x00\x3d\xd8", "", ErrDamaged, 1},
		"UTF-32":                {"\xff\xfe\x00\x00a\x00\x00\x00", "\x00a\x00", ErrNUL, 1},
	} {
		got, err := Decode([]byte(tt.file))
		if e, failed := errors.AsType[*DecodeError](err); got != tt.want || !errors.Is(err, tt.cause) || (failed && e.Line != tt.line) {
			t.Errorf("%s: %q, %v; want %q, line %d: %v", name, got, err, tt.want, tt.line, tt.cause)
		}
	}
}

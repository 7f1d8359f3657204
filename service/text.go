package service

import (
	"errors"
	"regexp"
	"strings"

	"github.com/pharos-registry/pharos/service/base/textfile"
)

// Masked is the placeholder for a masked secret. It is a valid bare word in all config formats, and
// is unlikely to occur by chance.
const Masked = "___MASKED___"

// DecodeText converts a text file to UTF-8 with \n line endings. It accepts UTF-8, and UTF-16 with
// a byte order mark. Its error reports the line of the first invalid byte, NUL or U+FFFD.
func DecodeText(file []byte) (string, error) {
	text, err := textfile.Text("", file)
	f, _ := errors.AsType[textfile.Fault](err)
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	if at := strings.IndexAny(text, "\x00\ufffd"); at >= 0 { // U+FFFD is left by an earlier incorrect decoding
		f.Line = 1 + strings.Count(text[:at], "\n")
	} else if err == nil {
		return text, nil
	}
	return "", textfile.Fault{Line: f.Line, Cause: "invalid UTF-8; save the file as UTF-8"}
}

const maxShellWordBytes = 256

var (
	plainWord    = regexp.MustCompile(`^[\pL\pN_./][\pL\pN_.,:@/-]*$`)
	quotableWord = regexp.MustCompile(`^[\pL\pN_.,:@/ =+*?#~()\[\]-]+$`)
)

// ShellWord returns value as one argument of a suggested command, in single quotes if necessary. It
// returns placeholder if value is empty or very long, looks like a flag, or has a character that
// quotes do not protect in every shell and message format.
func ShellWord(value, placeholder string) string {
	switch {
	case len(value) > maxShellWordBytes || !quotableWord.MatchString(value) || value[0] == '-':
		return placeholder
	case plainWord.MatchString(value):
		return value
	}
	return "'" + value + "'"
}

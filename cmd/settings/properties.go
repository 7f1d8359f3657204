package settings

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service/base/properties"
)

// maxFileBytes limits the size of a properties file. The file that Nacos ships is about 15 KB.
const maxFileBytes = 1 << 20

// property is one entry in a properties file. Escapes in its value are decoded, but placeholders
// are not expanded.
type property struct {
	key, value string
	file       string // the path, or a description of another source
	line       int    // first line of the entry, starting at 1; 0 if the source has no lines
}

// source returns "path:line" for use in messages.
func (p property) source() string {
	if p.line == 0 {
		return p.file
	}
	return p.file + ":" + strconv.Itoa(p.line)
}

// parseProperties parses the Java properties format and records line numbers. Comments can have any
// encoding. Unlike Java, it ignores Unicode spaces around a key or before a comment, because text from a
// web page often has no-break spaces.
func parseProperties(raw []byte) (all []property, _ error) {
	file, err := textutil.Decode(raw)
	if err != nil && !errors.Is(err, textutil.ErrNotUTF8) {
		return nil, err
	}
	line, counted := 1, 0 // counted is the offset that line refers to
	for e := range properties.Entries(file) {
		line, counted = line+textutil.LineAt(file[counted:], e.Start-counted)-1, e.Start
		text := file[e.Start:e.End]
		switch head := strings.TrimSpace(text); {
		case head == "", head[0] == '#', head[0] == '!':
			continue
		case !utf8.ValidString(text):
			return nil, &textutil.DecodeError{Line: line, Cause: textutil.ErrNotUTF8}
		case e.RawKey == "":
			return nil, fmt.Errorf("line %d: the key is missing; expected key=value", line)
		case properties.InvalidEscape(text) >= 0:
			return nil, fmt.Errorf(`line %d: \u needs four hex digits; write a backslash as \\`, line)
		}
		all = append(all, property{key: strings.TrimSpace(properties.Unescape(e.RawKey)), value: properties.Unescape(e.RawValue), line: line})
	}
	return all, nil
}

// splitLines splits s at each LF, CRLF or CR, as Java does.
func splitLines(s string) []string {
	return strings.Split(strings.ReplaceAll(strings.ReplaceAll(s, "\r\n", "\n"), "\r", "\n"), "\n")
}

package settings

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/magiconair/properties"

	"github.com/pharos-registry/pharos/persistence/textutil"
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

// parseProperties parses the Java properties format and records line numbers. It passes the library
// one logical line at a time, because the library reports line numbers only in errors.
// Comments can have any encoding.
func parseProperties(raw []byte) ([]property, error) {
	file, err := textutil.Decode(raw)
	if err != nil && !errors.Is(err, textutil.ErrNotUTF8) {
		return nil, err
	}
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	var all []property
	for line, text := range logicalLines(file) {
		if !utf8.ValidString(text) {
			return nil, &textutil.DecodeError{Line: line, Cause: textutil.ErrNotUTF8}
		}
		p, err := loader.LoadBytes([]byte(text))
		if err != nil {
			return nil, fmt.Errorf("line %d: invalid syntax; expected key=value, with escapes such as \\n or \\u00e9", line)
		}
		for _, k := range p.Keys() {
			v, _ := p.Get(k)
			if strings.ContainsRune(v, utf8.RuneError) && !strings.ContainsRune(text, utf8.RuneError) { // the library does not join surrogates
				return nil, fmt.Errorf("line %d: escapes from \\ud800 to \\udfff are not supported; write the character itself, and save the file as UTF-8", line)
			}
			all = append(all, property{key: strings.TrimSpace(k), value: v, line: line}) // the library keeps no-break spaces
		}
	}
	return all, nil
}

// logicalLines yields each entry with its first line number. A trailing backslash continues an
// entry on the next line.
func logicalLines(s string) func(yield func(int, string) bool) {
	return func(yield func(int, string) bool) {
		lines := splitLines(s)
		for i := 0; i < len(lines); i++ {
			first := i
			switch head := strings.TrimSpace(lines[i]); {
			case head == "", head[0] == '#', head[0] == '!':
				continue
			}
			for isContinued(lines[i]) && i+1 < len(lines) {
				i++
			}
			if !yield(first+1, strings.Join(lines[first:i+1], "\n")) {
				return
			}
		}
	}
}

// splitLines splits s at each LF, CRLF or CR, as Java does.
func splitLines(s string) []string {
	return strings.Split(strings.ReplaceAll(strings.ReplaceAll(s, "\r\n", "\n"), "\r", "\n"), "\n")
}

// isContinued reports whether a line ends in an unescaped backslash.
func isContinued(line string) bool {
	n := len(line) - len(strings.TrimRight(line, `\`))
	return n%2 == 1
}

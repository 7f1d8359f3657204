package textutil

import (
	"fmt"
	"unicode"
)

// FindInvisible returns the code point, such as "U+00A0", of the first character in s that shows as
// nothing or as a space, or "" if there is none. It ignores ASCII spaces, tabs and line breaks.
func FindInvisible(s string) string {
	for _, r := range s {
		isASCIISpace := r <= unicode.MaxASCII && unicode.IsSpace(r)
		if !isASCIISpace && unicode.In(r, unicode.Cc, unicode.Cf, unicode.Z) {
			return fmt.Sprintf("%U", r)
		}
	}
	return ""
}

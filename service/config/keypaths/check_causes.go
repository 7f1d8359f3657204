package keypaths

import (
	"regexp"
	"strings"
)

// The XML and TOML parsers quote content in their errors. Any content can be part of a secret, even a key or an
// element name, so the functions in this file remove it.

func xmlCause(message string) string {
	const mismatch = "a closing tag does not match the open element; close each element, and write < in a value as &lt;"
	for _, known := range [][2]string{
		{"invalid character entity", "an & starts no known entity; write & as &amp;"},
		{"element <", mismatch},
		{"unexpected end element", mismatch},
		{"invalid characters between", "a closing tag is missing its >"},
		{"invalid XML name", "a tag has an invalid name; write < in a value as &lt;"},
		{"illegal character code", "found a character that XML does not allow"},
	} {
		if strings.HasPrefix(message, known[0]) {
			return "invalid XML: " + known[1]
		}
	}
	return "invalid XML: " + message
}

var (
	tomlName  = regexp.MustCompile(`(?s)^(key|table) .* (already exists|is already defined|should be a table)`)
	tomlInput = regexp.MustCompile(`(?s)(?::? (?:but got )?U\+|: ).*`) // a character, or a nested error that has a number
)

func tomlCause(message string) string {
	message = tomlName.ReplaceAllString(strings.TrimPrefix(message, "toml: "), "this $1 $2")
	if strings.HasPrefix(message, "expected keyword") { // the keyword shows how the value starts
		message = "a string must be in quotes"
	}
	return "invalid TOML: " + tomlInput.ReplaceAllString(message, "")
}

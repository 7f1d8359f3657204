package service

import "regexp"

// Masked is the placeholder for a masked secret. It is a valid bare word in all config formats, and
// is unlikely to occur by chance.
const Masked = "___MASKED___"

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

// Package textutil decodes text files, and has the string functions that several layers share.
package textutil

import (
	"crypto/md5" //nolint:gosec // the Nacos protocol requires MD5
	"encoding/hex"
	"strings"
	"unicode/utf16"
)

// Deref returns *s, or "" if s is nil.
func Deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// LineAt returns the 1-based line number of a byte offset. Lines end with LF, CRLF or CR.
func LineAt(text string, offset int) int {
	before := text[:min(max(offset, 0), len(text))]
	return 1 + strings.Count(before, "\n") + strings.Count(before, "\r") - strings.Count(before, "\r\n")
}

// MD5 returns the hex MD5 of s, by which Nacos identifies content.
func MD5(s string) string {
	h := md5.New()       //nolint:gosec // the Nacos protocol requires MD5
	var piece [1024]byte // a stack buffer avoids copying all of s to the heap
	for s != "" {
		n := copy(piece[:], s)
		_, _ = h.Write(piece[:n]) // never fails
		s = s[n:]
	}
	return hex.EncodeToString(h.Sum(piece[:0]))
}

// UTF16Length returns the length of s in UTF-16 code units, like Java's String.length.
func UTF16Length(s string) int {
	n := 0
	for _, r := range s {
		n += utf16.RuneLen(r)
	}
	return n
}

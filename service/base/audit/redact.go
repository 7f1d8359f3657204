package audit

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
)

// Redacted replaces a value that must not be logged.
const Redacted = "***"

// contentDigest matches the summary that is recorded instead of config content.
var contentDigest = regexp.MustCompile(`^md5 [0-9a-f]{32}, \d+ bytes$`)

// Redact masks each request parameter that is not in the allowlist safe, or removes the parameter
// if it is empty or has an invalid name. It retains content digests and the names of revealed
// secrets. It does not change the records of jobs and gRPC calls, whose parameters the server chooses
// itself.
func (r *Record) Redact(safe []string) {
	if !strings.HasPrefix(r.Path, "/") {
		return
	}
	for name, value := range r.Params {
		switch {
		case slices.Contains(safe, name), name == "content" && contentDigest.MatchString(value):
		case name == "shown" && r.Resource == revealResource: // this parameter lists the keys of revealed secrets, not their values
		case value == "" || !IsParamName(name):
			delete(r.Params, name)
		default:
			r.Params[name] = Redacted
		}
	}
}

// revealResource is the Resource of audit records about revealed secrets. It equals auth.Reveal.
const revealResource = "reveal"

// IsParamName reports whether s looks like the name of a parameter. Other names must not be
// logged: a JSON body that is sent as a form, for example, is parsed as one long name.
func IsParamName(s string) bool {
	const maxLength = 40
	return s != "" && len(s) <= maxLength && !strings.ContainsFunc(s, func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && !strings.ContainsRune("_-.", c)
	})
}

// FilesWithPasswords returns the log files in which an earlier release recorded a password in
// plain text. If it returns an error, the list may be incomplete.
//
// A file without passwords is read only once, because new records cannot add any.
func (l *Log) FilesWithPasswords(ctx context.Context) (found []string, err error) {
	for _, base := range []string{l.path, l.deniedPath} {
		paths, err := logFiles(base)
		if err != nil {
			return found, err
		}
		for _, path := range paths {
			switch has, err := l.fileHasPassword(ctx, path); {
			case has:
				found = append(found, path)
			case err != nil && !errors.Is(err, fs.ErrNotExist):
				return found, err
			}
		}
	}
	return found, nil
}

func (l *Log) fileHasPassword(ctx context.Context, path string) (bool, error) {
	f, err := os.Open(path) //nolint:gosec // the operator configures the path
	if err != nil {
		return false, err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return false, err
	}
	if known, ok := l.cleanFiles.Load(path); ok && os.SameFile(known.(fs.FileInfo), info) {
		return false, nil
	}
	lines := bufio.NewReaderSize(f, lineBufferSize)
	for ctx.Err() == nil {
		line, err := lines.ReadSlice('\n')
		switch {
		case hasPassword(line):
			return true, nil
		case errors.Is(err, io.EOF):
			l.cleanFiles.Store(path, info)
			return false, nil
		case err != nil && !errors.Is(err, bufio.ErrBufferFull):
			return false, err
		}
	}
	return false, ctx.Err()
}

// checkerCredential matches a health checker that has a password or request headers.
var checkerCredential = regexp.MustCompile(`"(pwd|headers)"\s*:\s*"[^"]`)

// hasPassword reports whether a log line contains a plain-text password, either from a password
// change or in the settings of a health checker.
func hasPassword(line []byte) bool {
	if !bytes.Contains(line, []byte("/me/password")) && !bytes.Contains(line, []byte("healthChecker")) {
		return false // avoids parsing almost every line
	}
	var r Record
	if json.Unmarshal(line, &r) != nil {
		return false
	}
	plain := func(name string) bool { return r.Params[name] != "" && r.Params[name] != Redacted }
	return plain("old") || plain("new") || checkerCredential.MatchString(r.Params["healthChecker"])
}

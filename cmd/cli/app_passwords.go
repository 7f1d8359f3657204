package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/textfile"
)

// The comments that enclose the passwords of one apply.
const (
	passwordsStart = "# New applications on " //nolint:gosec // not a secret
	passwordsEnd   = "# Applied."
)

// passwordFile holds the passwords of applications, as lines of the form NAME=PASSWORD. Lines are only
// appended, so no password is ever lost.
type passwordFile struct {
	path, server string
}

// add returns a password for each name, after it has reached the disk. It reuses the passwords of an
// unfinished apply on the same server, which may still be creating those applications.
func (p passwordFile) add(names []string) (_ map[string]string, err error) {
	passwords := map[string]string{}
	if len(names) == 0 {
		return passwords, nil
	}
	f, err := p.open()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	content, err := io.ReadAll(io.LimitReader(f, maxInputBytes))
	if err != nil {
		return nil, err
	}
	lines, unfinished, err := p.parse(string(content))
	if err != nil {
		return nil, err
	}
	text := passwordsStart + Printable(p.server) + "\n"
	if len(content) > 0 && content[len(content)-1] != '\n' {
		text = "\n" + text
	}
	for _, name := range names {
		switch {
		case unfinished[name] != "":
			passwords[name] = unfinished[name]
		case lines[name] > 0:
			cause := name + " already has a password from another apply; remove this line, or choose another file with --passwords"
			return nil, textfile.Fault{File: p.path, Line: lines[name], Cause: cause}
		default:
			passwords[name] = auth.NewApplicationPassword()
			text += name + "=" + passwords[name] + "\n"
		}
	}
	if err := f.Chmod(0o600); err != nil {
		return nil, err
	}
	if _, err := f.WriteString(text); err != nil {
		return nil, errors.Join(err, f.Truncate(int64(len(content)))) // leave no partial password
	}
	return passwords, f.Sync()
}

func (p passwordFile) open() (*os.File, error) {
	if info, err := os.Stat(p.path); p.path == "-" || (err == nil && !info.Mode().IsRegular()) {
		return nil, fmt.Errorf("--passwords must name a regular file, not %s", p.path)
	}
	return os.OpenFile(p.path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
}

// parse returns the line of each name, and the passwords of the unfinished applies on p.server.
func (p passwordFile) parse(content string) (lines map[string]int, unfinished map[string]string, _ error) {
	lines, unfinished = map[string]int{}, map[string]string{}
	isThisServer := false
	for i, line := range strings.Split(strings.TrimPrefix(content, "\ufeff"), "\n") {
		line = strings.TrimSpace(line)
		switch name, password, ok := strings.Cut(line, "="); {
		case strings.HasPrefix(line, passwordsStart):
			isThisServer = line == passwordsStart+Printable(p.server)
		case line == passwordsEnd && isThisServer:
			clear(unfinished)
			isThisServer = false
		case line == "" || line[0] == '#':
		case !ok || strings.ContainsAny(name, " :"):
			return nil, nil, textfile.Fault{File: p.path, Line: i + 1, Cause: "this is not a password file, whose lines are NAME=PASSWORD; choose another file with --passwords"}
		case isThisServer:
			lines[name], unfinished[name] = i+1, password
		default:
			lines[name] = i + 1
		}
	}
	return lines, unfinished, nil
}

// finish records that the applications exist, so that their passwords are never reused.
func (p passwordFile) finish() error {
	f, err := p.open()
	if err != nil {
		return err
	}
	_, err = f.WriteString(passwordsEnd + "\n")
	return errors.Join(err, f.Close())
}

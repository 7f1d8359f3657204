package openapi

import (
	"cmp"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
)

const (
	rootFile      = "api.txt"
	ignoredMarker = "ignored"
	ignoredText   = "Accepted, but has no effect on this operation."
	bodyParam     = "body"
	proposeSuffix = "/propose"
	dryRunSuffix  = "/dry-run"
)

// descriptions is the parsed content of the api*.txt files.
type descriptions struct {
	common     section
	subjects   []*section
	byEndpoint map[string]*section // by method and path
}

// section is the description of the whole API, of a subject (a group of operations) or of one
// operation.
type section struct {
	title     string
	text      string // description in Markdown
	params    []*param
	endpoints []string // for an operation: "METHOD /path" entries
	parent    *section
	children  []*section // for a subject: its operations
}

// param describes one or more parameters with the same text.
type param struct {
	names []string
	extra []string // the names that only the description declares, because handlers.json lacks them
	text  string
}

var endpointLine = regexp.MustCompile(`^(GET|POST|PUT|PATCH|DELETE|ANY|\*) /`)

// parseDescriptions reads the root file, which lists the subjects, and then all other files.
func parseDescriptions(files fs.FS) (*descriptions, error) {
	d := &descriptions{byEndpoint: map[string]*section{}}
	if err := d.parseFile(files, rootFile); err != nil {
		return nil, err
	}
	return d, fs.WalkDir(files, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || name == rootFile {
			return err
		}
		return d.parseFile(files, name)
	})
}

func (d *descriptions) parseFile(files fs.FS, name string) error {
	content, err := fs.ReadFile(files, name)
	if err != nil {
		return err
	}
	current := &d.common
	for i, line := range strings.Split(string(content), "\n") {
		if current, err = d.parseLine(current, strings.TrimSuffix(line, "\r"), name == rootFile); err != nil {
			return fmt.Errorf("%s:%d: %w", name, i+1, err)
		}
	}
	return nil
}

// parseLine parses one line of a description file, and returns the section that the next line
// belongs to. A heading selects another section; other content is added to current. "# " starts a subject,
// "## " starts an operation, and "@" describes parameters. root is true for the lines of rootFile.
func (d *descriptions) parseLine(current *section, line string, root bool) (*section, error) {
	switch {
	case strings.HasPrefix(line, "//"): // a comment
	case strings.HasPrefix(line, "# "):
		return d.subject(line[len("# "):], root)
	case current == &d.common && !root && line != "":
		return nil, fmt.Errorf("%q precedes the first subject", line)
	case strings.HasPrefix(line, "## "):
		subject := current
		if subject.parent != nil && subject.parent != &d.common { // current is an operation
			subject = subject.parent
		}
		op := &section{title: line[len("## "):], parent: subject}
		subject.children = append(subject.children, op)
		return op, nil
	case strings.HasPrefix(line, "@"):
		return current, current.addParam(line[1:])
	case endpointLine.MatchString(line):
		return current, d.addEndpoints(current, strings.Fields(line))
	case line != "" || !strings.HasSuffix(current.text, "\n\n"): // skip repeated blank lines
		current.text += line + "\n"
	}
	return current, nil
}

func (d *descriptions) subject(title string, create bool) (*section, error) {
	if i := slices.IndexFunc(d.subjects, func(s *section) bool { return s.title == title }); i >= 0 {
		return d.subjects[i], nil
	}
	if !create {
		return nil, fmt.Errorf("subject %q is not listed in %s", title, rootFile)
	}
	s := &section{title: title, parent: &d.common}
	d.subjects = append(d.subjects, s)
	return s, nil
}

func (d *descriptions) addEndpoints(op *section, methodAndPaths []string) error {
	for _, path := range methodAndPaths[1:] {
		endpoint := methodAndPaths[0] + " " + path
		switch {
		case op.parent == nil || op.parent == &d.common: // op is the whole API or a subject
			return fmt.Errorf("%s is outside an operation", endpoint)
		case d.byEndpoint[endpoint] != nil:
			return fmt.Errorf("%s is described twice", endpoint)
		}
		d.byEndpoint[endpoint] = op
		op.endpoints = append(op.endpoints, endpoint)
	}
	return nil
}

// addParam parses a line of the form "name, +other: text". A plus sign marks a name for param.extra.
func (s *section) addParam(line string) error {
	names, text, _ := strings.Cut(line, ": ")
	if text == "" {
		return fmt.Errorf("parameter %q has no description", names)
	}
	p := &param{text: text}
	for name := range strings.SplitSeq(names, ", ") {
		name, extra := strings.CutPrefix(name, "+")
		if s.ownParam(name) != nil {
			return fmt.Errorf("parameter %q is described twice", name)
		}
		p.names = append(p.names, name)
		if extra {
			p.extra = append(p.extra, name)
		}
	}
	s.params = append(s.params, p)
	return nil
}

// ownParam returns the description of a parameter in s itself, or nil.
func (s *section) ownParam(name string) *param {
	if i := slices.IndexFunc(s.params, func(p *param) bool { return slices.Contains(p.names, name) }); i >= 0 {
		return s.params[i]
	}
	return nil
}

// lookup returns the description of a parameter in s or in its nearest ancestor that has one, or
// nil.
func (s *section) lookup(name string) *param {
	for ; s != nil; s = s.parent {
		if p := s.ownParam(name); p != nil {
			return p
		}
	}
	return nil
}

func (s *section) description() string { return strings.TrimSpace(s.text) }

// operation returns the description of an endpoint, or nil. A /propose or /dry-run endpoint combines
// the description of that variant, such as "* /propose", with the description of the write.
func (d *descriptions) operation(method, path string) *section {
	for _, v := range []struct{ suffix, title, text string }{
		{proposeSuffix, " as a change request", "stores the changes for approval instead of writing them. Returns the change request."},
		{dryRunSuffix, " as a dry run", "writes nothing. Returns a preview of the changes."},
	} {
		base, found := strings.CutSuffix(path, v.suffix)
		op, variant := d.byEndpoint[method+" "+base], d.byEndpoint["* "+v.suffix]
		if found && op != nil && variant != nil {
			return &section{
				title:  op.title + v.title,
				text:   fmt.Sprintf("Accepts the parameters of `%s %s`, but %s", method, base, v.text),
				params: slices.Concat(variant.params, op.params),
				parent: op.parent,
			}
		}
	}
	return d.byEndpoint[method+" "+path]
}

// paramText returns the description of a parameter for the OpenAPI document, or "".
func (s *section) paramText(name string) string {
	text := cmp.Or(s.lookup(name), &param{}).text
	if text == ignoredMarker {
		return ignoredText
	}
	return text
}

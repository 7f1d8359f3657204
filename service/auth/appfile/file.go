// Package appfile manages all applications through one YAML file. It exports the file from the stored
// accounts and their recorded use, parses it, and plans and applies its changes.
package appfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/textfile"
)

const (
	// MaxBytes limits the size of a file.
	MaxBytes = 8 << 20

	maxApplications = 10_000
	maxPermissions  = 1000 // the limit of an application
	maxResource     = 512  // the limit of a permission's resource, in bytes
)

// File is a parsed application file.
type File struct {
	Applications []auth.ApplicationSpec // sorted by name

	name            string
	lines           map[string]int // the line of each application's name
	permissionLines map[grant]int
}

// grant is a permission of one application.
type grant struct {
	application string
	permission  auth.Permission
}

// Parse reads an application file. name is the file name in errors, which are of the type textfile.Faults
// or textfile.Fault.
func Parse(ctx context.Context, name, text string) (*File, error) {
	root, err := textfile.Document(ctx, name, text)
	if err != nil {
		return nil, err
	}
	var content struct {
		Applications map[string]struct {
			Permissions []yaml.Node `yaml:"permissions"`
		} `yaml:"applications"`
	}
	faults, _ := errors.AsType[textfile.Faults](textfile.Decode(name, root, &content))
	f := &File{Applications: []auth.ApplicationSpec{}, name: name, lines: nameLines(root), permissionLines: map[grant]int{}}
	for _, app := range slices.Sorted(maps.Keys(content.Applications)) {
		spec := auth.ApplicationSpec{Name: app, Permissions: []auth.Permission{}}
		for _, item := range content.Applications[app].Permissions {
			if item.ShortTag() == "!!null" { // commented out after its dash
				continue
			}
			p, err := parsePermission(&item)
			if err != nil {
				faults = append(faults, textfile.Fault{File: name, Line: item.Line, Cause: err.Error()})
			}
			spec.Permissions, f.permissionLines[grant{app, p}] = append(spec.Permissions, p), item.Line
		}
		spec.Permissions = sortPermissions(spec.Permissions)
		f.Applications = append(f.Applications, spec)
	}
	return f, faults.Err()
}

// nameLines returns the line of each key under the key applications.
func nameLines(root *yaml.Node) map[string]int {
	lines := map[string]int{}
	for i := 0; i+1 < len(root.Content); i += 2 {
		if root.Content[i].Value != "applications" {
			continue
		}
		for pair := range slices.Chunk(root.Content[i+1].Content, 2) {
			lines[pair[0].Value] = pair[0].Line
		}
	}
	return lines
}

// joinedPermissions matches two permissions in one string, which YAML produces if a line lacks its dash.
var joinedPermissions = regexp.MustCompile(`=(r|w|rw)[\s,;]`)

func parsePermission(n *yaml.Node) (auth.Permission, error) {
	resource, action, _ := strings.CutLast(n.Value, "=")
	p := auth.Permission{Resource: resource, Action: action}
	switch {
	case n.Kind != yaml.ScalarNode:
		return p, errors.New("a permission must be a quoted string, such as 'shop:*:config/*=r'")
	case resource == "" || !slices.Contains([]string{"r", "w", auth.ReadWrite}, action):
		return p, fmt.Errorf("invalid permission %.80q; use RESOURCE=r, RESOURCE=w or RESOURCE=rw, such as 'shop:*:config/*=r'", n.Value)
	case joinedPermissions.MatchString(resource):
		return p, fmt.Errorf("%.80q has several permissions; put each on its own line, after a dash", n.Value)
	case len(resource) > maxResource || strings.ContainsFunc(resource, unicode.IsControl):
		return p, fmt.Errorf("the resource of %.80q must be a single line of up to %d bytes", n.Value, maxResource)
	}
	return p, nil
}

// Fault returns an error at the line of an application.
func (f *File) Fault(application, cause string) textfile.Fault {
	return textfile.Fault{File: f.name, Line: f.lines[application], Cause: fmt.Sprintf("application %.60q: %s", application, cause)}
}

// Warnings returns a warning for each new grant that can never match, with its line.
func (f *File) Warnings(changes []auth.ApplicationChange) (warnings []string) {
	for _, c := range changes {
		for _, p := range c.Grant {
			if w := p.Warning(); w != "" {
				warnings = append(warnings, textfile.Fault{File: f.name, Line: f.permissionLines[grant{c.Name, p}], Cause: w}.Error())
			}
		}
	}
	return warnings
}

func comparePermissions(a, b auth.Permission) int {
	return cmp.Or(strings.Compare(a.Resource, b.Resource), strings.Compare(a.Action, b.Action))
}

// sortPermissions sorts a list in place, and returns it without duplicates.
func sortPermissions(all []auth.Permission) []auth.Permission {
	slices.SortFunc(all, comparePermissions)
	return slices.Compact(all)
}

package alarm

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// generatedIDPattern matches a UUID, the default ID of a namespace.
var generatedIDPattern = regexp.MustCompile(`^(?i)[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}$`)

// namespaceNames maps namespace IDs to the display names that differ from them.
type namespaceNames map[string]string

// namespaceNames returns the current names, or the last known names if the database does not respond.
func (s *Service) namespaceNames(ctx context.Context) namespaceNames {
	if s.o.Namespaces == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	all, err := s.o.Namespaces.Named(ctx)
	if err != nil {
		return *cmp.Or(s.lastNames.Load(), &namespaceNames{})
	}
	names := namespaceNames{}
	for _, n := range all {
		if id := service.NamespaceID(n.ID); strings.TrimSpace(n.Name) != "" && !strings.EqualFold(n.Name, id) {
			names[id] = oneLine(n.Name)
		}
	}
	s.lastNames.Store(&names)
	return names
}

// replacesID reports whether text shows a display name instead of a namespace ID. An ID that a
// user chose is retained, because commands and client settings need it.
func replacesID(name, id string) bool { return name != "" && generatedIDPattern.MatchString(id) }

// label returns a namespace as "Production" or "prod (Production)", or its ID if it has no name.
func (n namespaceNames) label(id string) string {
	switch name := n[id]; {
	case name == "":
		return id
	case replacesID(name, id):
		return name
	default:
		return id + " (" + name + ")"
	}
}

// NameNamespaces sets the NamespaceName of each view, and shows it in the summary instead of a UUID.
func (s *Service) NameNamespaces(ctx context.Context, views []View, language string) {
	if !slices.ContainsFunc(views, func(v View) bool { return v.Subject.Namespace != "" }) {
		return
	}
	names := s.namespaceNames(ctx)
	for i := range views {
		v := &views[i]
		v.NamespaceName = names[v.Subject.Namespace]
		if v.NamespaceName != "" {
			v.Summary = localizer(language).summary(v.Condition, v.Parameters(language))
		}
	}
}

// Parameters returns the template parameters of the alarm, with NamespaceName instead of a UUID.
func (v *View) Parameters(language string) map[string]string {
	params := v.Finding.Parameters(language)
	if id := v.Subject.Namespace; replacesID(v.NamespaceName, id) {
		for _, key := range []string{"name", "namespace"} {
			if value, ok := params[key]; ok {
				params[key] = strings.NewReplacer(id+"/"+id, v.NamespaceName, id, v.NamespaceName).Replace(value)
			}
		}
	}
	return params
}

package catalog

import (
	"cmp"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
)

// Row is a service with its catalog entry, which is either saved or derived from metadata.
type Row struct {
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	Service   string `json:"serviceName"`
	Version

	Derived    []string `json:"derivedFrom,omitempty"` // metadata keys that a derived entry is based on
	Registered bool     `json:"registered"`            // the service exists in the registry
	Instances  int      `json:"instances"`
}

// Get returns the entry of service k from this node's state. It never returns nil, because an entry
// may be written before its service is registered.
func (s *Service) Get(k naming.Key) *Row {
	v := s.o.Naming.View(k)
	e := &Row{Namespace: k.Namespace, Group: k.Group, Service: k.Service, Registered: v.Exists, Instances: len(v.Instances)}
	if saved := s.Saved(k); saved != nil {
		e.Version = *saved
	} else {
		e.Entry, e.Derived = derive(v)
	}
	return e
}

// Filter selects entries of a namespace. Blank fields match all.
type Filter struct {
	Namespace                         string
	Text                              service.Search // matched against the group, the service name and every field
	Lifecycle, Criticality, Team, Tag string
	Unowned                           bool // match only entries with neither an owner nor a team
}

// Blank reports whether f is empty, and therefore selects every service in its namespace.
func (f *Filter) Blank() bool {
	return f.Text.Blank() && f.Lifecycle+f.Criticality+f.Team+f.Tag == "" && !f.Unowned
}

func (f *Filter) match(e *Row) bool {
	matches := func(want, have string) bool { return want == "" || want == have }
	return matches(f.Lifecycle, e.Lifecycle) && matches(f.Criticality, e.Criticality) && matches(f.Team, e.Team) &&
		(f.Tag == "" || slices.Contains(e.Tags, f.Tag)) && (!f.Unowned || e.Owner+e.Team == "") &&
		(f.Text.Blank() || slices.ContainsFunc(append(e.fieldValues(), e.Service, e.Group), f.Text.Match))
}

// Check rejects an unknown lifecycle stage or criticality.
func (f *Filter) Check() error {
	var probe Entry
	return cmp.Or(probe.setField("lifecycle", f.Lifecycle), probe.setField("criticality", f.Criticality))
}

// Matches reports whether f selects the entry of service k. It ignores f.Namespace.
func (s *Service) Matches(k naming.Key, f *Filter) bool {
	return f.Blank() || f.match(s.Get(k))
}

// Keys returns the services that have a saved entry and satisfy match.
func (s *Service) Keys(match func(naming.Key) bool) []naming.Key {
	return s.savedKeys(func(k naming.Key, _ *Entry) bool { return match(k) })
}

// List returns the matching entries of services that are registered or have a saved entry, sorted
// by name.
func (s *Service) List(f Filter, viewer auth.Viewer) ([]*Row, error) {
	if err := f.Check(); err != nil {
		return nil, err
	}
	keys := append(s.o.Naming.Names(f.Namespace), s.savedKeys(func(k naming.Key, _ *Entry) bool { return k.Namespace == f.Namespace })...)
	slices.SortFunc(keys, func(a, b naming.Key) int {
		return cmp.Or(strings.Compare(a.Service, b.Service), strings.Compare(a.Group, b.Group))
	})
	all := []*Row{}
	for _, k := range slices.Compact(keys) {
		if !viewer.Sees(k.Resource()) {
			continue
		}
		if e := s.Get(k); f.match(e) {
			all = append(all, e)
		}
	}
	return all, nil
}

// WriteCSV writes entries as CSV for use in a spreadsheet.
func WriteCSV(w io.Writer, entries []*Row) error {
	// Excel needs a byte order mark to recognize UTF-8.
	rows := [][]string{append([]string{"\ufeffnamespaceId", "groupName", "serviceName", "instances"}, Fields()...)}
	for _, e := range entries {
		row := append([]string{e.Namespace, e.Group, e.Service, strconv.Itoa(e.Instances)}, e.fieldValues()...)
		rows = append(rows, row)
	}
	return service.WriteCSV(w, rows)
}

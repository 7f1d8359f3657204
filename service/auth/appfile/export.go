package appfile

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
)

// Options selects what an export adds to the stored applications.
type Options struct {
	Observed   bool // add the permissions in use, and applications for the clients without credentials
	Nacos      bool // add the wider permissions that Nacos needs
	DropUnused bool // omit the permissions that were not seen in use; requires Observed

	// Anonymous returns the clients without valid credentials. It is called only for Observed.
	Anonymous func() Clients
	// IsMetadata reports whether applications publish a config by themselves, to describe their services.
	IsMetadata func(group, dataID string) bool
}

// Exported is an application file.
type Exported struct {
	Content  string   `json:"content"`
	Warnings []string `json:"warnings"` // what the recorded use lacks; Content has them as comments
}

// facts is the state of the server from which an export is derived.
type facts struct {
	applications []auth.Application
	uses         map[string]auth.AccountUse
	nodes        peers.Statuses // the nodes that reported uses
	clients      Clients

	// allows reports whether an account may now perform an action, through any of its roles.
	allows func(account string, r auth.Resource, action auth.Action) bool
	// reserve takes a name for a new application, and reports whether the name was valid and free.
	reserve func(name string) bool
}

// Export returns all applications as a file.
func Export(ctx context.Context, s *auth.Service, o Options) (Exported, error) {
	if o.DropUnused && !o.Observed {
		return Exported{}, service.Errorf(service.BadParam, "dropUnused requires observed").Because("required").At("observed")
	}
	batch, err := s.NewApplicationBatch(ctx)
	if err != nil {
		return Exported{}, err
	}
	f := facts{
		applications: batch.Stored(),
		allows:       func(account string, r auth.Resource, a auth.Action) bool { return s.Authorize(account, r, a) == nil },
		reserve: func(name string) bool {
			change, err := batch.Plan(auth.ApplicationSpec{Name: name})
			return err == nil && change.Create
		},
	}
	if o.Observed || o.Nacos {
		f.uses, f.nodes = s.Uses(ctx)
	}
	if o.Observed {
		f.clients = o.Anonymous()
	}
	d := newDocument(&f, o)
	return Exported{d.String(), append([]string{}, d.warnings...)}, nil
}

func newDocument(f *facts, o Options) *document {
	d := &document{entries: map[string]*entry{}}
	missing := slices.Compact(slices.Sorted(slices.Values(slices.Concat(f.nodes.Missing(), f.clients.Nodes.Missing()))))
	if len(missing) > 0 {
		d.warnings = append(d.warnings, "these nodes did not respond, so clients and permissions may be missing, and no permission was dropped: "+strings.Join(missing, ", "))
	}
	if f.clients.Dropped {
		d.warnings = append(d.warnings, "there are more clients without credentials than the nodes retain, so some are missing; export again after you deploy the passwords")
	}
	if o.DropUnused && len(f.uses) == 0 {
		d.warnings = append(d.warnings, "no account has any recorded use, so no permission was dropped")
	}
	for _, app := range f.applications {
		e, use := newEntry(), f.uses[app.Name]
		d.entries[app.Name] = e
		for _, p := range app.Permissions {
			e.granted[p] = ""
		}
		if len(app.Roles) > 0 {
			e.notes = append(e.notes, "Also has these roles, which this file does not change: "+strings.Join(app.Roles, ", "))
		}
		if use.Dropped {
			d.warnings = append(d.warnings, fmt.Sprintf("the recorded use of application %q is incomplete, so it may lack permissions, and none of them was dropped", app.Name))
		}
		if o.Observed {
			isComplete := len(missing) == 0 && len(f.uses) > 0 && !use.Dropped
			e.markUnused(use.Uses, o.DropUnused && isComplete)
			e.grantUsed(use.Uses, o.IsMetadata, func(u *auth.Use) bool { return f.allows(app.Name, u.Resource, u.Action) })
		}
		if o.Nacos {
			e.widenForNacos(use.Uses)
		}
		e.finish(app.Permissions)
	}
	d.proposeApplications(f.clients.Items, f.reserve)
	return d
}

// finish marks each granted permission that is missing from stored as new. If the application would have
// more than maxPermissions, finish moves the excess new permissions to e.withheld.
func (e *entry) finish(stored []auth.Permission) {
	var added []auth.Permission
	for p := range e.granted {
		if !slices.Contains(stored, p) {
			added = append(added, p)
		}
	}
	for _, p := range slices.Backward(sortPermissions(added)) {
		if len(e.granted) > maxPermissions {
			delete(e.granted, p)
			e.withheld[p] = fmt.Sprintf("exceeds the limit of %d permissions; combine them with *", maxPermissions)
			continue
		}
		e.granted[p] = strings.TrimSuffix("new, "+e.granted[p], ", ")
	}
}

package team

import (
	"context"
	"slices"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config/changerequest"
)

// People lists users and groups.
type People struct {
	Names  []string `json:"names"`
	Hidden int      `json:"hidden"` // the number of further names, which the caller may not see
}

// Participants lists who can submit and who can approve a change to any config of a namespace.
type Participants struct {
	Submitters People           `json:"submitters"`
	Approvers  People           `json:"approvers"`
	Warning    *service.Warning `json:"warning,omitempty"` // set if some change requests cannot be approved
}

// Participants evaluates an approval policy, which need not be saved. levels holds unsaved values of
// Rights.Config in the policy's namespace, by team. As in List, an owner sees only some names.
func (s *Service) Participants(ctx context.Context, viewer auth.Viewer, p *changerequest.Policy, levels map[string]string) (*Participants, error) {
	s.Auth.Fresh(ctx, 0)
	if err := viewer.MustOwn(p.Namespace); err != nil {
		return nil, err
	}
	isApprover, err := p.ApproverFilter(s.Auth)
	if err != nil {
		return nil, err
	}
	assumed, err := s.assumeLevels(p.Namespace, levels)
	if err != nil {
		return nil, err
	}
	grantees := s.Auth.Grantees(auth.Resource{Namespace: p.Namespace, Kind: auth.Config}, assumed)
	submitters := slices.DeleteFunc(grantees, func(h auth.Grantee) bool { return h.Actions == accessRead })
	approvers := slices.DeleteFunc(slices.Clone(submitters), func(h auth.Grantee) bool { return h.Actions != accessReadWrite || !isApprover(h.Name) })
	return &Participants{s.people(viewer, submitters), s.people(viewer, approvers), approvalWarning(submitters, approvers)}, nil
}

// assumeLevels returns the permissions on configs that teams would have at the given levels.
func (s *Service) assumeLevels(namespace string, levels map[string]string) (map[string][]auth.Grant, error) {
	if len(levels) > maxItems {
		return nil, service.Errorf(service.BadParam, "levels is limited to %d teams", maxItems).Because("too_many_items", "limit", maxItems).At("levels")
	}
	assumed := map[string][]auth.Grant{}
	for name, level := range levels {
		want := Rights{Namespace: namespace, Config: level}
		if err := (&Change{Rights: []Rights{want}}).validatePermissions(); err != nil {
			return nil, err
		}
		kept := slices.DeleteFunc(s.Auth.Permissions(name, false), func(g auth.Grant) bool {
			r, ok := parseGrant(g)
			return ok && r.Namespace == namespace && !r.Owner
		})
		assumed[name] = append(kept, want.grants(name)...)
	}
	return assumed, nil
}

func (s *Service) people(viewer auth.Viewer, grantees []auth.Grantee) People {
	visible := map[string]bool{}
	for _, t := range s.List(viewer) {
		for _, name := range t.Members {
			visible[name] = true
		}
	}
	names := []string{}
	for _, h := range grantees {
		if viewer.Admin() || visible[h.Name] || viewer.SamePerson(h.Name) {
			names = append(names, h.Name)
		}
	}
	return People{names, len(grantees) - len(names)}
}

func approvalWarning(submitters, approvers []auth.Grantee) *service.Warning {
	switch {
	case len(approvers) == 0:
		return &service.Warning{Key: "no_approver", Message: "nobody can approve changes to the whole namespace; choose an approver who can read and write all of its configs"}
	case len(approvers) > 1, approvers[0].Group:
		return nil
	case len(submitters) == 1:
		return &service.Warning{Key: "only_author", Message: "nobody can approve, because the only approver is also the only submitter; let a team propose changes, or add an approver"}
	}
	return &service.Warning{Key: "one_approver", Message: "the only approver's own changes cannot be approved; add a second approver"}
}

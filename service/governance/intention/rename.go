package intention

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

const maxServicesInError = 10

// CheckRename returns an error if a caller whose user name changes from former to next would lose
// access under an enforced policy, or escape its deny list.
func (g *Gate) CheckRename(former, next string) error {
	if !g.Any() {
		return nil
	}
	var names []string
	for key, r := range g.policies.Records {
		if p := r.Value; p != nil && p.Mode == Enforce && p.dependsOnName(former, next) {
			names = append(names, naming.KeyOf(key).Grouped())
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	if more := len(names) - maxServicesInError; more > 0 {
		names = append(names[:maxServicesInError], fmt.Sprintf("+%d", more))
	}
	services := strings.Join(names, ", ")
	return service.Errorf(service.Conflict, `%s would become %s, which the intentions of these services treat differently: %s; give "user:%[2]s" the same access first`,
		former, next, services).Keyed("intentions_differ", "former", former, "next", next, "services", services)
}

func (p *Policy) dependsOnName(former, next string) bool {
	losesAllow := p.Default == Deny && p.Allow.hasUser(former) && !p.Allow.hasUser(next)
	return losesAllow || p.Deny.hasUser(former) != p.Deny.hasUser(next)
}

package clients

import (
	"cmp"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
)

// ServicesOfDeniedProviders returns the services for which this node has recently denied a registration,
// or the login of an account that used to register the service. Would-be denials do not count.
func (s *Service) ServicesOfDeniedProviders() map[naming.Key]bool {
	services, logins := map[naming.Key]bool{}, map[string]bool{}
	add := func(r *auth.Resource) {
		services[naming.Key{Namespace: service.NamespaceID(r.Namespace), Group: cmp.Or(r.Group, naming.DefaultGroup), Service: r.Name}] = true
	}
	denied := s.o.Denials.recent(false)
	for i := range denied {
		switch e := &denied[i]; {
		case e.registers():
			if e.User == "" || s.o.Auth.Authorize(e.User, e.Resource, e.Action) != nil { // otherwise it has since been granted
				add(&e.Resource)
			}
		case e.Login != "":
			logins[e.Login] = true
		}
	}
	for account := range logins {
		for _, r := range s.o.Auth.RegisteredBy(account) {
			add(&r)
		}
	}
	return services
}

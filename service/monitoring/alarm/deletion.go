package alarm

import (
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// The registry cleans up an empty service after a few minutes, but its alarm keeps firing: the
// outage is not over. An operator ends the alarm by deleting the service.

// deletionTTL is how long a deletion is remembered. It outlasts a failover of the active node.
const deletionTTL = 5 * time.Minute

// Monitors reports whether a service is measured or reported as down, even if the registry has
// cleaned it up.
func (s *Service) Monitors(k naming.Key) bool {
	if s.o.SLA.Measures(k) {
		return true
	}
	// This node may have the alarm without the measurements, for example after it was replaced.
	down := Cause{ServiceDown, service.Subject{Kind: subjectService, Namespace: k.Namespace, Group: k.Group, Name: k.Service}}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.ledger.active {
		if e.State == Firing && e.Cause == down && !s.deletedSinceFiring(e) {
			return true
		}
	}
	return false
}

func (s *Service) recordDeletion(op persistence.Op, _ persistence.Result) {
	if x, ok := op.(persistence.RemoveService); ok && x.ByHand {
		s.deletedServices.Store(naming.Key{Namespace: x.Namespace, Group: x.Group, Service: x.Name}, time.Now().UnixMilli())
	}
}

func (s *Service) deletedSinceFiring(e *entry) bool {
	at, ok := s.deletedServices.Load(e.serviceKey())
	return ok && at.(int64) >= e.Fired
}

func (s *Service) expireDeletions() {
	for k, at := range s.deletedServices.Range {
		if age(at.(int64)) > deletionTTL {
			s.deletedServices.CompareAndDelete(k, at)
		}
	}
}

// placeholderServiceArgs stands for the arguments of a command in advice that cannot name the service.
const placeholderServiceArgs = "NAME -n NAMESPACE -g GROUP"

// serviceArgs returns the command line arguments that select a service. Clients choose the names
// and operators paste the command, so serviceArgs returns placeholderServiceArgs if a name cannot
// be quoted safely.
func serviceArgs(s service.Subject) string {
	name, namespace, group := service.ShellWord(s.Name, ""), service.ShellWord(s.Namespace, ""), service.ShellWord(s.Group, "")
	if name == "" || namespace == "" || group == "" {
		return placeholderServiceArgs
	}
	args := name + " -n " + namespace // a profile may have another default namespace
	if group != naming.DefaultGroup {
		args += " -g " + group
	}
	return args
}

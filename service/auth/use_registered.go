package auth

// RegisteredBy returns the services that user has registered in the last 35 days, according to the stored
// record and this node's log. It queries no other node, so it can miss a service that is new.
func (s *Service) RegisteredBy(user string) (services []Resource) {
	key := s.snapshots.Load().useKeyOf(user)
	parts := []*accountUses{s.storedUses.get(key)}
	if log := s.requests.find(key); log != nil {
		parts = append(parts, log.list())
	}
	uses := mergeUses(s.usesSince(), parts...).Uses
	for i := range uses {
		if u := &uses[i]; u.Resource.Kind == Discovery && u.Action == Write && !u.Management && !u.isOnlyDenied() {
			services = append(services, u.Resource)
		}
	}
	return services
}

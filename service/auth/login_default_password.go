package auth

// HasShippedPassword reports whether any user still has the default password of Nacos 1.x.
func (s *Service) HasShippedPassword() bool {
	for _, u := range s.snapshots.Load().users {
		if u.hash == shippedHash {
			return true
		}
	}
	return false
}

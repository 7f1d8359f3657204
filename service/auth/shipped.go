package auth

// HasShippedPassword reports whether a user has the password that Nacos 1.x ships.
func (s *Service) HasShippedPassword() bool {
	for _, u := range s.dir.Load().users {
		if u.hash == shippedHash {
			return true
		}
	}
	return false
}

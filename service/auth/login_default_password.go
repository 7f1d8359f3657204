package auth

// defaultPasswordHash is the hash of the default password "nacos" in the Nacos 1.x schema.
const defaultPasswordHash = "$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu" //nolint:gosec // publicly known; used only for warnings

// HasShippedPassword reports whether any user still has the default password that Nacos 1.x ships
// with.
func (s *Service) HasShippedPassword() bool {
	for _, u := range s.snapshots.Load().users {
		if u.passwordHash == defaultPasswordHash {
			return true
		}
	}
	return false
}

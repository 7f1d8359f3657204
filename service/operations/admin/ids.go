package admin

import (
	"net/netip"
)

// ID is the state of one ID generator.
type ID struct {
	Current int64 `json:"currentId"`
	Worker  int64 `json:"workerId"`
}

// idGeneratorNames returns the names of the ID generators that Nacos lists.
func idGeneratorNames() []string {
	return []string{
		"config-info-id", "config-history-id", "config-tag-relation-id", "app-configdata-relation-subs", "config-beta-id",
		"namespace-id", "user-id", "role-id", "permissions_id", "config-history-gray-id",
	}
}

// IDs returns the state of the Nacos ID generators. In Pharos the database assigns row IDs, so the
// current ID is always 0. The worker ID is derived from the address, as in Nacos.
func (s *Service) IDs() map[string]ID {
	all := make(map[string]ID, len(idGeneratorNames()))
	for _, n := range idGeneratorNames() {
		all[n] = ID{Worker: workerID(s.self.IP)}
	}
	return all
}

// workerID returns the low ten bits of an IPv4 address, or 0 for any other address.
func workerID(ip string) int64 {
	a, err := netip.ParseAddr(ip)
	if err != nil || !a.Is4() {
		return 0
	}
	b := a.As4()
	return (int64(b[2])<<8 | int64(b[3])) & 0x3ff
}

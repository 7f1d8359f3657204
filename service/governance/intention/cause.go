package intention

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// NewlyDenied returns a function that reports whether a change to the policy of k has taken access
// away from an application at one of the given addresses. before and after are policies as JSON, or
// nil. An application may identify itself by another name, so the recorded denials also count.
func (s *Service) NewlyDenied(ctx context.Context, k naming.Key, before, after json.RawMessage) func(app string, addresses []string) bool {
	const timeout = 400 * time.Millisecond // an unresponsive node must not delay an alarm
	var old, updated Policy
	_, _ = json.Unmarshal(before, &old), json.Unmarshal(after, &updated) // a missing policy is not enforced
	if updated.Mode != Enforce {
		return func(string, []string) bool { return false }
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	lostAccess := func(c naming.Caller) bool { return updated.denies(c) && (old.Mode != Enforce || !old.denies(c)) }
	denials := slices.DeleteFunc(s.Denied(ctx, k).Callers, func(d Denial) bool { return !lostAccess(d.Caller) })
	return func(app string, addresses []string) bool {
		if len(addresses) == 0 {
			return lostAccess(naming.Caller{App: app})
		}
		return slices.ContainsFunc(addresses, func(ip string) bool {
			return lostAccess(naming.Caller{App: app, Address: ip}) || slices.ContainsFunc(denials, func(d Denial) bool { return service.SameIP(d.Address, ip) })
		})
	}
}

package catalog

import (
	"context"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/naming"
)

// AllDeprecatedCalls returns the calls to deprecated or retired services in all namespaces during
// the last usage.DefaultDays days.
func (s *Service) AllDeprecatedCalls(ctx context.Context, viewer auth.Viewer) (calls []Call) {
	done := map[string]bool{}
	for _, k := range s.savedKeys(func(_ naming.Key, v *Entry) bool { return v.Ending() }) {
		if !done[k.Namespace] {
			done[k.Namespace] = true
			calls = append(calls, s.DeprecatedCalls(s.o.Usage.Report(ctx, k.Namespace, usage.DefaultDays, viewer).Edges)...)
		}
	}
	return calls
}

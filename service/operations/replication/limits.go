package replication

import (
	"fmt"
	"slices"

	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// replicatedKinds returns the durable kinds that the link replicates.
func (l *Link) replicatedKinds() []transfer.Kind {
	return slices.DeleteFunc(append(transfer.Durable(), transfer.Governing), func(k transfer.Kind) bool {
		return l.rules.selection(k) == nil || !slices.Contains(l.sides[sourceSide].Kinds, k) || l.unsupportedReason(k) != ""
	})
}

// unsupportedReason returns the reason why the source's records of kind k cannot be replicated, or
// "" if they can.
func (l *Link) unsupportedReason(k transfer.Kind) string {
	const accounts = "users, roles and permissions: "
	switch src, dst := l.sides[sourceSide], l.sides[targetSide]; {
	case k.IsAccount() && !dst.Pharos:
		return accounts + "only a Pharos target accepts password hashes"
	case k.IsAccount() && src.Pharos:
		return accounts + "the Pharos API does not return password hashes (use --from-db or a backup to copy them)"
	case k.IsAccount() && len(l.rules.Namespaces) > 0:
		return accounts + "they are copied only when all namespaces are selected"
	case k.IsAccount() && dst.Anonymous: // creating the first administrator would lock the link out
		return accounts + "copying them requires logging in to the target as an administrator"
	case k.IsSetting() && !dst.Pharos: // on Nacos, a write would fix the service as ephemeral or persistent
		return "service and cluster settings: they can only be written to a Pharos target"
	case !slices.Contains(dst.Kinds, k):
		return "records of kind " + string(k) + ": the target does not support them"
	}
	return ""
}

// Limits returns human-readable descriptions of the data that the link does not replicate.
func (l *Link) Limits() []string {
	src, dst := l.sides[sourceSide], l.sides[targetSide]
	all := slices.Clone(src.Limits)
	for _, k := range src.Kinds {
		if reason := l.unsupportedReason(k); reason != "" && l.rules.selection(k) != nil && !slices.Contains(all, reason) {
			all = append(all, reason)
		}
	}
	if dst.BetaOnly && !src.BetaOnly {
		all = append(all, "config rollouts other than beta releases: the target's API does not expose them")
	}
	if len(dst.Lacks) > 0 {
		all = append(all, fmt.Sprintf("changes to the fields %v: the target's API does not expose them", dst.Lacks))
	}
	if l.rules.History && dst.Pharos {
		all = append(all, fmt.Sprintf("history of deleted configs, and history beyond %d versions or %d MB per config", transfer.MaxVersions, transfer.MaxHistoryBytes>>20))
	} else if l.rules.History {
		all = append(all, "config history: only a Pharos target accepts it")
	}
	if !l.rules.Mirror && src.Registry != nil {
		all = append(all, "ephemeral instances (use --follow to mirror them)")
	}
	return append(all, "quotas, switches and server settings")
}

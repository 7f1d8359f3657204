package callers

import (
	"maps"
	"slices"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/naming"
)

// Intentions see a caller that does not subscribe only at its next lookup. Until then, the caller's
// outlook predicts the result from its earlier lookups. These are the values of Row.Outlook.
const (
	outlookAllowed = "allowed"
	outlookUnknown = "unknown" // the result depends on the caller's user, or its lookups are no longer recorded
	outlookDenied  = "denied"
)

// outlook is the predicted result of a caller's next lookup.
type outlook struct {
	From   usage.Party
	Result string
}

// evaluatedAfter returns the time, in Unix ms, after which a recorded lookup has certainly been
// evaluated by the current intentions of service k.
func (s *Service) evaluatedAfter(k naming.Key) int64 {
	return s.gate.Modified(k) + usage.MaxDelay.Milliseconds()
}

// localOutlooks predicts the lookups of service k that this node served before the intentions last
// changed. It skips the clients in known, whose results are facts.
func (s *Service) localOutlooks(k naming.Key, known []Call) []outlook {
	if !s.gate.Covers(k) {
		return nil
	}
	skipped := map[[2]string]bool{}
	for i := range known {
		skipped[[2]string{known[i].IP, known[i].App}] = true
	}
	all, cutoff := map[outlook]bool{}, s.evaluatedAfter(k)
	for _, l := range s.usage.LookupsHere(func(l *usage.Lookup) bool { return l.Key == k && l.Last <= cutoff && !skipped[[2]string{l.IP, l.App}] }) {
		o := outlook{s.usage.PartyAt(l.IP, l.App, l.Account), outlookAllowed}
		switch denied, certain := s.gate.Predict(k, l.IP, l.App); {
		case !certain:
			o.Result = outlookUnknown
		case denied:
			o.Result = outlookDenied
		}
		if len(all) < peers.MaxRows {
			all[o] = true
		}
	}
	return slices.Collect(maps.Keys(all))
}

// addOutlooks sets the outlook of the rows that have no denied client, and counts the callers that
// the intentions of service k block.
func (s *Service) addOutlooks(list *List, k naming.Key, rows map[usage.Party]*Row, all []outlook, viewer auth.Viewer) {
	if list.Mode == "" {
		return
	}
	severity := []string{outlookAllowed, outlookUnknown, outlookDenied}
	for _, o := range all {
		if o.From.Kind == usage.KindService && !viewer.Sees(o.From.Key().Resource()) {
			o.From = usage.Party{Kind: usage.KindOthers}
		}
		if row := rows[o.From]; row != nil && row.Denied == 0 && slices.Index(severity, o.Result) > slices.Index(severity, row.Outlook) {
			row.Outlook = o.Result
		}
	}
	cutoff := s.evaluatedAfter(k)
	for _, row := range rows {
		if row.Outlook == "" && row.Known == 0 && row.Last <= cutoff {
			row.Outlook = outlookUnknown
		}
		switch {
		case row.Denied > 0, row.Outlook == outlookDenied:
			list.Blocked++
		case row.Outlook == outlookUnknown:
			list.Unknown++
		}
	}
}

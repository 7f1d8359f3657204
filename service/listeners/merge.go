package listeners

import (
	"cmp"
	"slices"

	"github.com/pharos-registry/pharos/service/config"
)

// withoutStalePolls removes the outdated listeners whose client already polls another node with the
// current content of it. A node removes such listeners itself, but only after a short delay; see
// config.Service.ReconcileLags.
func withoutStalePolls(it *config.Item, lines []Line) []Line {
	if !slices.ContainsFunc(lines, func(l Line) bool { return l.State == Behind && l.Polls() }) {
		return lines
	}
	clientOf := func(l *Line) [4]string { return [4]string{l.IP, l.App, l.Agent, l.Tag} }
	currentOn := map[[4]string][]string{}
	for i := range lines {
		if l := &lines[i]; l.State != Behind && l.Polls() && l.MD5 == it.MD5(l.Viewer()) {
			currentOn[clientOf(l)] = append(currentOn[clientOf(l)], l.Node)
		}
	}
	return slices.DeleteFunc(lines, func(l Line) bool {
		return l.State == Behind && l.Polls() && slices.ContainsFunc(currentOn[clientOf(&l)], func(node string) bool { return node != l.Node })
	})
}

// compareOutdatedFirst orders outdated listeners first, longest outdated first, and otherwise like
// Compare.
func compareOutdatedFirst(x, y Line) int {
	switch {
	case x.State == Behind && y.State == Behind:
		return cmp.Or(cmp.Compare(x.Since, y.Since), Compare(x, y))
	case x.State == Behind:
		return -1
	case y.State == Behind:
		return 1
	default:
		return Compare(x, y)
	}
}

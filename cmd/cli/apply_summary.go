package cli

import (
	"fmt"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
)

// Limits of a plan that is printed as text.
const (
	maxPlanLines   = 2000
	maxListedSteps = 100 // of each action, among the steps that are printed without a diff
)

// checkLimits fails if the server would reject the plan for its size.
func (p *applyPlan) checkLimits(c *Call) error {
	size := client.SizeOf(p.changes())
	switch {
	case c.isOn("propose") && len(p.Steps) > changerequest.MaxChanges:
		return fmt.Errorf("the plan has %d changes, but a change request is limited to %d; propose one group at a time with --group", len(p.Steps), changerequest.MaxChanges)
	case len(p.Steps) > config.MaxSteps || size > config.MaxChangeSetLen:
		return fmt.Errorf("the plan has %d changes and %d MiB, but one apply is limited to %d changes and %d MiB; apply one group at a time with --group",
			len(p.Steps), size>>20, config.MaxSteps, config.MaxChangeSetLen>>20)
	}
	return nil
}

// addStep appends s. It calls diff, which is expensive, only if the result may be printed.
func (p *applyPlan) addStep(c *Call, s *planStep, diff func() string) {
	isUpdate := s.Action == "update"
	if Flag[string](c, "o") != "" || p.lines <= maxPlanLines || (isUpdate && p.updateLines <= maxPlanLines) {
		s.Diff = diff()
	}
	lines := 1 + strings.Count(s.Diff, "\n")
	p.Steps, p.lines = append(p.Steps, *s), p.lines+lines
	if isUpdate {
		p.updateLines += lines
	}
}

func (p *applyPlan) isLong() bool { return len(p.Steps) > 1 && p.lines > maxPlanLines }

// String returns the steps with their diffs, and the summary. A long plan shows only the diffs of updates, or no
// diffs if those are too long as well.
func (p *applyPlan) String() string {
	var b strings.Builder
	isLong, showsUpdates := p.isLong(), p.updateLines <= maxPlanLines
	withoutDiff := map[string]int{} // by action
	for _, s := range p.Steps {
		if !isLong || (showsUpdates && s.Action == "update") {
			fmt.Fprintf(&b, "%s %s\n%s", s.Action, s.Path, s.Diff)
			continue
		}
		withoutDiff[s.Action]++
		if withoutDiff[s.Action] <= maxListedSteps {
			fmt.Fprintf(&b, "%s %s\n", s.Action, s.Path)
		}
	}
	for _, action := range sortedKeys(withoutDiff, fileTree{}) {
		if more := withoutDiff[action] - maxListedSteps; more > 0 {
			fmt.Fprintf(&b, "and %d more to %s\n", more, action)
		}
	}
	if isLong {
		b.WriteString("The plan is too long to show every diff (-o json lists all).\n")
	}
	return escapeControls(b.String()) + p.summary()
}

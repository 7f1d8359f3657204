package cli

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
)

const (
	configKind        = "config"
	hiddenSecretsNote = "This change modifies masked secrets."
	defaultRollout    = "beta" // the name of the config rollout that "pharos rollout" manages
)

// formatPreview returns a preview as text that is safe to print on a terminal.
func formatPreview(c *Call, p *service.Preview) string {
	text := fmt.Sprintf("Action: %s\nNamespace: %s\n", Printable(p.Action), Printable(cmp.Or(p.Namespace, publicNamespace)))
	if p.NamespaceName != "" {
		text += "Namespace name: " + Printable(p.NamespaceName) + "\n"
	}
	if p.RequiresApproval {
		text += "Approval: required\n"
	}
	if len(p.Effects) == 0 {
		text += "No changes.\n"
	}
	return escapeControls(text) + formatEffects(c, p.Effects, maxPlanLines)
}

// formatEffects returns effects as text. After maxLines lines, it shows only their warnings and their number.
func formatEffects(c *Call, effects []service.Effect, maxLines int) string {
	var b strings.Builder
	lines, omitted := 0, 0
	for i := range effects {
		e := &effects[i]
		if lines < maxLines {
			text := formatEffect(e)
			b.WriteString(text)
			lines += strings.Count(text, "\n")
		} else {
			omitted++
		}
		for _, line := range takeNewWarnings(c, e.Subject, e.Warnings) {
			fmt.Fprintln(&b, Printable(line))
		}
	}
	if omitted > 0 {
		fmt.Fprintf(&b, "The plan is too long to show the other %d of %d changes (--dry-run -o json lists all).\n", omitted, len(effects))
	}
	return escapeControls(b.String())
}

func formatEffect(e *service.Effect) string {
	var b strings.Builder
	for _, line := range effectSummary(e) {
		fmt.Fprintln(&b, Printable(line))
	}
	return b.String() + unifiedDiff(Printable(subjectName(e.Subject)), *cmp.Or(e.Before, new(string)), *cmp.Or(e.After, new(string)))
}

func subjectName(s service.Subject) string {
	return strings.TrimPrefix(s.Group+"/"+cmp.Or(s.Name, s.Namespace), "/")
}

// effectTitle returns a line such as "update shop/app.yaml" or "start rollout of shop/app.yaml".
func effectTitle(e *service.Effect) string {
	name := subjectName(e.Subject)
	verb, isRollout := strings.CutPrefix(e.Action, "rollout-")
	if verb == "abort" {
		verb = "roll back"
	}
	if e.Kind != configKind {
		name = e.Kind + " " + name
	}
	switch {
	case e.Kind == configKind && e.Part == defaultRollout:
		return verb + " rollout of " + name
	case isRollout, e.Kind == configKind && e.Part != "":
		return strings.TrimSpace(verb+" rollout "+e.Part) + " of " + name
	case e.Action == "metadata":
		return "update metadata of " + name
	}
	return strings.TrimSpace(verb + " " + name + " " + e.Part)
}

// versionName names the destination of a traffic change. The API calls a config's versions "stable" and "beta".
func versionName(kind string, t service.TrafficChange) string {
	switch {
	case kind == configKind && !t.Canary:
		return "the current version"
	case kind == configKind && t.Name == defaultRollout:
		return "the new version"
	case t.Canary:
		return "the new version (" + t.Name + ")"
	}
	return t.Name
}

// effectSummary returns the lines that precede the diff of an effect.
func effectSummary(e *service.Effect) []string {
	lines := append([]string{effectTitle(e)}, clientLines(e.Clients)...)
	percent := func(x float64) string { return formatFloat(math.Round(x*100)/100) + "%" }
	for _, t := range e.Traffic {
		lines = append(lines, fmt.Sprintf("Traffic to %s: %s -> %s", versionName(e.Kind, t), percent(t.Before), percent(t.After)))
	}
	for _, a := range e.Attributes {
		if isStages(e, a) { // noteStages prints it
			continue
		}
		if a.Name == "seconds" && e.Kind == configKind {
			lines = append(lines, "Progress: "+describePace(a.Before)+" -> "+describePace(a.After))
			continue
		}
		lines = append(lines, fmt.Sprintf("%s: %q -> %q", a.Name, a.Before, a.After))
	}
	lines = append(lines, valueLines(e.Values)...)
	if e.SecretsDiffer {
		lines = append(lines, hiddenSecretsNote)
	}
	if e.Truncated {
		lines = append(lines, "The diff is omitted: the preview is too large, or you do not have permission to read this item.")
	}
	return lines
}

// clientLines returns the line that counts the affected clients, unless they are unknown.
func clientLines(n *service.AffectedClients) []string {
	if n == nil {
		return nil
	}
	line := fmt.Sprintf("Affected clients: %d of %d", n.Affected, n.Total)
	if n.Incomplete {
		line += " (a node is unreachable, so these counts may be too low)"
	}
	return []string{line}
}

// describePace describes the attribute "seconds" of a config rollout, which is empty for a manual rollout.
func describePace(seconds string) string {
	if d, err := parseDuration(seconds + "s"); err == nil {
		return "automatic, promoted after about " + d.String()
	}
	return "manual"
}

// valueLines lists the changed values, which are nil if they are unknown.
func valueLines(values *service.ValueChanges) []string {
	if values == nil {
		return nil
	} else if values.Total == 0 {
		return []string{"Values: no changes"}
	}
	lines := []string{"Values:"}
	for _, v := range values.Keys {
		change := cmp.Or(v.Before, "(not set)") + " -> " + cmp.Or(v.After, "(not set)")
		if v.Secret {
			change = "secret " + map[string]string{"add": "added", "update": "changed", "remove": "removed"}[v.Action]
		}
		lines = append(lines, "  "+keyInProfile(v.Key, v.Profile)+": "+change)
	}
	if more := values.Total - len(values.Keys); more > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more", more))
	}
	return lines
}

func keyInProfile(key, profile string) string {
	if profile == "" {
		return key
	}
	return key + " (profile " + profile + ")"
}

// noteWarnings prints the warnings of a preview, which may be nil, to standard error.
func noteWarnings(c *Call, p *service.Preview) {
	if p == nil {
		return
	}
	for i := range p.Effects {
		noteWarningsOf(c, p.Effects[i].Subject, p.Effects[i].Warnings)
	}
}

// hasWarning reports whether a preview, which may be nil, has a warning with the given key.
func hasWarning(p *service.Preview, key string) bool {
	_, w := findWarning(p, key)
	return w != nil
}

// findWarning returns the first warning that has one of the keys, and its subject. The preview may be nil.
func findWarning(p *service.Preview, keys ...string) (service.Subject, *service.Warning) {
	if p == nil {
		return service.Subject{}, nil
	}
	for i := range p.Effects {
		e := &p.Effects[i]
		if at := slices.IndexFunc(e.Warnings, func(w service.Warning) bool { return slices.Contains(keys, w.Key) }); at >= 0 {
			return e.Subject, &e.Warnings[at]
		}
	}
	return service.Subject{}, nil
}

func noteWarningsOf(c *Call, s service.Subject, warnings []service.Warning) {
	for _, line := range takeNewWarnings(c, s, warnings) {
		c.Notef("%s", line)
	}
}

// takeNewWarnings formats the warnings that the command has not shown yet, and marks them as shown.
// A rollout step would otherwise show some twice, from its preview and from the status that
// follows.
func takeNewWarnings(c *Call, s service.Subject, warnings []service.Warning) (lines []string) {
	if c.warned == nil {
		c.warned = map[string]bool{}
	}
	for _, w := range warnings {
		line := "Warning: " + subjectName(s) + ": " + w.Message
		if c.warned[line] {
			continue
		}
		c.warned[line] = true
		lines = append(lines, line)
		if hint := warningHint(c, s, w); hint != "" {
			lines = append(lines, hint)
		}
	}
	return lines
}

// warningHint names the command that addresses a warning, or returns "".
func warningHint(c *Call, s service.Subject, w service.Warning) string {
	switch {
	case w.Key == "rollout_excluded" && w.Params["rollout"] == defaultRollout:
		return undoRolloutHint(c, s)
	case w.Key == "undoes_rollback" && c.command.Name == "config restore":
		return fmt.Sprintf(`To go further back, find a version with "pharos config history %s", and run "pharos config restore %[1]s VERSION --dry-run".`, commandTarget(c, s))
	}
	return ""
}

func undoRolloutHint(c *Call, s service.Subject) string {
	return fmt.Sprintf(`To preview returning the rollout's clients to the current version, run "pharos rollout rollback %s%s --dry-run".`, configPrefix, commandTarget(c, s))
}

package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
)

func guardName(action string) string {
	return cmp.Or(map[string]string{"back": "roll back", "hold": "pause"}[action], action, "none")
}

func changesGuard(c *Call) bool {
	return slices.ContainsFunc([]string{"guard", "health-path", "health-port", "over"}, c.flagGiven)
}

func healthCheckFlags(c *Call) (h client.HealthCheck) {
	if c.flagGiven("health-path") {
		h.Path = new(Flag[string](c, "health-path"))
	}
	if c.flagGiven("health-port") {
		h.Port = new(Flag[uint](c, "health-port"))
	}
	return h
}

func guardedRollouts(c *Call) client.Rollouts {
	return c.Client.Rollouts().WithGuard(flagOrZero[string](c, "guard"), healthCheckFlags(c)).WithDuration(overSeconds(c))
}

// checkConfigGuard keeps a script from continuing a rollout that its guard has rolled back.
func checkConfigGuard(c *Call, x *client.ConfigRollout) error {
	// If the guard has stopped a rollout, Stopped.At is set, and the state is "held" if the guard paused the
	// rollout instead of rolling it back.
	if verb := c.command.verb(); (verb == "set" || verb == "promote") && x.Guard.Stopped.At != 0 && x.State != "held" {
		return Exitf(ExitConflict, "the guard rolled back %s, because the new version failed on %s; fix it, then run \"pharos rollout start\"", c.Args[0], x.Guard.Stopped.Addresses)
	}
	return nil
}

// hasFailed reports whether the new version is failing, or its guard has stopped it for a failure.
func hasFailed(x *client.ConfigRollout) bool {
	return x.State == "failing" || x.Evidence.Verdict == "failing" || x.Guard.Stopped.At != 0
}

// needsForce reports whether a step without --force would send a guarded version that has failed to more clients.
func needsForce(c *Call, x *client.ConfigRollout, targets []string) bool {
	if x.Guard.Action == "" || !hasFailed(x) || c.isOn("force") {
		return false
	}
	return c.command.verb() == "promote" || c.flagGiven("over") ||
		slices.ContainsFunc(targets, func(term string) bool { return increases(x, term) })
}

// increases reports whether a target term may select a client that the rollout does not select yet.
func increases(x *client.ConfigRollout, term string) bool {
	number := func(term string) float64 {
		_, text, _ := strings.Cut(term, ":")
		n, _ := strconv.ParseFloat(text, 64) // the server rejects an invalid number
		return n
	}
	if !isCount(term) {
		coversTerm := func(current string) bool {
			bothShares := strings.HasPrefix(current, shareTerm) && strings.HasPrefix(term, shareTerm)
			return current == term || (bothShares && number(term) <= number(current))
		}
		return !slices.ContainsFunc(x.To, coversTerm)
	}
	// Compare a count with the canaries that still listen, because the server would replace the other
	// canaries with new clients.
	selected := map[string]bool{}
	for _, l := range x.Clients {
		if l.Gets == defaultRollout {
			selected[l.IP] = true
		}
	}
	return number(term) > float64(len(selected))
}

func forceError(c *Call, x *client.ConfigRollout) error {
	if x.Guard.Stopped.At != 0 {
		return Exitf(ExitConflict, "the guard paused %s, because the new version failed on %s; fix the cause, then add --force to continue", c.Args[0], x.Guard.Stopped.Addresses)
	}
	step := strings.Replace(c.command.verb(), "set", "widen", 1)
	return Exitf(ExitConflict, `the new version of %s is failing; see "pharos rollout status", or add --force to %s it anyway`, c.Args[0], step)
}

// describeConfigGuard returns lines about the guard, the progress, and the health of each version's instances.
func describeConfigGuard(c *Call, x *client.ConfigRollout) (lines []string) {
	switch g := x.Guard; {
	case x.State == "held" && g.Stopped.At != 0, x.State == "back":
		lines = append(lines, fmt.Sprintf("The guard %s the new version, because it failed on %s", stateName(x.State), g.Stopped.Addresses))
		if why := describeFault(g.Stopped.Fault, g.Stopped.PathError); why != "" {
			lines[0] += " (" + why + ")"
		}
	case g.HealthPath != "":
		lines = append(lines, "Guard: "+guardName(g.Action)+", polling "+g.HealthPath)
	case g.Action != "":
		lines = append(lines, "Guard: "+guardName(g.Action))
	}
	isStatus := c.command.verb() == "status"
	if line := describeProgress(x); line != "" {
		lines = append(lines, line)
	} else if p := x.Progress.State; isStatus && x.State == "none" && (p == "promoted" || p == "rolledBack") {
		lines = append(lines, "Last rollout: "+stateName(p))
	}
	if h := &x.Evidence; isStatus && h.Verdict != "" { // a version that was just written has no verdict yet
		lines = append(lines, strings.TrimSuffix("Health: "+h.Verdict+", because "+h.Message, ", because "))
	}
	canaryTitle := "New version"
	if r := x.Recovery; r.Addresses != "" {
		repair := map[string]string{"sent": " (a repair was sent)", "impossible": " (a repair is not possible)"}[r.Repair]
		lines = append(lines, "Not recovered: "+r.Addresses+repair)
		canaryTitle = "Former canaries"
	}
	return slices.Concat(lines, describeHealth(x, canaryTitle, true), describeHealth(x, "Current version", false))
}

// describeHealth returns a line that counts instances by state, followed by lines for their faults. canary
// selects the canary instances or the others, whose faults are listed only if the instance has failed.
// It returns nil if there are no such instances, or if the config has neither a rollout nor faults to list.
func describeHealth(x *client.ConfigRollout, title string, canary bool) []string {
	const maxDetails = 10
	counts := map[string]int{}
	var parts, details []string
	perHost := map[string]int{}
	for _, in := range x.Health.Instances {
		perHost[in.IP]++
	}
	for _, in := range x.Health.Instances {
		if in.Canary != canary {
			continue
		}
		counts[in.State]++
		if why := describeFault(in.Reason, in.PathError); why != "" && (canary || in.State == "failed") {
			if perHost[in.IP] > 1 && in.Port != 0 {
				why = fmt.Sprintf("port %d, %s", in.Port, why)
			}
			details = append(details, fmt.Sprintf("  %s %s (%s)", in.IP, in.State, why))
		}
	}
	for _, state := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprint(counts[state], " ", state))
	}
	if len(parts) == 0 || (x.Name == "" && len(details) == 0) {
		return nil
	}
	return append([]string{title + ": " + strings.Join(parts, ", ")}, details[:min(len(details), maxDetails)]...)
}

func describeFault(reason, pathError string) string {
	reasons := map[string]string{
		"lost": "disappeared without deregistering", "crash_loop": "fails or restarts repeatedly", "startup": "read the config, but did not start",
		"health_path": "health path", "no_instance": "cannot be matched to an instance",
	}
	return strings.Trim(cmp.Or(reasons[reason], reason)+": "+pathError, ": ")
}

// describeStopReason describes why a guard stopped a service rollout. The API reports every fault of
// an instance as "unhealthy".
func describeStopReason(reason string) string {
	if reason == "unhealthy" {
		return "the new version's instances failed"
	}
	return reason
}

// givesAdvice reports whether the command should suggest the next step of a rollout.
func givesAdvice(c *Call) bool {
	return (c.command.verb() == "start" || c.command.verb() == "status" || c.isOn("wait")) && Flag[string](c, "o") == ""
}

// noteStatusWarnings prints the warnings of a status to standard error. It skips a write without --wait, which
// has already printed the warnings of its preview.
func noteStatusWarnings(c *Call, x *client.ConfigRollout) {
	if c.command.verb() != "status" && !c.isOn("wait") {
		return
	}
	subject := service.Subject{Kind: configKind, Namespace: x.Namespace, Group: x.Group, Name: x.DataID}
	for _, w := range x.Warnings {
		noteWarningsOf(c, subject, []service.Warning{w})
	}
}

func hasStatusWarning(x *client.ConfigRollout, key string) bool {
	for _, w := range x.Warnings {
		if w.Key == key {
			return true
		}
	}
	return false
}

// noteNextConfigStep extends noteNextStep to automatic rollouts and to the recovery after a rollback.
func noteNextConfigStep(c *Call, x *client.ConfigRollout) {
	switch {
	case x.Recovery.Addresses != "" && (givesAdvice(c) || c.isOn("wait")):
		c.Notef(`Restart the instances at %s if they do not recover. If they were removed, end the alarm; preview that with "pharos rollout end %s --dry-run".`, x.Recovery.Addresses, sameTarget(c))
	case !givesAdvice(c): // print nothing
	case x.Progress.State == "paused" && x.Progress.Reason == "outdated":
		noteHowToUpdate(c, fmt.Sprint(" --over ", time.Duration(x.Progress.Seconds)*time.Second))
	case hasStatusWarning(x, "rollout_lacks_change") && !hasFailed(x):
		noteHowToUpdate(c, "")
	case x.Progress.State == "paused" && x.Progress.Reason == "health_path" && !hasFailed(x):
		c.Notef(`Fix the application, or choose another endpoint with --health-path or --health-port. To preview resuming, run "pharos rollout set %s --over %s --dry-run" with those flags. You can also promote or roll back.`,
			sameTarget(c), time.Duration(x.Progress.Seconds)*time.Second)
	case x.State == "held" && !hasFailed(x):
		c.Notef(`To preview resuming, run "pharos rollout set %s --over %s --dry-run". You can also promote or roll back.`, sameTarget(c), time.Duration(x.Progress.Seconds)*time.Second)
	case isAdvancing(x) && !hasFailed(x):
		c.Notef(`The server advances this rollout. To follow it, run "pharos rollout status %s --wait".`, sameTarget(c))
	default:
		unguarded := x.Name != "" && x.Guard.Action == ""
		noteNextStep(c, x.State, unguarded)
	}
}

// noteHowToUpdate says how to add a newer change to an outdated rollout. flags is added to the last command.
func noteHowToUpdate(c *Call, flags string) {
	c.Notef(`Find the newer change with "pharos config history", and add it to a copy of the rollout: run "pharos rollout status %s --content >FILE", edit FILE, and run "pharos rollout set %[1]s FILE%s --dry-run".`,
		sameTarget(c), flags)
}

// noteNextStep says what to do about a rollout that fails, was stopped by its guard, or has no guard.
func noteNextStep(c *Call, state string, unguarded bool) {
	if !givesAdvice(c) {
		return
	}
	if c.isOn("dry-run") && state != "" {
		state = "steady" // nothing has started, so only a missing guard needs advice
	}
	rollBack := fmt.Sprintf(`To preview a rollback, run "pharos rollout rollback %s --dry-run".`, sameTarget(c))
	switch {
	case state == "failing" && unguarded:
		c.Notef("The new version is failing, and no guard will roll it back. %s", rollBack)
	case state == "failing":
		c.Notef("The new version is failing. %s", rollBack)
	case state == "held":
		c.Notef("%s To continue instead, fix the cause and add --force to the next step.", rollBack)
	case state == "back":
		c.Notef(`To try again, fix the new version and run "pharos rollout start".`)
	case state != "" && unguarded && !c.flagGiven("guard"): // without a state, the server has no config guards
		c.Notef(`This rollout has no guard. To roll back automatically if the new version fails, add --guard back to "pharos rollout start" or "pharos rollout set".`)
	}
}

package cli

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
)

func guardName(action string) string {
	return cmp.Or(map[string]string{"back": "roll back", "hold": "pause"}[action], action, "none")
}

func changesGuard(c *Call) bool {
	return slices.ContainsFunc([]string{"guard", "health-path", "health-port"}, c.flagGiven)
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
	return c.Client.Rollouts().WithGuard(flagOrZero[string](c, "guard"), healthCheckFlags(c))
}

// checkConfigGuard keeps a script from continuing a rollout that its guard has stopped, and from relying
// on a guard that the server would ignore.
func checkConfigGuard(c *Call, x *client.ConfigRollout) error {
	switch verb := c.command.verb(); {
	case x.State == "" && changesGuard(c):
		return errors.New("the server cannot guard config rollouts, so nothing was written; upgrade it to Pharos 0.6.0 or later")
	case verb == "promote" && x.State == "failing" && x.Guard.Action != "" && !c.isOn("force") && !c.isOn("dry-run"):
		return Exitf(ExitConflict, "the new version of %s is failing; see \"pharos rollout status\", or add --force to promote it anyway", c.Args[0])
	case verb != "set" && verb != "promote", x.Guard.Stopped.At == 0:
	case x.State != "held":
		return Exitf(ExitConflict, "the guard rolled back %s, because the new version failed on %s; fix it, then run \"pharos rollout start\"", c.Args[0], x.Guard.Stopped.Addresses)
	case !c.isOn("force"):
		return Exitf(ExitConflict, "the guard paused %s, because the new version failed on %s; fix the cause, then add --force to continue", c.Args[0], x.Guard.Stopped.Addresses)
	}
	return nil
}

// describeConfigGuard returns lines about the guard, and about the health of each version's instances.
func describeConfigGuard(x *client.ConfigRollout) (lines []string) {
	switch g := x.Guard; {
	case x.State == "held" || x.State == "back":
		lines = append(lines, fmt.Sprintf("The guard %s the new version, because it failed on %s", stateName(x.State), g.Stopped.Addresses))
	case g.HealthPath != "":
		lines = append(lines, "Guard: "+guardName(g.Action)+", polling "+g.HealthPath)
	case g.Action != "":
		lines = append(lines, "Guard: "+guardName(g.Action))
	}
	newVersion := "New version"
	if x.Name != "" { // the table of listeners identifies the versions by these names
		newVersion += " (" + x.Name + ")"
	}
	return slices.Concat(lines, describeHealth(x, newVersion, true), describeHealth(x, "Current version (main)", false))
}

func describeHealth(x *client.ConfigRollout, title string, canary bool) []string {
	const maxDetails = 10
	reasons := map[string]string{
		"lost": "disappeared without deregistering", "crash_loop": "keeps crashing", "startup": "read the config, but did not start",
		"health_path": "health path", "no_instance": "cannot be matched to an instance",
	}
	counts := map[string]int{}
	var parts, details []string
	for _, in := range x.Health.Instances {
		if in.Canary != canary {
			continue
		}
		counts[in.State]++
		if why := strings.Trim(cmp.Or(reasons[in.Reason], in.Reason)+": "+in.PathError, ": "); why != "" && (canary || in.State == "failed") {
			details = append(details, fmt.Sprintf("  %s %s (%s)", in.IP, in.State, why))
		}
	}
	for _, state := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprint(counts[state], " ", state))
	}
	if len(parts) == 0 || x.Name == "" && len(details) == 0 {
		return nil
	}
	return append([]string{title + ": " + strings.Join(parts, ", ")}, details[:min(len(details), maxDetails)]...)
}

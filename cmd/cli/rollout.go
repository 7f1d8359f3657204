package cli

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	servicePrefix = "service/"
	configPrefix  = "config/"
	fullPercent   = 100
)

// rolloutHandler implements a rollout command for services or for configs. name excludes the kind
// prefix.
type rolloutHandler func(ctx context.Context, c *Call, name string) error

func rolloutCommands() []*Command {
	force := func(f *flag.FlagSet) {
		f.Bool("force", false, "continue with a failing version, or after a guard action or a rollback; for a service, also start before matching instances exist, or end even if rolled-back instances get traffic or the serving instances become disabled")
	}
	dryRun := func(f *flag.FlagSet) { f.Bool("dry-run", false, "preview this step without applying it") }
	wait := func(f *flag.FlagSet) {
		f.Bool("wait", false, "configs only: follow an automatic rollout; exit code 0 if it is promoted, 4 if rolled back, 7 if paused or replaced")
	}
	stepFlags := combineFlags(changeRequestFlags, force, dryRun)
	promoteFlags := combineFlags(stepFlags, func(f *flag.FlagSet) {
		f.Duration("over", 0, "services only: increase the percentage gradually over this period")
	})
	targetFlags := combineFlags(stepFlags, wait, func(f *flag.FlagSet) {
		f.Duration("over", 0, "increase the percentage gradually over this period; for a config, also pick canaries, default to --guard back, and promote at the end")
		f.Float64("share", 0, "`percentage` of a service's calls or a config's clients that get the new version")
		f.Uint("clients", 0, "configs only: `number` of current listeners that get the new version")
		f.String("to", "", "`list` that selects the instances (version=2,cluster=east,IP:PORT) or config clients (label:K=V,zone:Z,net:CIDR,IP) of the new version")
		f.String("guard", "", "`action` if the new version fails and the current one does not: back (roll back), hold (pause) or none (the default for a new rollout)")
		f.String("health-path", "", "HTTP `path` that the guard polls on each instance, such as /actuator/health")
		f.Uint("health-port", 0, "`port` of the health path, if it is not the instance's port")
	})
	content := func(f *flag.FlagSet) { f.Bool("content", false, "configs only: print the content of the new version") }
	const one = "KIND/NAME"
	return []*Command{
		{Name: "rollout list", Summary: "List service and config rollouts", Flags: allNamespacesFlag, Run: listRollouts},
		{Name: "rollout status", Args: one, Summary: "Show the rollout status of service/NAME or config/NAME", Flags: combineFlags(content, wait), Run: dispatchByKind(showServiceRolloutStatus, showConfigRolloutStatus)},
		{Name: "rollout start", Args: one + " [FILE]", Summary: "Send a new version of a service or config to some clients", Flags: combineFlags(targetFlags, skipCheckFlag), Run: dispatchByKind(startServiceRollout, startConfigRollout)},
		{Name: "rollout set", Args: one + " [FILE]", Summary: "Change a rollout's percentage, clients, guard or content", Flags: combineFlags(targetFlags, skipCheckFlag), Run: dispatchByKind(updateServiceRollout, updateConfigRollout)},
		{Name: "rollout pause", Args: one, Summary: "Pause a service rollout or an automatic config rollout at its current percentage", Flags: combineFlags(consentFlags, dryRun), Run: dispatchByKind(stopServiceRollout("hold"), haltConfigRollout)},
		{Name: "rollout promote", Args: one, Summary: "Send the new version to all clients", Flags: promoteFlags, Run: dispatchByKind(promoteServiceRollout, promoteConfigRollout)},
		{Name: "rollout rollback", Args: one, Summary: "Roll back all clients to the current version", Flags: combineFlags(changeRequestFlags, dryRun), Run: dispatchByKind(stopServiceRollout("back"), rollBackConfigRollout)},
		{Name: "rollout end", Args: one, Summary: "Remove a service rollout and its weights, or stop waiting for the canaries of a config to recover", Flags: combineFlags(consentFlags, force, dryRun), Run: dispatchByKind(stopServiceRollout("end"), haltConfigRollout)},
	}
}

func isRolloutCommand(name string) bool { return strings.HasPrefix(name, "rollout ") }

// stateName returns the display name of an API rollout state.
func stateName(state string) string {
	return cmp.Or(map[string]string{"held": "paused", "back": "rolled back", "rolledBack": "rolled back", "all": "promoted"}[state], state)
}

func dispatchByKind(service, config rolloutHandler) func(context.Context, *Call) error {
	return func(ctx context.Context, c *Call) error {
		if name, ok := strings.CutPrefix(c.Args[0], servicePrefix); ok && name != "" {
			if err := rejectConfigFlags(c, "propose", "skip-check", "clients", "content", "wait"); err != nil {
				return err
			}
			return service(ctx, c, name)
		}
		if name, ok := strings.CutPrefix(c.Args[0], configPrefix); ok && name != "" {
			if err := checkAutomaticFlags(c); err != nil {
				return err
			}
			return config(ctx, c, name)
		}
		return Usagef("invalid rollout name %q; use service/NAME or config/NAME", c.Args[0])
	}
}

func rejectConfigFlags(c *Call, names ...string) error {
	if i := slices.IndexFunc(names, c.flagGiven); i >= 0 {
		return Usagef("--%s applies only to rollouts of configs", names[i])
	}
	return nil
}

// flagOrZero returns a flag's value if it was given, and the zero value otherwise. The command need
// not declare the flag.
func flagOrZero[T any](c *Call, name string) (value T) {
	if c.flagGiven(name) {
		return Flag[T](c, name)
	}
	return value
}

func noRolloutError(c *Call) error {
	return Exitf(ExitNotFound, "%s has no rollout; run \"pharos rollout list %s\" to list rollouts, or \"pharos rollout start\" to start one", c.Args[0], scopeFlags(c, c.Namespace, ""))
}

// reportRolloutChange prints the one-line confirmation of a rollout change.
func reportRolloutChange(c *Call) {
	outcomes := map[string]string{"start": "started", "set": "updated", "pause": "paused", "promote": "promoted", "rollback": "rolled back", "end": "ended"}
	c.Notef("rollout %q %s", c.Args[0], outcomes[c.command.verb()])
}

func formatFloat(x float64) string { return strconv.FormatFloat(x, 'f', -1, 64) }

// printReport prints v in the format selected by -o. Without -o, it prints lines, followed by a
// table if there are rows.
func printReport[T any](c *Call, v any, lines []string, rows []T, titles string, columns func(T) []any) error {
	return c.Print(v, func() error {
		if err := c.Printf("%s\n", strings.Join(mapSlice(lines, Printable), "\n")); err != nil || len(rows) == 0 {
			return err
		}
		return Table(c, rows, titles, columns)
	})
}

type listedRollout struct {
	Name     string `json:"name"`
	Group    string `json:"groupName"`
	To       string `json:"to"`
	State    string `json:"state"`
	Progress string `json:"progress"`
}

func listRollouts(ctx context.Context, c *Call) error {
	return printList(ctx, c, findRollouts, "NAME\tGROUP\tTO\tSTATE\tPROGRESS", func(r listedRollout) []any { return []any{r.Name, r.Group, r.To, stateName(r.State), r.Progress} })
}

func findRollouts(ctx context.Context, c *Call) ([]listedRollout, error) {
	services, servicesErr := c.Client.Rollouts().Services(ctx, c.Namespace)
	configs, partial, configsErr := c.Client.Rollouts().Configs(ctx, c.Namespace)
	if err := cmp.Or(servicesErr, configsErr); err != nil {
		return nil, err
	}
	if partial {
		c.Notef(partialNote)
	}
	var rows []listedRollout
	for _, x := range services {
		rows = append(rows, listedRollout{servicePrefix + x.Service, x.Group, x.Rollout.Instances, x.State, formatFloat(x.Rollout.Share) + "% of calls"})
	}
	for _, x := range configs {
		rows = append(rows, listedRollout{configPrefix + x.DataID, x.Group, strings.Join(x.To, ","), cmp.Or(x.State, "steady"), fmt.Sprintf("%d of %d listeners", x.Have, x.Total)})
	}
	return checkFilteredList(ctx, c, slices.DeleteFunc(rows, func(r listedRollout) bool { return c.Group != "" && r.Group != c.Group }), nil, configAccess, serviceAccess)
}

// rolloutNames returns service/NAME for each service and config/NAME for each config, for shell
// completion.
func rolloutNames(ctx context.Context, c *Call) []string {
	return slices.Concat(
		mapSlice(completionValues(ctx, c, "SERVICE"), func(name string) string { return servicePrefix + name }),
		mapSlice(completionValues(ctx, c, "config NAME"), func(name string) string { return configPrefix + name }),
	)
}

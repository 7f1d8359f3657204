package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"slices"
	"strings"
	"time"

	"github.com/xhit/go-str2duration/v2"
)

// withCommonBehavior adds the behavior that commands share: days in durations, --yes on destructive
// commands, --secrets, GROUP/NAME arguments, namespace checks and display names, and error hints. It returns
// copies, so that a command that runs another, as watch does, applies this behavior only once.
func withCommonBehavior(all []*Command) []*Command {
	return mapSlice(all, func(plain *Command) *Command {
		cmd := *plain
		cmd.Flags = combineFlags(plain.Flags, allowDays, plain.secretsFlag)
		if plain.isDestructive() {
			cmd.Flags = combineFlags(cmd.Flags, AcceptYes)
		}
		cmd.Run = func(ctx context.Context, c *Call) error {
			return withCommandHint(ctx, c, plain.runWithChecks(ctx, c))
		}
		return &cmd
	})
}

func (cmd *Command) runWithChecks(ctx context.Context, c *Call) error {
	if cmd.Offline {
		return cmd.Run(ctx, c)
	}
	if err := cmp.Or(checkSecretsFlags(c), extractGroup(c, cmd.Name)); err != nil {
		return err
	}
	if err := warnOfDisplayNames(ctx, c, namespaceInputs(c)...); err != nil {
		return err
	}
	if needsNamespaceCheck(cmd.Name) && !c.isOn(allNamespacesFlagName) {
		if err := checkNamespaceInUse(ctx, c, c.Namespace); err != nil {
			return err
		}
	}
	err := cmd.Run(ctx, c)
	noteListedNamespaces(ctx, c)
	noteHowToApply(c, err)
	return err
}

// isDestructive reports whether a command can delete or overwrite data, revoke access, or stop
// traffic.
func (cmd *Command) isDestructive() bool {
	return slices.Contains(strings.Fields("delete set set-secret import password rotate revoke assign unassign logout reject withdraw lift undo rollback promote pause end "+
		"disable weight drain silence unsilence mirror migrate replicate repair replace copy api"), cmd.verb())
}

// AcceptYes declares --yes for a command that does not prompt, so that scripts can pass it to any
// destructive command. It does nothing if the flag is already declared.
func AcceptYes(f *flag.FlagSet) {
	if f.Lookup("yes") == nil {
		f.Bool("yes", false, "has no effect, because this command does not prompt")
	}
}

// needsNamespaceCheck reports whether the namespace must be checked for existence before a command
// runs.
func needsNamespaceCheck(command string) bool {
	switch command {
	case "config list", "service list", "rule list", "rollout list", "service export", "rule export", "config history", "config restore":
		return false // these commands check the namespace only if their result is empty
	case "config set", "config apply", "config mirror":
		return false // these commands do their own checks
	case "rule presets":
		return false
	case "instance drain":
		return false // an application's account may be unable to see its namespace
	case "change-request submit":
		return true
	}
	noun, _, _ := strings.Cut(command, " ")
	return slices.Contains([]string{"config", "service", "instance", "rule", "rollout", "explain"}, noun)
}

// extractGroup splits a first argument of the form GROUP/NAME into c.Group and the name, if that
// argument identifies a config.
func extractGroup(c *Call, command string) error {
	prefix := "" // the text that precedes GROUP/NAME in the argument
	switch command {
	case "config list", "config get", "config set", "config edit", "config diff", "config compare", "config watch", "config history", "config restore",
		"config set-secret", "config copy", "config listeners", "config repair", "rule get", "rule set", "rule edit", "rule diff", "rule delete", "rule watch", "change-request submit", "explain config", "backup show":
		// The argument of these commands always names a config.
	default:
		// The argument of a rollout command names a config only if it starts with configPrefix.
		prefix = configPrefix
		if !isRolloutCommand(command) {
			return nil
		}
	}
	arg, ok := strings.CutPrefix(c.Arg(0), prefix)
	if !ok || !strings.Contains(arg, "/") {
		return nil
	}
	if command == "config list" && strings.HasSuffix(arg, "/") {
		arg += "*"
	}
	group, name, err := splitName(c, arg)
	c.Group = group
	c.Args[0] = prefix + name
	return err
}

// splitName parses a config name of the form NAME or GROUP/NAME. For a plain NAME, the group is the
// --group value, which may be empty. It rejects a second slash, and a GROUP that differs from
// --group.
func splitName(c *Call, arg string) (group, name string, _ error) {
	group, name, ok := strings.Cut(arg, "/")
	switch {
	case !ok:
		return c.Group, arg, nil
	case group == "" || group == "." || group == ".." || name == "" || strings.Contains(name, "/"):
		return "", "", Usagef("invalid config name %q; use NAME or GROUP/NAME", arg)
	case cmp.Or(c.Group, group) != group:
		return "", "", Usagef("the group in %s conflicts with --group %s; remove --group", arg, c.Group)
	}
	return group, name, nil
}

// parseDuration parses a Go duration, such as 90m, that may also have 24-hour days and weeks, such
// as 2d or 1d12h.
func parseDuration(s string) (time.Duration, error) {
	d, err := str2duration.ParseDuration(s)
	if err != nil {
		return 0, errors.New("expected a duration such as 30s, 90m, 12h or 2d")
	}
	return d, nil
}

// durationValue is a duration flag that also accepts days.
type durationValue struct{ flag.Getter }

func (v durationValue) Set(s string) error {
	d, err := parseDuration(s)
	if err != nil {
		return err
	}
	return v.Getter.Set(d.String())
}

// String formats the duration. It must work on the zero value, which the help output uses.
func (v durationValue) String() string {
	if v.Getter == nil {
		return time.Duration(0).String()
	}
	return v.Getter.String()
}

func allowDays(f *flag.FlagSet) {
	f.VisitAll(func(x *flag.Flag) {
		if v, ok := x.Value.(flag.Getter); ok {
			if _, ok := v.Get().(time.Duration); ok {
				x.Value = durationValue{v}
			}
		}
	})
}

// parseTimeFlag parses a flag value that is either a time or an age, such as 90m.
func parseTimeFlag(name, s string) (time.Time, error) {
	if ago, err := parseDuration(s); err == nil {
		return time.Now().Add(-ago.Abs()), nil
	}
	for _, layout := range []string{time.RFC3339, time.DateTime, "2006-01-02 15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, s, time.Local); err == nil {
			return t, nil
		}
	}
	return time.Time{}, Usagef("invalid --%s value %q; use a time such as 2006-01-02T15:04:05Z or '2006-01-02 15:04', or an age such as 90m or 2d", name, s)
}

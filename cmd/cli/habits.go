package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// withHabits returns the commands with what holds for all of them: days in durations, GROUP/NAME,
// the refusal of a mistyped namespace, and hints that fit the command. It returns copies, so that
// a command that runs another one, as watch does, goes through this only once.
func withHabits(all []*Command) []*Command {
	return mapped(all, func(plain *Command) *Command {
		cmd := *plain
		cmd.Flags = allOf(plain.Flags, allowDays)
		if plain.destructive() {
			cmd.Flags = allOf(cmd.Flags, AcceptYes)
		}
		cmd.Run = func(ctx context.Context, c *Call) error {
			err := takeGroup(c, plain.Name)
			if err == nil && needsNamespace(plain.Name) && !flagOr[bool](c, allNamespaces) {
				err = namespaceInUse(ctx, c, c.Namespace)
			}
			if err == nil {
				err = plain.Run(ctx, c)
			}
			return explained(ctx, c, err)
		}
		return &cmd
	})
}

// destructive reports whether a command can delete or overwrite data, end access, or stop traffic.
func (cmd *Command) destructive() bool {
	return slices.Contains(strings.Fields("delete set import password revoke logout reject withdraw lift undo promote pause end "+
		"disable weight drain silence unsilence mirror migrate replicate api"), cmd.verb())
}

// AcceptYes declares --yes for a command that does not prompt, so that scripts can pass it to any
// destructive command. It does nothing if the flag is already declared.
func AcceptYes(f *flag.FlagSet) {
	if f.Lookup("yes") == nil {
		f.Bool("yes", false, "has no effect, because this command does not prompt")
	}
}

// needsNamespace reports whether the namespace is checked before a command runs.
func needsNamespace(command string) bool {
	switch command {
	case "config list", "service list", "rule list", "rollout list", "service export", "rule export", "config history", "config rollback":
		return false // they check it if they find nothing
	case "config set", "config apply", "config mirror":
		return false // they have checks of their own
	case "rule presets":
		return false
	case "change-request submit":
		return true
	}
	noun, _, _ := strings.Cut(command, " ")
	return slices.Contains([]string{"config", "service", "instance", "rule", "rollout", "explain"}, noun)
}

// takeGroup moves the group of a first argument GROUP/NAME to where --group is kept, if that
// argument names a config.
func takeGroup(c *Call, command string) error {
	prefix := ""
	switch command {
	case "config list", "config get", "config set", "config edit", "config diff", "config watch", "config history", "config rollback",
		"rule get", "rule set", "rule edit", "rule diff", "rule delete", "rule watch", "change-request submit", "explain config", "backup show":
	default:
		if prefix = ofConfig; !isRolloutCommand(command) {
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
	c.Group, c.Args[0] = group, prefix+name
	return err
}

// splitName reads the name of a config, which may be GROUP/NAME. Neither part can have a slash.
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

// leadingDays finds the days with which a duration begins.
var leadingDays = regexp.MustCompile(`^([-+]?)(\d*\.?\d+)d(\d.*)?$`)

// parseDuration is time.ParseDuration with the unit d, which is 24 hours.
func parseDuration(s string) (time.Duration, error) {
	if m := leadingDays.FindStringSubmatch(s); m != nil {
		n, _ := strconv.ParseFloat(m[2], 64) // what is too large is refused below
		s = m[1] + decimal(n*24) + "h" + m[3]
	}
	d, err := time.ParseDuration(s)
	if err != nil {
		return 0, errors.New("expected a duration such as 30s, 90m, 12h or 2d")
	}
	return d, nil
}

// durationValue is a flag for a duration that also takes days.
type durationValue struct{ flag.Getter }

func (v durationValue) Set(s string) error {
	d, err := parseDuration(s)
	if err != nil {
		return err
	}
	return v.Getter.Set(d.String())
}

// String is also called on the zero value, by the help.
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

// parseMoment reads the value of a flag that is a time, or how long ago that was.
func parseMoment(name, s string) (time.Time, error) {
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

package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/naming"
)

func drainAddressCommand() *Command {
	return &Command{
		Name: "instance drain", Args: "IP[:PORT]", Summary: "Take an address out of all its services, and wait until callers stop using it", Run: drainAddress,
		Flags: func(f *flag.FlagSet) {
			f.Duration("grace", rollout.DefaultDrainGrace*time.Second, "how long to wait for callers' caches after all subscribers have acknowledged")
			f.Duration("wait", rollout.DefaultDrainTimeout*time.Second, "time limit for the drain, including --grace; exceeding it exits with code 7")
			f.Bool("force", false, "also drain the last serving instance of a service or a subscribed cluster; with --keep, also an address without instances")
			f.Bool("keep", false, "keep the address out until --undo, also through restarts; otherwise the drain ends with the process, or after 10 minutes")
			f.Bool("undo", false, "end the drain, whether it is kept or not")
			f.Bool(allNamespacesFlagName, false, "drain the address in all namespaces")
		},
	}
}

func parseDrainTarget(c *Call) (client.DrainTarget, error) {
	t := client.DrainTarget{IP: c.Arg(0), Namespace: c.Namespace, AllNamespaces: Flag[bool](c, allNamespacesFlagName)}
	if c.flagGiven("group") {
		return t, Usagef("a drain covers all groups; remove --group")
	}
	if host, ports, err := net.SplitHostPort(t.IP); err == nil {
		for digits := range strings.SplitSeq(ports, ",") {
			if port, err := strconv.ParseUint(digits, 10, 16); err != nil || port == 0 {
				return t, Usagef("invalid port in %q; use IP, IP:PORT or IP:PORT,PORT", t.IP)
			}
		}
		t.IP, t.Ports = host, ports
	}
	if t.IP == "" {
		return t, Usagef("the address must not be empty; use IP or IP:PORT")
	}
	return t, nil
}

func drainAddress(ctx context.Context, c *Call) error {
	t, err := parseDrainTarget(c)
	if err != nil {
		return err
	}
	var result rollout.DrainResult
	outcome, undo := "drained", Flag[bool](c, "undo")
	if undo {
		outcome = "restored"
		result, err = undoDrain(ctx, c, t)
	} else {
		o := client.DrainOptions{Grace: Flag[time.Duration](c, "grace"), Timeout: Flag[time.Duration](c, "wait"), Force: Flag[bool](c, "force"), Keep: Flag[bool](c, "keep")}
		if !o.Force && !o.Keep {
			noteMissingReplacement(ctx, c, t, o.Timeout)
		}
		result, err = c.Client.DrainAddress(ctx, t, o)
	}
	if errors.Is(err, client.ErrConflict) {
		return Exitf(ExitFindings, "%w", err)
	}
	if at := slices.IndexFunc(result.Warnings, func(w service.Warning) bool { return w.Key == "drain_skipped" }); at >= 0 && !undo && !c.isOn("force") {
		return Exitf(ExitFindings, "address %q is only partly drained: %s", c.Arg(0), result.Warnings[at].Message)
	}
	if c.reportSuccess(err, "address %q %s", c.Arg(0), outcome) != nil {
		return err
	}
	noteDrainEnd(c, t, result)
	for _, w := range result.Warnings {
		c.Notef("Warning: %s", w.Message)
	}
	return c.Print(result, func() error {
		if len(result.Services) == 0 {
			return nil
		}
		return Table(c, result.Services, "NAMESPACE\tGROUP\tSERVICE", func(s rollout.DrainedService) []any { return []any{s.Namespace, s.Group, s.Name} })
	})
}

// noteMissingReplacement reports immediately that an ordinary drain cannot succeed yet. The drain
// still waits, because the replacement of a pod often starts while its shutdown hook runs.
func noteMissingReplacement(ctx context.Context, c *Call, t client.DrainTarget, limit time.Duration) {
	preview, _ := c.Client.PreviewDrain(ctx, t) // the drain itself reports any error
	for _, w := range preview.Warnings {
		if w.Key == "drain_last" {
			c.Notef("Warning: %s", w.Message)
			c.Notef("Waiting up to %g seconds for a replacement. To stop waiting, press Ctrl-C.", limit.Seconds())
		}
	}
}

func hasKeptDrain(result rollout.DrainResult) bool {
	return slices.ContainsFunc(result.Warnings, func(w service.Warning) bool { return w.Key == "drain_kept" })
}

// noteDrainEnd says when a drain that has just succeeded will end.
func noteDrainEnd(c *Call, t client.DrainTarget, result rollout.DrainResult) {
	switch {
	case result.Expires != 0 && !hasKeptDrain(result):
		c.Notef("The drain expires at %s, or when the application restarts. To keep the address out for maintenance, add --keep.", localTime(result.Expires))
	case Flag[bool](c, "keep") && !Flag[bool](c, "undo"):
		scope := "-n " + service.ShellWord(cmp.Or(t.Namespace, publicNamespace), "NAMESPACE")
		if t.AllNamespaces {
			scope = "--" + allNamespacesFlagName
		}
		c.Notef("The drain lasts until you run: pharos instance drain %s --undo %s", service.ShellWord(c.Arg(0), "IP:PORT"), scope)
	}
}

// undoDrain ends both kinds of drain. It starts with the ordinary one, for which an application's
// token is enough.
func undoDrain(ctx context.Context, c *Call, t client.DrainTarget) (rollout.DrainResult, error) {
	result, err := c.Client.UndrainAddress(ctx, t)
	if err == nil && !hasKeptDrain(result) && !t.AllNamespaces {
		return result, nil
	}
	ended, endErr := c.Client.EndKeptDrain(ctx, t) // a kept drain may cover no instance, or only persistent ones
	if !hasKeptDrain(result) && (errors.Is(endErr, client.ErrNotFound) || errors.Is(endErr, client.ErrDenied)) {
		return result, err
	}
	return ended, endErr
}

func listKeptDrainsCommand() *Command {
	return &Command{
		Name: "instance drains", Summary: "List the addresses that a kept drain holds out of traffic", Run: listKeptDrains,
		Flags: func(f *flag.FlagSet) { f.Bool(allNamespacesFlagName, false, "list the kept drains of all namespaces") },
	}
}

func listKeptDrains(ctx context.Context, c *Call) error {
	drains, err := c.Client.KeptDrains(ctx, c.Namespace, Flag[bool](c, allNamespacesFlagName))
	if err != nil {
		return err
	}
	return Table(c, drains, "ADDRESS\tNAMESPACE\tSTARTED\tBY\tSERVICES", func(d rollout.KeptDrain) []any {
		var names []string
		for _, s := range d.Services {
			names = append(names, s.Name)
		}
		return []any{d.Address, d.Namespace, localTime(d.Started), cmp.Or(d.Author, "-"), cmp.Or(strings.Join(names, ","), "-")}
	})
}

// noteKeptDrains explains which of a service's instances a kept drain has disabled.
func noteKeptDrains(ctx context.Context, c *Call, rows []client.Instance) {
	if !slices.ContainsFunc(rows, func(in client.Instance) bool { return !in.Enabled }) {
		return
	}
	drains, _ := c.Client.KeptDrains(ctx, c.Namespace, false) // only a note depends on it
	for _, d := range drains {
		if slices.ContainsFunc(rows, func(in client.Instance) bool {
			return service.SameIP(in.IP, d.IP) && (d.Port == 0 || int(d.Port) == in.Port)
		}) {
			c.Notef("%s is out for maintenance: %s started a kept drain at %s. To end it, run: %s", d.Address, cmp.Or(d.Author, "an anonymous user"),
				localTime(d.Started), naming.ParseHost(d.Address).UndrainCommand(d.Namespace))
		}
	}
}

package cli

import (
	"context"
	"errors"
	"flag"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/rollout"
)

func drainAddressCommand() *Command {
	return &Command{
		Name: "instance drain", Args: "IP[:PORT]", Summary: "Take an address out of all its services, and wait until callers stop using it", Run: drainAddress,
		Flags: func(f *flag.FlagSet) {
			f.Duration("grace", rollout.DefaultDrainGrace*time.Second, "how long to wait for callers' caches after all subscribers have acknowledged")
			f.Duration("wait", rollout.DefaultDrainTimeout*time.Second, "time limit for the drain, including --grace; exceeding it exits with code 7")
			f.Bool("force", false, "also drain the last serving instance of a service or a subscribed cluster")
			f.Bool("undo", false, "restore the drained instances")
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
	var result client.DrainResult
	outcome := "drained"
	if Flag[bool](c, "undo") {
		outcome = "restored"
		result, err = c.Client.UndrainAddress(ctx, t)
	} else {
		result, err = c.Client.DrainAddress(ctx, t, client.DrainOptions{
			Grace: Flag[time.Duration](c, "grace"), Timeout: Flag[time.Duration](c, "wait"), Force: Flag[bool](c, "force"),
		})
	}
	if errors.Is(err, client.ErrConflict) {
		return Exitf(ExitFindings, "%w", err)
	}
	if c.reportSuccess(err, "address %q %s", c.Arg(0), outcome) != nil {
		return err
	}
	for _, w := range result.Warnings {
		c.Notef("Warning: %s", w.Message)
	}
	return c.Print(result, func() error {
		return Table(c, result.Services, "NAMESPACE\tGROUP\tSERVICE", func(s client.DrainedService) []any { return []any{s.Namespace, s.Group, s.Name} })
	})
}

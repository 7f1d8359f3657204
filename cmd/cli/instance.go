package cli

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
)

func instanceCommands() []*Command {
	cluster := func(f *flag.FlagSet) {
		f.String("cluster", "", "cluster `name` of the instance (default: all clusters)")
	}
	force := func(f *flag.FlagSet) {
		f.Bool("force", false, "apply the change even if it leaves the service without a serving instance")
	}
	n := resourceKind{name: "instance", args: "SERVICE IP:PORT", description: "an instance's settings", flags: cluster, writeFlags: force, open: openInstance}
	list := &Command{Name: "instance list", Args: "SERVICE", Summary: "List the instances of a service", Flags: cluster, Run: listInstances}
	enabled := func(on bool, outcome string) func(context.Context, *Call) error {
		return func(ctx context.Context, c *Call) error {
			return c.reportSuccess(changeInstance(ctx, c, client.InstanceChange{Enabled: &on}), "instance %q %s", c.Args[1], outcome)
		}
	}
	return []*Command{
		list, n.getCommand(), n.setCommand(), n.editCommand(), n.diffCommand(),
		{Name: "instance delete", Args: n.args, Summary: "Deregister an instance", Flags: cluster, Run: deleteInstance},
		watchCommand("service", list, nil),
		{Name: "instance enable", Args: n.args, Summary: "Enable an instance, so that it receives traffic", Flags: cluster, Run: enabled(true, "enabled")},
		{Name: "instance disable", Args: n.args, Summary: "Disable an instance, so that it receives no traffic", Flags: combineFlags(cluster, force), Run: enabled(false, "disabled")},
		{Name: "instance weight", Args: n.args + " WEIGHT", Summary: "Set the traffic weight of an instance", Flags: combineFlags(cluster, force), Run: setInstanceWeight},
		drainAddressCommand(), listKeptDrainsCommand(),
	}
}

func addressOf(in client.Instance) string {
	return net.JoinHostPort(strings.Trim(in.IP, "[]"), strconv.Itoa(in.Port)) // clients may register IPv6 in brackets
}

func listInstances(ctx context.Context, c *Call) error {
	rows, err := c.Client.Instances(ctx, serviceKey(c), Flag[string](c, "cluster"))
	if err != nil {
		return err
	}
	defer noteKeptDrains(ctx, c, rows)
	return Table(c, rows, "ADDRESS\tCLUSTER\tHEALTHY\tENABLED\tWEIGHT\tEPHEMERAL", func(in client.Instance) []any {
		return []any{addressOf(in), in.Cluster, in.Healthy, in.Enabled, in.Weight, in.Ephemeral}
	})
}

func findInstance(ctx context.Context, c *Call) (in client.Instance, err error) {
	rows, err := c.Client.Instances(ctx, serviceKey(c), Flag[string](c, "cluster"))
	rows = slices.DeleteFunc(rows, func(in client.Instance) bool { return addressOf(in) != c.Args[1] })
	switch {
	case err != nil:
		return in, err
	case len(rows) == 0:
		return in, fmt.Errorf("%w: service %s has no instance %s; run \"pharos instance list %s\" to list its instances", client.ErrNotFound, c.Args[0], c.Args[1], sameTarget(c))
	case rows[0].Cluster != rows[len(rows)-1].Cluster:
		return in, Usagef("instance %s exists in several clusters of service %s; select one with --cluster", c.Args[1], c.Args[0])
	}
	return rows[0], nil
}

func changeInstance(ctx context.Context, c *Call, change client.InstanceChange) error {
	in, err := findInstance(ctx, c)
	if err != nil {
		return err
	}
	return writeInstance(ctx, c, in, &change)
}

// writeInstance prints the server's warnings about a change and applies it. A nil change deregisters
// the instance, which is how a service is retired. Any other change that leaves no serving instance
// requires --force. A failed preview does not prevent the write.
func writeInstance(ctx context.Context, c *Call, in client.Instance, change *client.InstanceChange) error {
	k := serviceKey(c)
	p, _ := fetchPreview(c, func(client.Consent) error { return c.Client.DryRunInstance(ctx, k, in, change) })
	if change != nil && !c.isOn("force") && hasWarning(p, "last_serving_instance") {
		return Exitf(ExitConflict, "nothing was changed, because service %s would have no serving instance; start another instance first, or add --force", c.Args[0])
	}
	noteWarnings(c, p)
	if change == nil {
		return c.Client.RemoveInstance(ctx, k, in)
	}
	return c.Client.SetInstance(ctx, k, in, *change)
}

func setInstanceWeight(ctx context.Context, c *Call) error {
	w, err := strconv.ParseFloat(c.Args[2], 64)
	if err != nil {
		return Usagef("WEIGHT must be a number, not %q", c.Args[2])
	}
	return c.reportSuccess(changeInstance(ctx, c, client.InstanceChange{Weight: &w}), "instance %q weight set to %s", c.Args[1], formatFloat(w))
}

func deleteInstance(ctx context.Context, c *Call) error {
	in, err := findInstance(ctx, c)
	if err != nil {
		return err
	}
	if in.Ephemeral {
		c.Notef("Note: this instance is ephemeral, so it stays or returns while its client is running. To stop its traffic, run \"pharos instance disable\".")
	}
	return c.reportSuccess(writeInstance(ctx, c, in, nil), "instance %q deregistered", c.Args[1])
}

type instanceSpec struct {
	Enabled  bool              `json:"enabled" yaml:"enabled"`
	Weight   float64           `json:"weight" yaml:"weight"`
	Metadata map[string]string `json:"metadata" yaml:"metadata"`
}

func openInstance(ctx context.Context, c *Call) (*document, error) {
	host, digits, _ := net.SplitHostPort(c.Args[1])
	port, err := strconv.Atoi(digits)
	if err != nil {
		return nil, Usagef("invalid instance address %q; use IP:PORT", c.Args[1])
	}
	return structResource[instanceSpec]{
		defaults: instanceSpec{Enabled: true, Weight: 1, Metadata: map[string]string{}},
		read: func(ctx context.Context) (instanceSpec, error) {
			in, err := findInstance(ctx, c)
			return instanceSpec{in.Enabled, in.Weight, in.Metadata}, err
		},
		write: func(ctx context.Context, old *instanceSpec, next instanceSpec) error {
			if old == nil {
				return c.Client.AddInstance(ctx, serviceKey(c), client.Instance{
					IP: host, Port: port, Cluster: Flag[string](c, "cluster"), Enabled: next.Enabled, Weight: next.Weight, Metadata: next.Metadata,
				})
			}
			return overrideInstance(ctx, c, *old, next)
		},
	}.open(ctx)
}

func overrideInstance(ctx context.Context, c *Call, old, next instanceSpec) error {
	var change client.InstanceChange // send only changed fields, because each becomes a lasting override
	if next.Enabled != old.Enabled {
		change.Enabled = &next.Enabled
	}
	if next.Weight != old.Weight {
		change.Weight = &next.Weight
	}
	if !maps.Equal(next.Metadata, old.Metadata) {
		change.Metadata = &next.Metadata
	}
	if err := changeInstance(ctx, c, change); err != nil || change.Metadata == nil {
		return err
	}
	now, err := findInstance(ctx, c)
	for _, key := range slices.Sorted(maps.Keys(now.Metadata)) {
		if _, wanted := next.Metadata[key]; !wanted {
			c.Notef("Metadata key %s was not removed, because the instance was registered with it.", key)
		}
	}
	return err
}

package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
)

func configCommands() []*Command {
	return []*Command{
		{Name: "config list", Args: "[NAME]", Summary: "list configs; * in NAME is any text", Run: listConfigs},
		{Name: "config get", Args: "NAME", Summary: "print the content of a config", Run: getConfig},
		{Name: "config set", Args: "NAME FILE", Summary: "publish a file as a config; - is the standard input", Run: setConfig, Flags: describing},
		{Name: "config delete", Args: "NAME...", Summary: "remove configs", Run: deleteConfigs},
	}
}

func (r *Call) configKey(name string) client.ConfigKey {
	return client.ConfigKey{Namespace: r.Namespace, Group: cmp.Or(r.Group, defaultGroup), DataID: name}
}

func listConfigs(ctx context.Context, r *Call) error {
	names := client.ConfigKey{Namespace: r.Namespace, Group: r.Group}
	if len(r.Args) > 0 {
		names.DataID = r.Args[0]
	}
	rows, err := r.Client.Configs(ctx, names)
	if err != nil {
		return err
	}
	return Table(r, rows, "NAME\tGROUP\tTYPE\tMD5", func(c client.Config) []any {
		return []any{c.DataID, c.Group, c.Type, c.MD5}
	})
}

func getConfig(ctx context.Context, r *Call) error {
	c, err := r.Client.Config(ctx, r.configKey(r.Args[0]))
	if err != nil {
		return err
	}
	return r.Print(c, func() error { return r.Printf("%s", c.Content) })
}

// configTypes are the types that a server knows. It takes any other for text.
const configTypes = "yaml, properties, json, xml, html, toml, text"

func describing(f *flag.FlagSet) {
	f.String("type", "", "the `type`: "+configTypes+"; stays as it is if it is not given")
	f.String("md5", "", "the `digest` that the config must still have")
}

func setConfig(ctx context.Context, r *Call) error {
	kind, md5 := r.flags.Lookup("type").Value.String(), r.flags.Lookup("md5").Value.String()
	if kind != "" && !slices.Contains(strings.Split(configTypes, ", "), kind) {
		return fmt.Errorf("--type must be one of %s, not %q", configTypes, kind)
	}
	var b []byte
	var err error
	if name := r.Args[1]; name == "-" {
		b, err = io.ReadAll(r.Stdin)
	} else {
		b, err = os.ReadFile(name) //nolint:gosec // the file that the user names
	}
	if err != nil {
		return err
	}
	c := client.Config{ConfigKey: r.configKey(r.Args[0]), Content: string(b), Type: kind}
	if strings.TrimSpace(c.Content) == "" {
		return errors.New("a config cannot be empty")
	}
	if md5 != "" {
		if _, err := r.Client.Config(ctx, c.ConfigKey); err != nil { // the server would create a missing one
			return err
		}
	}
	return r.Client.PublishConfig(ctx, c, md5)
}

func deleteConfigs(ctx context.Context, r *Call) error {
	for _, name := range r.Args {
		if _, err := r.Client.Config(ctx, r.configKey(name)); err != nil { // else a typing error would look like a success
			return err
		}
	}
	for _, name := range r.Args {
		if err := r.Client.RemoveConfig(ctx, r.configKey(name)); err != nil {
			return err
		}
	}
	return nil
}

func serviceCommands() []*Command {
	return []*Command{{Name: "service list", Args: "[NAME]", Summary: "list services whose names contain NAME", Run: listServices}}
}

func listServices(ctx context.Context, r *Call) error {
	like := client.ServiceKey{Namespace: r.Namespace, Group: r.Group}
	if len(r.Args) > 0 {
		like.Name = r.Args[0]
	}
	rows, err := r.Client.Services(ctx, like)
	if err != nil {
		return err
	}
	return Table(r, rows, "NAME\tGROUP\tCLUSTERS\tINSTANCES\tHEALTHY", func(s client.Service) []any {
		return []any{s.Name, s.Group, s.Clusters, s.Instances, s.Healthy}
	})
}

func instanceCommands() []*Command {
	cluster := func(f *flag.FlagSet) { f.String("cluster", "", "the `name` of the cluster; all if it is not given") }
	set := func(change func(*Call) (client.InstanceChange, error)) func(context.Context, *Call) error {
		return func(ctx context.Context, r *Call) error {
			c, err := change(r)
			if err != nil {
				return err
			}
			return setInstance(ctx, r, c)
		}
	}
	enabled := func(on bool) func(*Call) (client.InstanceChange, error) {
		return func(*Call) (client.InstanceChange, error) { return client.InstanceChange{Enabled: &on}, nil }
	}
	return []*Command{
		{Name: "instance list", Args: "SERVICE", Summary: "list the instances of a service", Flags: cluster, Run: listInstances},
		{Name: "instance enable", Args: "SERVICE IP:PORT", Summary: "send traffic to an instance", Flags: cluster, Run: set(enabled(true))},
		{Name: "instance disable", Args: "SERVICE IP:PORT", Summary: "send no traffic to an instance", Flags: cluster, Run: set(enabled(false))},
		{Name: "instance weight", Args: "SERVICE IP:PORT WEIGHT", Summary: "change the share of an instance", Flags: cluster, Run: set(func(r *Call) (client.InstanceChange, error) {
			w, err := strconv.ParseFloat(r.Args[2], 64)
			if err != nil {
				err = fmt.Errorf("the weight must be a number, not %q", r.Args[2])
			}
			return client.InstanceChange{Weight: &w}, err
		})},
	}
}

func (r *Call) instances(ctx context.Context) (client.ServiceKey, []client.Instance, error) {
	k := client.ServiceKey{Namespace: r.Namespace, Group: r.Group, Name: r.Args[0]}
	rows, err := r.Client.Instances(ctx, k, r.flags.Lookup("cluster").Value.String())
	return k, rows, err
}

func addressOf(in client.Instance) string {
	return net.JoinHostPort(strings.Trim(in.IP, "[]"), strconv.Itoa(in.Port)) // clients may register IPv6 in brackets
}

func listInstances(ctx context.Context, r *Call) error {
	_, rows, err := r.instances(ctx)
	if err != nil {
		return err
	}
	return Table(r, rows, "ADDRESS\tCLUSTER\tHEALTHY\tENABLED\tWEIGHT\tEPHEMERAL", func(in client.Instance) []any {
		return []any{addressOf(in), in.Cluster, in.Healthy, in.Enabled, in.Weight, in.Ephemeral}
	})
}

func setInstance(ctx context.Context, r *Call, c client.InstanceChange) error {
	k, rows, err := r.instances(ctx)
	if err != nil {
		return err
	}
	rows = slices.DeleteFunc(rows, func(in client.Instance) bool { return addressOf(in) != r.Args[1] })
	switch {
	case len(rows) == 0:
		return fmt.Errorf("%s has no instance %s; see pharos instance list %s", k.Name, r.Args[1], k.Name)
	case rows[0].Cluster != rows[len(rows)-1].Cluster:
		return fmt.Errorf("%s is in several clusters of %s; choose one with --cluster", r.Args[1], k.Name)
	}
	return r.Client.SetInstance(ctx, k, rows[0], c)
}

func namespaceCommands() []*Command {
	return []*Command{
		{Name: "namespace list", Summary: "list namespaces", Run: listNamespaces},
		{Name: "namespace create", Args: "ID [NAME]", Summary: "create a namespace", Run: createNamespace},
		{Name: "namespace delete", Args: "ID", Summary: "remove an empty namespace", Run: deleteNamespace},
	}
}

func listNamespaces(ctx context.Context, r *Call) error {
	rows, err := r.Client.Namespaces(ctx)
	if err != nil {
		return err
	}
	return Table(r, rows, "ID\tNAME\tCONFIGS\tDESCRIPTION", func(n client.Namespace) []any { return []any{n.ID, n.Name, n.Configs, n.Desc} })
}

func createNamespace(ctx context.Context, r *Call) error {
	n := client.Namespace{ID: r.Args[0], Name: r.Args[0]}
	if n.ID == "" {
		return errors.New("a namespace needs an ID")
	}
	if len(r.Args) > 1 {
		n.Name = r.Args[1]
	}
	return r.Client.CreateNamespace(ctx, n)
}

// deleteNamespace refuses the ids for which the server would do nothing and report success.
func deleteNamespace(ctx context.Context, r *Call) error {
	id := r.Args[0]
	if id == "" || id == "public" {
		return errors.New("the public namespace cannot be removed")
	}
	if _, err := r.Client.Namespace(ctx, id); err != nil {
		return err
	}
	return r.Client.RemoveNamespace(ctx, id)
}

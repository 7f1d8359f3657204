package main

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

const defaultGroup = "DEFAULT_GROUP"

// most is a number of arguments that no command line has.
const most = 1 << 20

// configVerbs are the verbs of "pharos config".
func configVerbs() verbs {
	return verbs{
		"list":   {usage: "[NAME]", does: "list configs; * in NAME is any text", most: 1, run: listConfigs},
		"get":    {usage: "NAME", does: "print the content of a config", least: 1, most: 1, run: getConfig},
		"set":    {usage: "NAME FILE", does: "publish a file as a config; - is the standard input", least: 2, most: 2, run: setConfig, flags: describing},
		"delete": {usage: "NAME...", does: "remove configs", least: 1, most: most, run: deleteConfigs},
	}
}

func (r *remote) configKey(name string) client.ConfigKey {
	return client.ConfigKey{Namespace: r.namespace, Group: cmp.Or(r.group, defaultGroup), DataID: name}
}

func listConfigs(ctx context.Context, r *remote) error {
	names := client.ConfigKey{Namespace: r.namespace, Group: r.group}
	if len(r.words) > 0 {
		names.DataID = r.words[0]
	}
	rows, err := r.Configs(ctx, names)
	if err != nil {
		return err
	}
	return show(r, rows, "NAME\tGROUP\tTYPE\tMD5", func(c client.Config) []any {
		return []any{c.DataID, c.Group, c.Type, c.MD5}
	})
}

func getConfig(ctx context.Context, r *remote) error {
	c, err := r.Config(ctx, r.configKey(r.words[0]))
	if err != nil {
		return err
	}
	if r.json {
		return r.printJSON(c)
	}
	_, err = io.WriteString(r.in.stdout, c.Content)
	return err
}

// configTypes are the types that a server knows. It takes any other for text.
const configTypes = "yaml, properties, json, xml, html, toml, text"

func describing(f *flag.FlagSet) {
	f.String("type", "", "the `type`: "+configTypes+"; stays as it is if it is not given")
	f.String("md5", "", "the `digest` that the config must still have")
}

func setConfig(ctx context.Context, r *remote) error {
	kind, md5 := r.flags.Lookup("type").Value.String(), r.flags.Lookup("md5").Value.String()
	if kind != "" && !slices.Contains(strings.Split(configTypes, ", "), kind) {
		return fmt.Errorf("--type must be one of %s, not %q", configTypes, kind)
	}
	var b []byte
	var err error
	if name := r.words[1]; name == "-" {
		b, err = io.ReadAll(r.in.stdin)
	} else {
		b, err = os.ReadFile(name) //nolint:gosec // the file that the user names
	}
	if err != nil {
		return err
	}
	c := client.Config{ConfigKey: r.configKey(r.words[0]), Content: string(b), Type: kind}
	if strings.TrimSpace(c.Content) == "" {
		return errors.New("a config cannot be empty")
	}
	if md5 != "" {
		if _, err := r.Config(ctx, c.ConfigKey); err != nil { // the server would create a missing one
			return err
		}
	}
	return r.PublishConfig(ctx, c, md5)
}

func deleteConfigs(ctx context.Context, r *remote) error {
	for _, name := range r.words {
		if _, err := r.Config(ctx, r.configKey(name)); err != nil { // else a typing error would look like a success
			return err
		}
	}
	for _, name := range r.words {
		if err := r.RemoveConfig(ctx, r.configKey(name)); err != nil {
			return err
		}
	}
	return nil
}

// serviceVerbs are the verbs of "pharos service".
func serviceVerbs() verbs {
	return verbs{"list": {usage: "[NAME]", does: "list services whose names contain NAME", most: 1, run: listServices}}
}

func listServices(ctx context.Context, r *remote) error {
	like := client.ServiceKey{Namespace: r.namespace, Group: r.group}
	if len(r.words) > 0 {
		like.Name = r.words[0]
	}
	rows, err := r.Services(ctx, like)
	if err != nil {
		return err
	}
	return show(r, rows, "NAME\tGROUP\tCLUSTERS\tINSTANCES\tHEALTHY", func(s client.Service) []any {
		return []any{s.Name, s.Group, s.Clusters, s.Instances, s.Healthy}
	})
}

// instanceVerbs are the verbs of "pharos instance".
func instanceVerbs() verbs {
	cluster := func(f *flag.FlagSet) { f.String("cluster", "", "the `name` of the cluster; all if it is not given") }
	set := func(change func(*remote) (client.InstanceChange, error)) func(context.Context, *remote) error {
		return func(ctx context.Context, r *remote) error {
			c, err := change(r)
			if err != nil {
				return err
			}
			return setInstance(ctx, r, c)
		}
	}
	enabled := func(on bool) func(*remote) (client.InstanceChange, error) {
		return func(*remote) (client.InstanceChange, error) { return client.InstanceChange{Enabled: &on}, nil }
	}
	return verbs{
		"list":    {usage: "SERVICE", does: "list the instances of a service", least: 1, most: 1, flags: cluster, run: listInstances},
		"enable":  {usage: "SERVICE IP:PORT", does: "send traffic to an instance", least: 2, most: 2, flags: cluster, run: set(enabled(true))},
		"disable": {usage: "SERVICE IP:PORT", does: "send no traffic to an instance", least: 2, most: 2, flags: cluster, run: set(enabled(false))},
		"weight": {usage: "SERVICE IP:PORT WEIGHT", does: "change the share of an instance", least: 3, most: 3, flags: cluster, run: set(func(r *remote) (client.InstanceChange, error) {
			w, err := strconv.ParseFloat(r.words[2], 64)
			if err != nil {
				err = fmt.Errorf("the weight must be a number, not %q", r.words[2])
			}
			return client.InstanceChange{Weight: &w}, err
		})},
	}
}

func (r *remote) instances(ctx context.Context) (client.ServiceKey, []client.Instance, error) {
	k := client.ServiceKey{Namespace: r.namespace, Group: r.group, Name: r.words[0]}
	rows, err := r.Instances(ctx, k, r.flags.Lookup("cluster").Value.String())
	return k, rows, err
}

func addressOf(in client.Instance) string {
	return net.JoinHostPort(strings.Trim(in.IP, "[]"), strconv.Itoa(in.Port)) // clients may register IPv6 in brackets
}

func listInstances(ctx context.Context, r *remote) error {
	_, rows, err := r.instances(ctx)
	if err != nil {
		return err
	}
	return show(r, rows, "ADDRESS\tCLUSTER\tHEALTHY\tENABLED\tWEIGHT\tEPHEMERAL", func(in client.Instance) []any {
		return []any{addressOf(in), in.Cluster, in.Healthy, in.Enabled, in.Weight, in.Ephemeral}
	})
}

func setInstance(ctx context.Context, r *remote, c client.InstanceChange) error {
	k, rows, err := r.instances(ctx)
	if err != nil {
		return err
	}
	rows = slices.DeleteFunc(rows, func(in client.Instance) bool { return addressOf(in) != r.words[1] })
	switch {
	case len(rows) == 0:
		return fmt.Errorf("%s has no instance %s; see pharos instance list %s", k.Name, r.words[1], k.Name)
	case rows[0].Cluster != rows[len(rows)-1].Cluster:
		return fmt.Errorf("%s is in several clusters of %s; choose one with --cluster", r.words[1], k.Name)
	}
	return r.SetInstance(ctx, k, rows[0], c)
}

// namespaceVerbs are the verbs of "pharos namespace".
func namespaceVerbs() verbs {
	return verbs{
		"list":   {does: "list namespaces", run: listNamespaces},
		"create": {usage: "ID [NAME]", does: "create a namespace", least: 1, most: 2, run: createNamespace},
		"delete": {usage: "ID", does: "remove an empty namespace", least: 1, most: 1, run: deleteNamespace},
	}
}

func listNamespaces(ctx context.Context, r *remote) error {
	rows, err := r.Namespaces(ctx)
	if err != nil {
		return err
	}
	return show(r, rows, "ID\tNAME\tCONFIGS\tDESCRIPTION", func(n client.Namespace) []any { return []any{n.ID, n.Name, n.Configs, n.Desc} })
}

func createNamespace(ctx context.Context, r *remote) error {
	n := client.Namespace{ID: r.words[0], Name: r.words[0]}
	if n.ID == "" {
		return errors.New("a namespace needs an ID")
	}
	if len(r.words) > 1 {
		n.Name = r.words[1]
	}
	return r.CreateNamespace(ctx, n)
}

// deleteNamespace refuses the ids for which the server would do nothing and report success.
func deleteNamespace(ctx context.Context, r *remote) error {
	id := r.words[0]
	if id == "" || id == "public" {
		return errors.New("the public namespace cannot be removed")
	}
	if _, err := r.Namespace(ctx, id); err != nil {
		return err
	}
	return r.RemoveNamespace(ctx, id)
}

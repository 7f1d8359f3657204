package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
)

const publicNamespace = "public"

func namespaceCommands() []*Command {
	n := resourceKind{name: "namespace", args: "ID", description: "a namespace's name and description", open: openNamespace}
	return []*Command{
		{Name: "namespace list", Summary: "List namespaces", Run: listNamespaces},
		n.getCommand(),
		{Name: "namespace create", Args: "ID [NAME]", Summary: "Create a namespace", Run: createNamespace, Flags: func(f *flag.FlagSet) {
			f.String("name", "", "display `name`, as an alternative to NAME (default: the ID)")
			f.Bool("inherit", false, "inherit the permissions, token scopes and history of a deleted namespace with this ID")
		}},
		n.setCommand(), n.editCommand(),
		{Name: "namespace diff", Args: "ID ID", Summary: "Compare the configs of two namespaces", Run: diffNamespaces},
		{Name: "namespace delete", Args: "ID", Summary: "Delete an empty namespace", Run: deleteNamespace},
		n.exportCommand(func(ctx context.Context, c *Call) ([]exportItem[any], error) {
			all, err := c.Client.Namespaces(ctx)
			all = slices.DeleteFunc(all, func(x client.Namespace) bool { return isPublic(x.ID) })
			return mapSlice(all, func(x client.Namespace) exportItem[any] { return exportItem[any]{Name: x.ID} }), err
		}),
		n.importCommand(),
	}
}

func isPublic(id string) bool { return id == "" || id == publicNamespace }

func listNamespaces(ctx context.Context, c *Call) error {
	rows, err := c.Client.Namespaces(ctx)
	if err != nil {
		return err
	}
	return Table(c, rows, "ID\tNAME\tCONFIGS\tDESCRIPTION", func(n client.Namespace) []any { return []any{n.ID, n.Name, n.Configs, n.Desc} })
}

// findCreatedNamespace is the first step of checkNamespaceInUse. It uses the namespace list, which requires no
// namespace permission.
func findCreatedNamespace(ctx context.Context, c *Call, id string) error {
	if isPublic(id) {
		return nil
	}
	all, err := c.Client.Namespaces(ctx)
	if err == nil && !slices.ContainsFunc(all, func(n client.Namespace) bool { return n.ID == id }) {
		if slices.Contains(c.displayNames, id) { // a warning has already named the ID
			return fmt.Errorf("namespace %q %w", id, client.ErrNotFound)
		}
		hint := `run "pharos namespace list" to list namespaces`
		if ids := intendedIDs(all, id); ids != "" {
			hint = "use the namespace ID instead of its name: " + ids
		}
		err = fmt.Errorf("namespace %q %w; %s", id, client.ErrNotFound, hint)
	}
	return err
}

// checkNamespaceInUse returns an error for a namespace that was never created and has no configs or
// services, so that a typo does not look like an empty namespace. If the user lacks permission to check,
// it returns nil and leaves the command to report the denial. A failed login is returned as an error.
func checkNamespaceInUse(ctx context.Context, c *Call, id string) error {
	if isPublic(id) {
		return nil
	}
	if _, _, err := c.Client.Token(ctx); err != nil { // stop, so that a failed login is not attempted twice
		return err
	}
	missing := findCreatedNamespace(ctx, c, id)
	if errors.Is(missing, client.ErrDenied) {
		return nil
	} else if !errors.Is(missing, client.ErrNotFound) {
		return missing
	}
	// Configs or services count as absent if the user may not read them or the server does not
	// provide them.
	configs, configsErr := c.Client.Configs(ctx, client.ConfigKey{Namespace: id})
	if len(configs) > 0 {
		return nil
	}
	services, servicesErr := c.Client.Services(ctx, client.ServiceKey{Namespace: id})
	if len(services) > 0 || (errors.Is(configsErr, client.ErrDenied) && errors.Is(servicesErr, client.ErrDenied)) {
		return nil
	}
	if err := errors.Join(servicesErr, configsErr); ExitCode(err) == ExitUnavailable {
		return err
	}
	return missing
}

// checkEmptyList passes a list result through, but returns an error if the list is empty because
// the namespace does not exist.
func checkEmptyList[T any](ctx context.Context, c *Call, rows []T, err error) ([]T, error) {
	if err == nil && len(rows) == 0 && !flagOrZero[bool](c, allNamespacesFlagName) {
		err = checkNamespaceInUse(ctx, c, c.Namespace)
	}
	return rows, err
}

type namespaceSpec struct {
	Name string `json:"name" yaml:"name"`
	Desc string `json:"description" yaml:"description"`
}

func openNamespace(ctx context.Context, c *Call) (*document, error) {
	id := c.Args[0]
	return structResource[namespaceSpec]{
		defaults: namespaceSpec{Name: id},
		read: func(ctx context.Context) (namespaceSpec, error) {
			n, err := c.Client.Namespace(ctx, id)
			return namespaceSpec{n.Name, n.Desc}, err
		},
		write: func(ctx context.Context, old *namespaceSpec, next namespaceSpec) error {
			n := client.Namespace{ID: id, Name: next.Name, Desc: next.Desc}
			switch {
			case isPublic(id):
				return errors.New("the public namespace cannot be changed")
			case old == nil:
				return c.Client.CreateNamespace(ctx, n)
			}
			return c.Client.UpdateNamespace(ctx, n)
		},
	}.open(ctx)
}

func createNamespace(ctx context.Context, c *Call) error {
	if c.Args[0] == "" {
		return Usagef("namespace ID must not be empty")
	}
	if c.Arg(1) != "" && c.flagGiven("name") {
		return Usagef("specify either NAME or --name, not both")
	}
	n := client.Namespace{ID: c.Args[0], Name: cmp.Or(c.Arg(1), Flag[string](c, "name"), c.Args[0])}
	create := c.Client.CreateNamespace
	if Flag[bool](c, "inherit") {
		create = c.Client.RecreateNamespace
	}
	return c.reportSuccess(create(ctx, n), "namespace %q created", n.ID)
}

func diffNamespaces(ctx context.Context, c *Call) (err error) {
	sides := make([]listedConfigs, len(c.Args))
	for i, id := range c.Args {
		sides[i], err = listConfigsByPath(ctx, c, id)
		if err = cmp.Or(err, checkNamespaceInUse(ctx, c, id)); err != nil {
			return err
		}
	}
	for name, first := range sides[0] {
		if second := sides[1][name]; second != nil && first.MD5 != "" && first.MD5 == second.MD5 {
			delete(sides[0], name)
			delete(sides[1], name)
		}
	}
	for i, id := range c.Args {
		if err := sides[i].download(ctx, c, id, func(*client.Config) bool { return true }); err != nil {
			return err
		}
	}
	d, err := newDiffer(ctx, c)
	if err != nil {
		return err
	}
	diffs := mapSlice(sortedKeys(sides[0], sides[1]), func(name string) string {
		return d.diff(name, sides[0].content(name), sides[1].content(name))
	})
	return reportDiff(c, strings.Join(diffs, ""))
}

// deleteNamespace deletes a namespace. It rejects the public namespace and unknown IDs, for which
// the server would do nothing and report success.
func deleteNamespace(ctx context.Context, c *Call) error {
	if isPublic(c.Args[0]) {
		return errors.New("the public namespace cannot be deleted")
	}
	if _, err := c.Client.Namespace(ctx, c.Args[0]); err != nil {
		return err
	}
	return c.reportSuccess(c.Client.RemoveNamespace(ctx, c.Args[0]), "namespace %q deleted", c.Args[0])
}

package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/pharos-registry/pharos/cmd/client"
)

func serviceCommands() []*Command {
	n := resourceKind{name: "service", args: "NAME", description: "a service's settings", open: openService}
	list := &Command{Name: "service list", Args: "[NAME]", Summary: "List services, optionally filtered by name", Flags: allNamespacesFlag, Run: listServices}
	return []*Command{
		list, n.getCommand(), n.setCommand(), n.editCommand(), n.diffCommand(),
		{Name: "service delete", Args: "NAME", Summary: "Delete a service that has no instances", Run: func(ctx context.Context, c *Call) error {
			return c.reportSuccess(c.Client.RemoveService(ctx, serviceKey(c)), "service %q deleted", c.Args[0])
		}},
		watchCommand("service", list, nil),
		n.exportCommand(func(ctx context.Context, c *Call) ([]exportItem[any], error) {
			all, err := findServices(ctx, c)
			return mapSlice(all, func(s client.Service) exportItem[any] { return exportItem[any]{Name: s.Name, Group: s.Group} }), err
		}),
		n.importCommand(),
	}
}

func serviceKey(c *Call) client.ServiceKey {
	return client.ServiceKey{Namespace: c.Namespace, Group: c.Group, Name: c.Arg(0)}
}

func findServices(ctx context.Context, c *Call) ([]client.Service, error) {
	all, err := c.Client.Services(ctx, serviceKey(c))
	return checkEmptyList(ctx, c, all, err)
}

// serviceRow is a row of "service list". The added fields are absent if the server does not report
// them.
type serviceRow struct {
	client.Service

	Serving  *int   `json:"serving,omitempty"`
	Expected *int   `json:"expected,omitempty"`
	Status   string `json:"status,omitempty"`
}

// findServiceRows returns the registered services with their state, followed by the services that
// are down and were removed as empty.
func findServiceRows(ctx context.Context, c *Call) ([]serviceRow, error) {
	registered, err := c.Client.Services(ctx, serviceKey(c))
	if err != nil {
		return checkEmptyList[serviceRow](ctx, c, nil, err)
	}
	rows := make([]serviceRow, len(registered))
	index := map[[2]string]int{} // position in rows, by group and name
	for i, s := range registered {
		rows[i].Service = s
		index[[2]string{s.Group, s.Name}] = i
	}
	health, err := c.Client.ServicesHealth(ctx, serviceKey(c))
	if err != nil { // a Nacos server has no such endpoint
		c.Notef("Warning: failed to read the state of the services, so services that are down may be missing: %v", err)
	}
	for _, h := range health {
		i, found := index[[2]string{h.Group, h.Name}]
		if !found {
			i = len(rows)
			rows = append(rows, serviceRow{Name: h.Name, Group: h.Group})
		}
		if status := map[string]string{"ok": "up", "warn": "degraded", "bad": "down", "idle": "empty"}[h.Level]; status != "" {
			rows[i].Serving, rows[i].Expected = &h.Serving, &h.Expected
			rows[i].Status = status
		}
	}
	return checkEmptyList(ctx, c, rows, nil)
}

func listServices(ctx context.Context, c *Call) error {
	return printList(ctx, c, findServiceRows, "NAME\tGROUP\tCLUSTERS\tINSTANCES\tHEALTHY\tSERVING\tSTATUS", func(s serviceRow) []any {
		serving := ""
		if s.Serving != nil {
			serving = fmt.Sprintf("%d/%d", *s.Serving, *s.Expected)
		}
		return []any{s.Name, s.Group, s.Clusters, s.Instances, s.Healthy, serving, s.Status}
	})
}

func openService(ctx context.Context, c *Call) (*document, error) {
	return structResource[client.ServiceSpec]{
		// Default to ephemeral, because a persistent service rejects the ephemeral instances that
		// SDKs register.
		defaults: client.ServiceSpec{Ephemeral: true, Metadata: map[string]string{}, Selector: client.Selector{Type: "none"}},
		read:     func(ctx context.Context) (client.ServiceSpec, error) { return c.Client.Service(ctx, serviceKey(c)) },
		write: func(ctx context.Context, old *client.ServiceSpec, next client.ServiceSpec) error {
			if old != nil && old.Ephemeral != next.Ephemeral {
				return errors.New("ephemeral cannot be changed on an existing service; delete the service and create it again")
			}
			return c.Client.PutService(ctx, serviceKey(c), next, old == nil)
		},
		check: func(next client.ServiceSpec) (key, cause string) {
			if next.Threshold >= 0 && next.Threshold <= 1 {
				return "", ""
			}
			return "protectThreshold", "protectThreshold must be between 0 and 1"
		},
	}.open(ctx)
}

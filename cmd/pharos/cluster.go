package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/pharos-registry/pharos/cmd/cli"
	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/cmd/internal/offline"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// member is one row of the "cluster status" output.
type member struct {
	ID      string  `json:"id,omitempty"`
	Address string  `json:"address"`
	State   string  `json:"state"`
	Role    string  `json:"role,omitempty"`
	Term    *uint64 `json:"term,omitempty"`
	Applied *uint64 `json:"applied,omitempty"`
	Version string  `json:"version,omitempty"`
	Problem string  `json:"problem,omitempty"`
}

// problemUnreachable is the Problem value of an unreachable node. Scripts may match it in JSON and
// YAML output.
const problemUnreachable = "does not answer"

func clusterStatus(ctx context.Context, c *cli.Call) error {
	members, err := listMembers(ctx, c)
	if err != nil {
		return err
	}
	number := func(n *uint64) any {
		if n == nil {
			return "-"
		}
		return *n
	}
	return cli.Table(c, members, "NODE\tADDRESS\tSTATE\tROLE\tTERM\tAPPLIED\tVERSION\t", func(m member) []any {
		if m.Problem == problemUnreachable {
			m.Problem = "unreachable"
		}
		return []any{cmp.Or(m.ID, "-"), m.Address, cmp.Or(m.State, "-"), cmp.Or(m.Role, "-"), number(m.Term), number(m.Applied), cmp.Or(m.Version, "-"), m.Problem}
	})
}

// listMembers returns the cluster's nodes. With --server, or with --profile and no server settings
// flags, it uses the HTTP API. In other cases it queries the nodes directly, using the cluster
// credentials from the settings. If that fails and the settings are
// standalone, it falls back to the server's API.
func listMembers(ctx context.Context, c *cli.Call) ([]member, error) {
	hasServerFlags := len(serverArgs(c)) > 0
	if c.Server != "" || (!hasServerFlags && cli.Flag[string](c, "profile") != "") {
		return queryServer(ctx, c, "")
	}
	l, err := loadSettings(c)
	if err != nil {
		return nil, err
	}
	o, err := offline.NewOperator(ctx, l.Settings)
	hasNodeAuth := err == nil
	if hasNodeAuth {
		var members []member
		if members, err = queryNodes(ctx, o); err == nil {
			return members, nil
		}
	}
	if !l.Settings.Cluster.Standalone {
		return nil, err
	}
	// Query the local server if the flags describe it, or if the settings do and PHAROS_SERVER names no other.
	server := "" // leaves the choice to the flags, the environment and the profiles
	hasLocalSettings := hasNodeAuth || l.Settings.Server.Port != settings.Default().Server.Port
	if hasServerFlags || (c.Getenv("PHAROS_SERVER") == "" && hasLocalSettings) {
		server = localURL(&l.Settings)
	}
	members, serverErr := queryServer(ctx, c, server)
	if serverErr != nil && hasNodeAuth {
		return nil, errors.Join(err, serverErr)
	}
	return members, serverErr
}

func queryNodes(ctx context.Context, o *offline.Operator) (members []member, err error) {
	found, err := o.Survey(ctx)
	for i := range found {
		n := &found[i]
		m := member{ID: n.ID, Address: n.Addr, State: n.State, Role: n.Role, Version: n.Version, Problem: problemUnreachable}
		if n.Err == nil {
			m.Term, m.Applied = &n.Term, &n.Applied
			m.Problem = n.Waits
		}
		members = append(members, m)
	}
	return members, errors.Join(err, o.Close())
}

func queryServer(ctx context.Context, c *cli.Call, server string) (members []member, err error) {
	if err := c.Connect(server); err != nil {
		return nil, err
	}
	found, err := client.Do[nodes.Cluster](ctx, c.Client, http.MethodGet, "/v3/console/ext/cluster", nil)
	for _, n := range found.Nodes {
		m := member{Address: n.Address, State: n.State, Version: n.Version}
		switch {
		case n.Error != "":
			m.Problem = problemUnreachable
		case n.Raft != nil:
			m.Role = n.Raft.Role
			m.Term, m.Applied = &n.Raft.Term, &n.Raft.Applied
			m.Problem = n.Raft.Failure
		case found.Mode == "standalone":
			m.Role = found.Mode
		}
		members = append(members, m)
	}
	return members, err
}

// clusterRemove removes a node. It discovers and authenticates to the cluster as a node with the
// same settings would.
func clusterRemove(ctx context.Context, c *cli.Call) (err error) {
	l, err := loadSettings(c)
	if err != nil {
		return err
	}
	o, err := offline.NewOperator(ctx, l.Settings)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, o.Close()) }()
	if err := o.Remove(ctx, c.Args[0]); err != nil {
		return err
	}
	_, err = fmt.Fprintln(c.Stdout, c.Args[0]+" was removed from the cluster")
	return err
}

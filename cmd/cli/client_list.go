package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
)

func clientCommands() []*Command {
	return []*Command{{
		Name: "client list", Args: "[TEXT]", Run: listClients,
		Summary: "List the clients of all nodes and namespaces; -n and TEXT filter the list",
		Flags: func(f *flag.FlagSet) {
			f.Bool("denied", false, "list the clients that are denied, or would be if authentication were enforced, and why")
			f.Bool("outdated", false, "list the clients that have not fetched a config change")
			f.Bool(allNamespacesFlagName, false, "list across all namespaces (the default without -n)")
		},
	}}
}

// clientList is the console's client list.
type clientList struct {
	PageItems      []*clients.Client
	PagesAvailable int
	Truncated      bool
	Nodes          []peers.Answer
	ObservedSince  int64
	Restricted     bool
}

// fetchClients returns all clients that the command line selects.
func fetchClients(ctx context.Context, c *Call) (clientList, error) {
	params := url.Values{
		"q": {c.Arg(0)}, "all": {"true"},
		"denied": {strconv.FormatBool(Flag[bool](c, "denied"))}, "outdated": {strconv.FormatBool(Flag[bool](c, "outdated"))},
	}
	if c.flagGiven("namespace") && !Flag[bool](c, allNamespacesFlagName) {
		if err := checkNamespaceInUse(ctx, c, c.Namespace); err != nil { // otherwise a typo would look like success
			return clientList{}, err
		}
		params.Set("namespaceId", cmp.Or(c.Namespace, publicNamespace))
	}
	return client.Do[clientList](ctx, c.Client, http.MethodGet, "/v3/console/ext/fleet", params)
}

func listClients(ctx context.Context, c *Call) error {
	list, err := fetchClients(ctx, c)
	if err != nil {
		return err
	}
	denied := Flag[bool](c, "denied")
	if denied {
		rows := list.PageItems
		if Flag[string](c, "o") == "" {
			rows = splitBySender(rows)
		}
		err = Table(c, rows, "CLIENT\tACCOUNT\tAPP\tAGENT\tACCESS\tLAST\tREASON", deniedColumns)
		list.noteCoverage(c)
	} else {
		err = Table(c, list.PageItems, "CLIENT\tACCOUNT\tAPP\tAGENT\tSTATE\tACCESS\tINSTANCES\tSUBSCRIBES\tCONFIGS", func(x *clients.Client) []any {
			return []any{x.IP, cmp.Or(x.Account, "-"), clientApp(x), cmp.Or(x.Agent, "-"), clientState(x), clientAccess(x), x.Registers, x.Subscribes, x.Listens + x.Reads}
		})
	}
	return cmp.Or(err, list.checkComplete(denied))
}

// clientApp returns the application name that a client reports, or else the name that the server infers.
func clientApp(x *clients.Client) string {
	switch {
	case x.App != "", x.Account != "", x.Name == "":
		return cmp.Or(x.App, "-")
	case x.Inferred:
		return x.Name + " (inferred)"
	}
	return x.Name
}

func clientState(x *clients.Client) string {
	names := map[string]string{"behind": "outdated", "gray": "canary", "off": "disabled", "missing": "config missing", "empty": "no instances", "reads": "not listening"}
	return cmp.Or(names[x.State], x.State)
}

func clientAccess(x *clients.Client) string {
	switch {
	case x.Denial != nil:
		return "denied"
	case len(x.Denials) > 0:
		return "would be denied"
	}
	return "-"
}

// splitBySender returns a row for each agent and account of a client, because several programs on one
// host can share an account.
func splitBySender(all []*clients.Client) (rows []*clients.Client) {
	for _, x := range all {
		denials := x.Denials
		if len(denials) == 0 && x.Denial != nil {
			denials = []clients.Denial{*x.Denial}
		}
		bySender := map[[2]string]*clients.Client{}
		for _, d := range denials {
			sender := [2]string{d.Agent, d.User}
			if bySender[sender] == nil {
				bySender[sender] = &clients.Client{
					IP: x.IP, Account: cmp.Or(x.Account, d.User), App: x.App, Name: x.Name, Inferred: x.Inferred, Agent: cmp.Or(d.Agent, x.Agent), Outdated: x.Outdated,
				}
				rows = append(rows, bySender[sender])
			}
			row := bySender[sender]
			row.Denials, row.Seen = append(row.Denials, d), max(row.Seen, d.At)
			if !d.Observed {
				row.Denial = &d
			}
		}
		if len(denials) == 0 {
			rows = append(rows, x)
		}
	}
	return rows
}

// deniedColumns describes everything that a sender lacks. A permission has the syntax of "pharos
// token create".
func deniedColumns(x *clients.Client) []any {
	var reasons []string
	for i := range x.Denials {
		d := &x.Denials[i]
		reason := d.Describe()
		if i > 0 && d.User != "" {
			reason = d.Resource + "=" + d.Action
		}
		if !slices.Contains(reasons, reason) {
			reasons = append(reasons, reason)
		}
	}
	if x.Outdated {
		reasons = append(reasons, "outdated")
	}
	return []any{x.IP, cmp.Or(x.Account, "-"), clientApp(x), cmp.Or(x.Agent, "-"), clientAccess(x), localTime(x.Seen), strings.Join(reasons, ", ")}
}

// noteCoverage says which denied clients the list cannot show.
func (l *clientList) noteCoverage(c *Call) {
	if l.Restricted {
		c.Notef("The list covers only the resources that you can read. Log in as an administrator to see all clients.")
	}
	if age := time.Since(time.UnixMilli(l.ObservedSince)); l.ObservedSince != 0 && age < clients.ObservedTTL {
		c.Notef("The list covers only the last %s, since a node began recording. A client that has sent no request in that time is missing.", max(age, 0).Round(time.Second))
	}
}

// checkComplete returns an error if clients are missing, so that a script does not trust an empty list.
func (l *clientList) checkComplete(denied bool) error {
	if at := slices.IndexFunc(l.Nodes, func(n peers.Answer) bool { return !n.OK }); at >= 0 {
		if l.Nodes[at].IsDown() {
			return fmt.Errorf("the list is incomplete, because node %s is down; try again when it is back", l.Nodes[at].Address)
		}
		return fmt.Errorf("the list is incomplete, because node %s did not respond in time; try again, or add TEXT to search for specific clients", l.Nodes[at].Address)
	}
	switch {
	case l.PagesAvailable > 1:
		return errors.New("the list is incomplete, because the server runs a release that returns only one page; upgrade the server, or add TEXT to search for specific clients")
	case denied && l.ObservedSince == 0:
		return errors.New("the list is incomplete, because a node runs a release that records no would-be denials; upgrade all nodes first")
	case l.Truncated && denied:
		return errors.New("the list is incomplete, because a node has reached its limit of recorded denials; fix the listed clients, and check again when the dropped denials have expired")
	case l.Truncated:
		return errors.New("the list is incomplete, because a node has too many clients to list them all; add TEXT to search for specific clients")
	}
	return nil
}

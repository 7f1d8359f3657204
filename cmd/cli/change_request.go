package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/console/team"
)

func changeRequestCommands() []*Command {
	comment := func(f *flag.FlagSet) { f.String("note", "", "`text` that explains the decision") }
	return []*Command{
		{Name: "change-request list", Summary: "List change requests that are waiting for approval", Run: listChangeRequests, Flags: combineFlags(allNamespacesFlag, func(f *flag.FlagSet) {
			f.Bool("all", false, "include closed change requests")
		})},
		{Name: "change-request get", Args: "ID", Summary: "Show a change request and its diffs", Run: getChangeRequest},
		{Name: "change-request submit", Args: "NAME [FILE]", Summary: "Submit a config change for approval", Run: submitChangeRequest, Flags: combineFlags(consentFlags, skipCheckFlag, func(f *flag.FlagSet) {
			f.Bool("delete", false, "request deletion of the config")
		})},
		{
			Name: "change-request resubmit", Args: "ID [NAME=FILE...]", Run: resubmitChangeRequest, Flags: combineFlags(consentFlags, AcceptYes),
			Summary: "Submit a closed change request again, optionally with edited content for its configs",
		},
		{Name: "change-request approve", Args: "ID", Summary: "Approve and publish another user's change request", Run: approveChangeRequest, Flags: combineFlags(comment, yesFlag)},
		{Name: "change-request reject", Args: "ID", Summary: "Reject another user's change request", Run: decisionHandler("reject", "rejected"), Flags: comment},
		{Name: "change-request withdraw", Args: "ID", Summary: "Withdraw your own change request", Run: decisionHandler("withdraw", "withdrawn"), Flags: comment},
		{Name: "change-request require", Args: "NAMESPACE", Summary: "Require approval in a namespace; omitted flags keep their current values", Run: setApprovalPolicy, Flags: func(f *flag.FlagSet) {
			f.String("approvers", "", "comma-separated `names` of the users, groups (GROUP_name) and teams (team:name) that can approve (default for a new policy: you); an empty value allows every account with write permission, including those of applications")
			f.String("exempt", "", "comma-separated GROUP/NAME `patterns` of configs that need no approval; the keyword dubbo exempts Dubbo metadata, and mcp exempts MCP servers; an empty value exempts none")
		}},
		{Name: "change-request lift", Args: "NAMESPACE", Summary: "Stop requiring approval in a namespace", Run: removeApprovalPolicy},
		{Name: "change-request policies", Summary: "List the namespaces that require approval", Run: listApprovalPolicies},
	}
}

// changeRequestFlags declares --confirm, --note and --propose, for commands that write with a single
// request.
func changeRequestFlags(f *flag.FlagSet) {
	consentFlags(f)
	f.Bool("propose", false, "submit a change request instead of applying the change")
}

// reportChangeRequest prints the change request if err is a *client.ProposedError, which it treats
// as success. It returns any other error unchanged.
func reportChangeRequest(c *Call, err error) error {
	e, ok := errors.AsType[*client.ProposedError](err)
	if !ok {
		return err
	}
	c.Notef("change request submitted for approval")
	return c.Print(e.Request, func() error { return c.Printf("%s\n", Printable(e.Request.ID)) })
}

func submitChangeRequest(ctx context.Context, c *Call) error {
	k := configKey(c, c.Args[0])
	change := client.Change{Group: k.Group, DataID: k.DataID, Expect: client.Absent, Type: inferType(k.DataID), Remove: Flag[bool](c, "delete")}
	if change.Remove == (len(c.Args) > 1) {
		return Usagef("specify either FILE or --delete, but not both")
	}
	now, err := c.Client.Config(ctx, k)
	if err == nil {
		change.Expect = now.MD5
	} else if change.Remove || !errors.Is(err, client.ErrNotFound) {
		return err
	}
	if !change.Remove {
		change.Content, err = readFile(ctx, c, c.Args[1])
		if err = cmp.Or(err, checkContent(change.Content)); err != nil {
			return err
		}
	}
	return withSkipHint(warnAndWrite(ctx, c, func(opts client.Consent) error {
		opts.Propose = true
		_, err := c.Client.Apply(ctx, c.Namespace, []client.Change{change}, opts)
		return err
	}))
}

func resubmitChangeRequest(ctx context.Context, c *Call) error {
	old, err := c.Client.ChangeRequests().Get(ctx, c.Args[0])
	if err != nil {
		return err
	}
	contents := map[string]string{}
	for _, arg := range c.Args[1:] {
		name, file, ok := strings.Cut(arg, "=")
		if !ok {
			return Usagef("invalid argument %q; use NAME=FILE or GROUP/NAME=FILE", arg)
		}
		key, err := contentKey(c, &old, name)
		if err != nil {
			return err
		}
		contents[key], err = readFile(ctx, c, file)
		if err = cmp.Or(err, checkContent(contents[key])); err != nil {
			return err
		}
	}
	d, err := c.Client.ChangeRequests().Resubmit(ctx, old.ID, contents, writeOptions(c))
	if e, ok := errors.AsType[*client.Error](err); ok && e.Key == "resubmit_conflict" {
		return fmt.Errorf("%w (save the merged content in a file, and add the argument %q)", err, e.Param("subject")+"=FILE")
	} else if err != nil {
		return err
	}
	return reportChangeRequest(c, &client.ProposedError{Request: d})
}

// contentKey returns the key by which the server identifies the named config in a change request:
// "GROUP/NAME", or "GROUP/NAME ROLLOUT" for a canary version. name may omit the rollout if the
// request changes only one version of the config.
func contentKey(c *Call, d *client.ChangeRequest, name string) (string, error) {
	if !strings.Contains(name, "/") {
		name = cmp.Or(c.Group, defaultGroup) + "/" + name
	}
	keys := mapSlice(d.Configs, func(x client.RequestedChange) string {
		return strings.TrimSpace(x.Group + "/" + x.DataID + " " + x.Gray)
	})
	if slices.Contains(keys, name) {
		return name, nil
	}
	if rollouts := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !strings.HasPrefix(key, name+" ") }); len(rollouts) == 1 {
		return rollouts[0], nil
	}
	return "", Usagef("%q does not identify a config of this change request; use one of: %s", name, strings.Join(keys, ", "))
}

func listChangeRequests(ctx context.Context, c *Call) error {
	find := func(ctx context.Context, c *Call) ([]client.ChangeRequest, error) {
		rows, err := c.Client.ChangeRequests().List(ctx, c.Namespace, Flag[bool](c, "all"))
		return checkFilteredList(ctx, c, rows, err, configAccess)
	}
	return printList(ctx, c, find, "ID\tSTATE\tAUTHOR\tCONFIGS\tNOTE", func(d client.ChangeRequest) []any { return []any{d.ID, d.State, d.Author, len(d.Configs), d.Note} })
}

func getChangeRequest(ctx context.Context, c *Call) error {
	d, err := c.Client.ChangeRequests().Get(ctx, c.Args[0])
	if err != nil {
		return err
	}
	defer noteWarnings(c, changeRequestPreview(&d))
	return c.Print(d, func() error { return c.Printf("%s", describeChangeRequest(c, &d)) })
}

// changeRequestPreview returns the server's preview of a change request (a draft in the API), or nil if the
// server sent no valid preview.
func changeRequestPreview(d *client.ChangeRequest) *service.Preview {
	p, _ := decodePreview(d.Preview)
	return p
}

// submittedEffects returns the changes of a change request as they were submitted.
func submittedEffects(d *client.ChangeRequest) []service.Effect {
	return mapSlice(d.Changes, func(x client.RequestedChange) service.Effect {
		e := service.Effect{
			Kind: configKind, Namespace: d.Namespace, Group: x.Group, Name: x.DataID,
			Action: "update", Part: x.Gray, Before: &x.Before.Content, After: &x.After.Content, SecretsDiffer: x.SecretsDiffer,
		}
		if x.Before.Content == "" {
			e.Action = "create"
		} else if x.After.Content == "" {
			e.Action = "delete"
		}
		for _, key := range sortedKeys(x.Before.Attributes, x.After.Attributes) {
			if previous, now := x.Before.Attributes[key], x.After.Attributes[key]; previous != now {
				e.Attributes = append(e.Attributes, service.AttributeChange{Name: key, Before: previous, After: now})
			}
		}
		return e
	})
}

// describeChangeRequest formats a change request with its preview. If the server provided no complete
// preview, it shows the changes as they were submitted.
func describeChangeRequest(c *Call, d *client.ChangeRequest) string {
	p := changeRequestPreview(d)
	if !hasAllDiffs(p) {
		p = &service.Preview{Effects: submittedEffects(d)}
	}
	var b strings.Builder
	for _, line := range [][2]string{
		{"Action", p.Action},
		{"Namespace", d.Namespace},
		{"State", d.State},
		{"Author", d.Author},
		{"Note", d.Note},
		{"Closed by", d.Reviewer},
		{"Comment", d.Comment},
		{"Problem", d.Problem},
		{"Modified since submission", strings.Join(d.Stale, ", ")},
		{"Active rollouts", strings.Join(d.Gray, ", ")},
	} {
		if line[1] != "" {
			fmt.Fprintf(&b, "%s: %s\n", line[0], Printable(line[1]))
		}
	}
	for _, description := range d.Also {
		fmt.Fprintf(&b, "%s\n", Printable(description))
	}
	return escapeControls(b.String()) + formatEffects(c, p.Effects, math.MaxInt) // an approver must see every change
}

func approveChangeRequest(ctx context.Context, c *Call) error {
	if !Flag[bool](c, "yes") {
		if err := getChangeRequest(ctx, c); err != nil {
			return err
		}
	} else if d, err := c.Client.ChangeRequests().Get(ctx, c.Args[0]); err == nil {
		noteWarnings(c, changeRequestPreview(&d))
	} else if errors.Is(err, client.ErrDenied) { // stop, so that a failed login is not attempted twice
		return err
	}
	if err := promptToConfirm(ctx, c, "Approve and publish on "+c.Server+"?"); err != nil {
		return err
	}
	return decisionHandler("approve", "approved")(ctx, c)
}

func decisionHandler(verb, outcome string) func(context.Context, *Call) error {
	return func(ctx context.Context, c *Call) error {
		d, err := c.Client.ChangeRequests().Decide(ctx, c.Args[0], verb, Flag[string](c, "note"))
		if err != nil {
			return err
		}
		if Flag[string](c, "o") != "" { // without -o, the text printed below is the confirmation
			c.Notef("change request %q %s", c.Args[0], outcome)
		}
		return c.Print(d, func() error { return c.Printf("The change request is %s.\n", Printable(d.State)) })
	}
}

func removeApprovalPolicy(ctx context.Context, c *Call) error {
	all, err := c.Client.ChangeRequests().Policies(ctx)
	if err == nil && !slices.ContainsFunc(all, func(p changerequest.Policy) bool { return p.Namespace == c.Args[0] }) {
		err = checkNamespaceInUse(ctx, c, c.Args[0])
	}
	if err != nil {
		return err
	}
	return c.reportSuccess(c.Client.ChangeRequests().Lift(ctx, c.Args[0]), "namespace %q no longer requires approval", c.Args[0])
}

func setApprovalPolicy(ctx context.Context, c *Call) error {
	if err := checkNamespaceInUse(ctx, c, c.Args[0]); err != nil {
		return err
	}
	list := func(name string) []string {
		if !c.flagGiven(name) {
			return nil
		}
		return strings.Split(Flag[string](c, name), ",")
	}
	warnings, err := c.Client.ChangeRequests().Require(ctx, changerequest.Policy{Namespace: c.Args[0], Approvers: list("approvers"), Exempt: list("exempt")})
	printWarnings(c, warnings)
	if err != nil {
		return err
	}
	c.Notef("namespace %q now requires approval", c.Args[0])
	saved, _ := c.Client.ChangeRequests().Policies(ctx) // only for a note
	for _, p := range saved {
		if p.Namespace == cmp.Or(c.Args[0], publicNamespace) {
			noteParticipants(ctx, c, p)
		}
	}
	return nil
}

func fetchParticipants(ctx context.Context, c *Call, namespace, approvers string) (team.Participants, error) {
	return client.Do[team.Participants](ctx, c.Client, http.MethodGet, "/v3/console/ext/teams/approval", url.Values{"namespaceId": {namespace}, "approvers": {approvers}})
}

// noteParticipants prints who can submit and approve under the policy that the command has saved.
func noteParticipants(ctx context.Context, c *Call, policy changerequest.Policy) {
	all, err := fetchParticipants(ctx, c, policy.Namespace, strings.Join(policy.Approvers, ","))
	if err != nil {
		return
	}
	list := func(p team.People) string {
		const maxListed = 20
		names := p.Names[:min(len(p.Names), maxListed)]
		if more := len(p.Names) - len(names) + p.Hidden; more > 0 {
			names = append(names, pluralize(int64(more), "unlisted user"))
		}
		return cmp.Or(Printable(strings.Join(names, ", ")), "nobody")
	}
	c.Notef("Can submit: %s. Can approve: %s.", list(all.Submitters), list(all.Approvers))
	if all.Warning != nil {
		c.Notef("Warning: %s", all.Warning.Message)
	}
}

func listApprovalPolicies(ctx context.Context, c *Call) error {
	rows, err := c.Client.ChangeRequests().Policies(ctx)
	if err != nil {
		return err
	}
	return Table(c, rows, "NAMESPACE\tAPPROVERS\tEXEMPT", func(p changerequest.Policy) []any {
		return []any{p.Namespace, strings.Join(p.Approvers, ","), strings.Join(p.Exempt, ",")}
	})
}

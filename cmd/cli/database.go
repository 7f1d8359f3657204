package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/config/dbsync"
)

func databaseCommands() []*Command {
	flags := combineFlags(yesFlag, dryRunFlag)
	return []*Command{
		{Name: "database missing", Summary: "List held data that vanished from the database, and lost changes", Run: showMissing},
		{Name: "database write-back", Summary: "End a hold by writing the held data back to the database", Flags: flags, Run: databaseDecision{
			apply:    client.Database.WriteBack,
			effect:   "The held data will be stored in the database again. Clients will see no change.",
			question: "Write back the held data", done: "The held data was written back.",
		}.run},
		{Name: "database accept", Summary: "End a hold by accepting that the held data was deleted", Flags: flags, Run: databaseDecision{
			apply: client.Database.Accept, deletes: true,
			effect:   "Clients will stop receiving the held data. Configs will be deleted, and can be restored.",
			question: "Delete the held data", done: "The database was accepted.",
		}.run},
		{Name: "database dismiss", Summary: "Stop reporting the changes that a restore or a failover has undone", Flags: flags, Run: databaseDecision{
			apply: client.Database.Dismiss, onLosses: true,
			effect:   "The changes_lost alarm will end. No config will change.",
			question: "Dismiss the lost changes", done: "The lost changes were dismissed.",
		}.run},
		{Name: "database take-over", Summary: "Take over a recovery copy whose holder is gone, or end the hold on a clone", Flags: yesFlag, Run: takeOverCopy},
	}
}

func takeOverCopy(ctx context.Context, c *Call) error {
	c.Notef("This server's data will replace the recovery copy, and its inherited receivers and jobs will start. No config will be replaced.")
	c.Notef("On a cloned database, this server will notify the original's receivers, and serve and probe its persistent instances.")
	if err := promptToConfirm(ctx, c, "Take over the recovery copy on "+c.Server+"?"); err != nil {
		return err
	}
	result, err := c.Client.Operations().Database().TakeOver(ctx)
	var done []string
	if result.Kept != "" {
		done = append(done, "This server now holds the recovery copy. The former copy is in "+Printable(result.Kept)+".")
	}
	if result.HoldEnded {
		done = append(done, "The hold on the cloned database has ended.")
	}
	if len(done) == 0 {
		return c.reportSuccess(err, "No other server holds the recovery copy, so nothing was replaced.")
	}
	return c.reportSuccess(err, "%s", strings.Join(done, " "))
}

// fetchMissing rejects the flags that seem to limit a command, because a hold covers all namespaces.
func fetchMissing(ctx context.Context, c *Call) (dbsync.MissingReport, error) {
	if c.flagGiven("namespace") || c.flagGiven("group") {
		return dbsync.MissingReport{}, Usagef("this command applies to all namespaces and groups; remove --namespace and --group")
	}
	return c.Client.Operations().Database().Missing(ctx)
}

func showMissing(ctx context.Context, c *Call) error {
	r, err := fetchMissing(ctx, c)
	if err != nil {
		return err
	}
	return c.Print(r, func() error { return cmp.Or(printHeld(c, &r), printLost(c, &r)) })
}

func printHeld(c *Call, r *dbsync.MissingReport) error {
	if r.Until.IsZero() {
		return c.Printf("No data is held.\n")
	}
	if r.Restoring {
		c.Notef("The hold is already ending, so Pharos is about to follow the database.")
	}
	return printMissingData(c, "Vanished from the database, and served until "+r.Until.Format(time.RFC3339), &r.Held)
}

func printLost(c *Call, r *dbsync.MissingReport) error {
	if len(r.Lost.Configs) == 0 {
		return c.Printf("No lost changes are reported.\n")
	}
	return printMissingData(c, "The database lost the last change of these configs", &r.Lost)
}

func printMissingData(c *Call, title string, d *dbsync.MissingData) error {
	err := c.Printf("%s:\n", title)
	if len(d.Configs) > 0 {
		columns := func(x dbsync.MissingConfig) []any { return []any{x.Namespace, x.Group, x.DataID, x.Listeners} }
		err = cmp.Or(err, Table(c, d.Configs, "NAMESPACE\tGROUP\tNAME\tLISTENERS", columns), c.Printf("Configs: %d, listeners: %d\n", len(d.Configs), d.Listeners))
	}
	if len(d.Tables) > 0 {
		err = cmp.Or(err, c.Printf("Tables: %s\n", Printable(strings.Join(d.Tables, ", "))))
	}
	if d.Incomplete {
		c.Notef("Warning: a node is unreachable, so the listener counts may be incomplete.")
	}
	for _, id := range d.MissingNamespaces {
		c.Notef(`Warning: namespace %q is not in the database, and recovering its configs does not create it; use "pharos namespace create ID --inherit".`, id)
	}
	return err
}

// databaseDecision is a command that previews, confirms and applies a decision about missing data.
type databaseDecision struct {
	apply                  func(client.Database, context.Context, string) error
	onLosses, deletes      bool
	effect, question, done string
}

func (d databaseDecision) run(ctx context.Context, c *Call) error {
	r, err := fetchMissing(ctx, c)
	if err != nil {
		return err
	}
	data, show := &r.Held, printHeld
	if d.onLosses {
		data, show = &r.Lost, printLost
	}
	if err := c.Print(data, func() error { return show(c, &r) }); err != nil || len(data.Configs)+len(data.Tables) == 0 {
		return err
	}
	c.Notef("%s", d.effect)
	if d.deletes && len(data.Tables) > 0 {
		c.Notef("Warning: the rows of the held tables can be restored only from a backup.")
	}
	if d.deletes && (slices.Contains(data.Tables, "users") || slices.Contains(data.Tables, "roles")) {
		c.Notef("Warning: all local accounts will lose their access, including administrators.")
	}
	if c.isOn("dry-run") {
		c.Notef(dryRunNote)
		return ErrFindings
	}
	if err := promptToConfirm(ctx, c, d.question+" on "+c.Server+"?"); err != nil {
		return err
	}
	return c.reportSuccess(d.apply(c.Client.Operations().Database(), ctx, data.Digest), "%s", d.done)
}

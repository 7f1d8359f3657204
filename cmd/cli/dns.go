package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/dns/zones"
)

func dnsCommands() []*Command {
	n := resourceKind{name: "dns", label: "zone", args: "ZONE", description: "a zone file", open: openZone}
	list := &Command{Name: "dns list", Summary: "List managed zones", Run: listZones}
	get := &Command{Name: "dns get", Args: "ZONE", Summary: "List the records of a zone", Run: listRecords}
	export := n.getCommand()
	export.Name = "dns export"
	return []*Command{
		list, get,
		{Name: "dns create", Args: "ZONE", Summary: "Create a zone", Run: func(ctx context.Context, c *Call) error {
			return c.reportSuccess(c.Client.DNS().Create(ctx, c.Args[0]), "zone %q created", c.Args[0])
		}},
		{Name: "dns set", Args: "ZONE NAME TYPE VALUE", Summary: "Create or update a DNS record", Run: setRecord, Flags: func(f *flag.FlagSet) {
			f.Bool("add", false, "add a record instead of replacing the existing record with this name and type")
			f.String("ttl", "", "TTL in `seconds`; an empty value uses the zone's TTL")
			f.String("weight", "", "relative `weight`, which sets how often this record is listed first in an answer")
			f.String("networks", "", "return this record only to clients in these comma-separated `networks`")
			f.String("check", "", "health `check`: tcp:PORT or http:PORT/PATH")
		}},
		n.editCommand(),
		n.newCommand("diff", " FILE", "Compare the records of a zone with %s", skipUnsupportedFlag, diffZone),
		{Name: "dns delete", Args: "ZONE [NAME] [TYPE] [VALUE]", Summary: "Delete records, or a whole zone", Flags: yesFlag, Run: deleteRecords},
		watchCommand("", get, list), export,
		{Name: "dns import", Args: "ZONE FILE", Summary: "Import a zone file atomically", Run: importZone, Flags: func(f *flag.FlagSet) {
			f.Bool("prune", false, "delete records that are not in the file")
			f.Bool("dry-run", false, "count the changes without applying them")
			skipUnsupportedFlag(f)
		}},
	}
}

func listZones(ctx context.Context, c *Call) error {
	rows, err := c.Client.DNS().Zones(ctx)
	if err != nil {
		return err
	}
	return Table(c, rows, "ZONE\tTTL\tRECORDS\tFAILING", func(z client.Zone) []any { return []any{z.Name, z.TTL, z.Count, z.Failing} })
}

func listRecords(ctx context.Context, c *Call) error {
	z, err := c.Client.DNS().Zone(ctx, c.Args[0])
	if err != nil {
		return err
	}
	return Table(c, z.Records, "NAME\tTYPE\tVALUE\tTTL\tWEIGHT\tNETWORKS\tFAILING", func(r client.Record) []any {
		ttl := "-"
		if r.TTL != nil {
			ttl = strconv.Itoa(*r.TTL)
		}
		return []any{r.Name, r.Type, r.Value, ttl, r.Weight, cmp.Or(strings.Join(r.Networks, ","), "-"), r.Failing}
	})
}

func openZone(ctx context.Context, c *Call) (*document, error) {
	dns := c.Client.DNS()
	z, err := dns.Zone(ctx, c.Args[0]) // read before the export, so that a concurrent change causes a conflict
	if err != nil {
		return nil, err
	}
	file, err := dns.Export(ctx, z.Name)
	store := func(ctx context.Context, text string, dry bool) error {
		_, err := dns.Import(ctx, z, client.ZoneImport{File: text, Replace: true, DryRun: dry})
		return printZoneErrors(c, err)
	}
	return &document{
		text: string(file), value: z, suffix: ".zone",
		parse: func(ctx context.Context, text string) (string, error) { return text, store(ctx, text, true) },
		write: func(ctx context.Context, text string) error { return store(ctx, text, false) },
	}, err
}

func skipUnsupportedFlag(f *flag.FlagSet) {
	f.Bool("skip-unsupported", false, "skip and report unsupported records instead of failing")
}

// printZoneErrors prints the errors of a rejected zone file, one per line, and returns err reduced
// to its last line, which is a summary. It returns any error other than a 400 response unchanged.
func printZoneErrors(c *Call, err error) error {
	e, ok := errors.AsType[*client.Error](err)
	if !ok || e.Status != http.StatusBadRequest {
		return err
	}
	lines := strings.Split(e.Msg, "\n")
	for _, line := range lines[:len(lines)-1] {
		c.Notef("%s", line)
	}
	e.Msg = lines[len(lines)-1]
	if e.Param("reason") == "zone_file_unsupported" && c.flags.Lookup("skip-unsupported") != nil {
		e.Msg = "nothing was written: remove the unsupported records from the zone file, or skip them with --skip-unsupported"
	}
	return e
}

// sendZone imports the command's zone file and prints the skipped records and warnings.
func sendZone(ctx context.Context, c *Call, in *client.ZoneImport) (r zones.Report, err error) {
	if in.File, err = readFile(ctx, c, c.Args[1]); err != nil {
		return r, err
	}
	in.SkipUnsupported = Flag[bool](c, "skip-unsupported")
	if c.Args[1] != "-" {
		in.FileName = c.Args[1]
	}
	r, err = c.Client.DNS().Import(ctx, client.Zone{Name: c.Args[0]}, *in)
	for _, line := range r.Skipped {
		c.Notef("skipped: %s", line)
	}
	for _, line := range r.Warnings {
		c.Notef("warning: %s", line)
	}
	return r, printZoneErrors(c, err)
}

// diffZone prints the differences between a zone and a zone file. The server compares the records,
// because different zone files can describe the same zone.
func diffZone(ctx context.Context, c *Call, _ *document) error {
	in := client.ZoneImport{Replace: true, DryRun: true}
	r, err := sendZone(ctx, c, &in)
	if err != nil {
		return err
	}
	text := func(lines []string) string { return strings.Join(append(lines, ""), "\n") }
	before, after := text(r.Before), text(r.After)
	diff, err := maskedDiff(ctx, c, c.Args[0], before, after)
	if err != nil {
		return err
	}
	return reportDiff(c, diff)
}

func importZone(ctx context.Context, c *Call) error {
	in := client.ZoneImport{Replace: Flag[bool](c, "prune"), DryRun: Flag[bool](c, "dry-run")}
	r, err := sendZone(ctx, c, &in)
	if err != nil {
		return err
	}
	switch {
	case r.Created && in.DryRun:
		c.Notef("Zone %s does not exist; the import would create it.", c.Args[0])
	case r.Created:
		c.Notef("zone %q created and imported", c.Args[0])
	case !in.DryRun:
		c.Notef("zone %q imported", c.Args[0])
	}
	if r.Near != "" {
		c.Notef("Did you mean zone %s?", r.Near)
	}
	if in.DryRun {
		c.Notef(dryRunNote)
	}
	return c.Print(r, func() error {
		return c.Printf("%d added, %d changed, %d removed, %d unchanged\n", r.Added, r.Changed, r.Removed, r.Unchanged)
	})
}

// qualifyName appends the final dot to a name that ends in the zone name. Other names are returned
// unchanged.
func qualifyName(z client.Zone, name string) string {
	if strings.HasSuffix("."+strings.ToLower(name), "."+z.Name) {
		return name + "."
	}
	return name
}

// absoluteName returns a record's fully qualified name.
func absoluteName(z client.Zone, name string) string {
	switch {
	case name == "@":
		return z.Name + "."
	case strings.HasSuffix(name, "."):
		return name
	default:
		return name + "." + z.Name + "."
	}
}

// matchingRecords returns the records that match words: a name, optionally followed by a type and a
// value.
func matchingRecords(z client.Zone, words []string) []client.Record {
	name := absoluteName(z, qualifyName(z, strings.TrimSuffix(words[0], ".")))
	return slices.DeleteFunc(slices.Clone(z.Records), func(r client.Record) bool {
		return !strings.EqualFold(absoluteName(z, r.Name), name) || (len(words) > 1 && !strings.EqualFold(r.Type, words[1])) ||
			(len(words) > 2 && !slices.Contains([]string{words[2], words[2] + ".", `"` + words[2] + `"`}, r.Value))
	})
}

func setRecord(ctx context.Context, c *Call) error {
	z, err := c.Client.DNS().Zone(ctx, c.Args[0])
	if err != nil {
		return err
	}
	fields := map[string]string{"name": qualifyName(z, c.Args[1]), "type": c.Args[2], "value": c.Args[3]}
	for _, name := range []string{"ttl", "weight", "networks", "check"} {
		if c.flagGiven(name) {
			fields[name] = Flag[string](c, name)
		}
	}
	found := matchingRecords(z, c.Args[1:3])
	same := matchingRecords(z, c.Args[1:])
	switch {
	case len(found) == 0 || Flag[bool](c, "add"):
		return c.reportSuccess(c.Client.DNS().PutRecord(ctx, z, "", fields), "record %q created in zone %q", c.Args[1], z.Name)
	case len(same) == 1:
		found = same
	case len(found) > 1:
		return Usagef("%s has %d records of this type; use --add to add another, or \"pharos dns edit\" to change one", c.Args[1], len(found))
	}
	return c.reportSuccess(c.Client.DNS().PutRecord(ctx, z, found[0].ID, fields), "record %q updated in zone %q", c.Args[1], z.Name)
}

func deleteRecords(ctx context.Context, c *Call) error {
	z, err := c.Client.DNS().Zone(ctx, c.Args[0])
	if err != nil {
		return err
	}
	if len(c.Args) == 1 {
		if err := promptToConfirm(ctx, c, "Delete zone "+z.Name+" and all its records?"); err != nil {
			return err
		}
		return c.reportSuccess(c.Client.DNS().Remove(ctx, z), "zone %q deleted", z.Name)
	}
	found := matchingRecords(z, c.Args[1:])
	if len(found) == 0 {
		return Exitf(ExitNotFound, "record not found; run \"pharos dns get %s\" to list the records", z.Name+serverFlags(c))
	}
	for _, r := range found {
		if err := c.Client.DNS().RemoveRecord(ctx, z.Name, r.ID); err != nil {
			return err
		}
	}
	c.Notef("%s deleted from zone %q", pluralize(int64(len(found)), "record"), z.Name)
	return nil
}

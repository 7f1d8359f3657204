package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
)

// causeLookupTimeout limits how long the search for possible causes can delay the doctor's report.
const causeLookupTimeout = 10 * time.Second

func diagnosisCommands() []*Command {
	clientFlags := func(f *flag.FlagSet) {
		f.String("client", "", "IP `address` of the client")
		f.String("as", "", "`name` of the user or token that the client logs in with")
	}
	return []*Command{
		{Name: "doctor", Summary: "Diagnose cluster problems and suggest fixes", Run: runDoctor, Flags: func(f *flag.FlagSet) {
			f.Bool("all", false, "also show the optional notes, which need no action (JSON always has them)")
		}},
		{
			Name: "explain instance", Args: "SERVICE [IP:PORT]", Summary: "Explain why a client does or does not receive an instance", Run: explainInstance,
			Flags: func(f *flag.FlagSet) {
				clientFlags(f)
				f.String("cluster", "", "cluster `names` that the client requests (default: taken from its subscription)")
				f.Bool("healthy", false, "assume that the client requests only healthy instances")
			},
		},
		{
			Name: "explain config", Args: "NAME [MD5]", Summary: "Explain why a client does or does not receive a config version", Run: explainConfig,
			Flags: func(f *flag.FlagSet) {
				clientFlags(f)
				f.String("tag", "", "`tag` that the client requests")
				f.String("labels", "", "client labels as `key=value,...` (default: taken from its connection)")
			},
		},
		{
			Name: "drain", Args: "HOST:PORT", Summary: "Move clients and leadership off a node before you stop it", Run: drainNode,
			Flags: func(f *flag.FlagSet) {
				f.Bool("undo", false, "cancel the drain, so that the node accepts clients again")
				f.Bool("force", false, "drain even if the remaining nodes do not form a quorum")
				f.Duration("wait", 2*time.Minute, "how long to wait for clients to disconnect")
			},
		},
		{Name: "bundle", Args: "[FILE]", Summary: "Save a support bundle, without secrets, to FILE (- for standard output)", Run: writeBundle},
	}
}

func runDoctor(ctx context.Context, c *Call) error {
	server, err := url.Parse(c.Client.Server(ctx))
	if err != nil {
		return err
	}
	ops := c.Client.Operations()
	responded := false // the server accepted the login and returned its report
	r := doctor.FromOutside(ctx, ops.HTTP(), server, func(ctx context.Context) (doctor.Report, error) {
		d, err := ops.Doctor(ctx)
		responded = err == nil
		if errors.Is(err, client.ErrDenied) {
			err = errors.New("not logged in, or the user lacks permission to run the checks")
		}
		return d, err
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	var firing []alarm.View
	if responded && Flag[string](c, "o") == "" { // a rejected login must not be attempted again
		ctx, cancel := context.WithTimeout(ctx, causeLookupTimeout)
		defer cancel()
		if firing, err = findAlarms(ctx, c, false); err == nil { // best effort; the findings are useful without the alarms
			defer noteCurrentState(ctx, c, firing, func(service.Subject) bool { return true })
		}
	}
	return cmp.Or(c.Print(r, func() error {
		err := printDiagnosis(c, r.Findings, firing)
		if len(r.Examined) > 0 {
			err = errors.Join(err, c.Printf("Examined: %s\n", Printable(strings.Join(r.Examined, ", "))))
		}
		if len(r.Skipped) > 0 {
			err = errors.Join(err, c.Printf("Skipped: %s\n", Printable(strings.Join(r.Skipped, ", "))))
		}
		return err
	}), Verdict(r.Findings))
}

// printDiagnosis prints the findings that need action. Without --all, it only names the others.
func printDiagnosis(c *Call, all doctor.Findings, firing []alarm.View) error {
	var shown doctor.Findings
	var optional []string
	for _, f := range all {
		if !f.Optional || Flag[bool](c, "all") {
			shown = append(shown, f)
		} else if !slices.Contains(optional, f.Check) {
			optional = append(optional, f.Check)
		}
	}
	if err := writeFindings(c.Stdout, shown, func(f *doctor.Finding) []string { return describeWithCause(c, f, firing) }); err != nil || len(optional) == 0 {
		return err
	}
	return c.Printf("Optional (see --all): %s\n", Printable(strings.Join(optional, ", ")))
}

func describeFinding(f *doctor.Finding) []string { return []string{f.Text, "Fix: " + f.Cure} }

// describeWithCause is like describeFinding, but starts with the possible cause of the finding's alarm.
func describeWithCause(c *Call, f *doctor.Finding, firing []alarm.View) []string {
	i := slices.IndexFunc(firing, func(a alarm.View) bool {
		return a.PossibleCause != nil && a.Condition == f.Alarm && a.Parameters("en")["name"] == f.Params["name"]
	})
	if i < 0 {
		return describeFinding(f)
	}
	cause, otherwise := firing[i].PossibleCause, "If no change is the cause: "
	if cause.Undone {
		otherwise = "If the alarm does not resolve: "
	}
	return append(describeCause(c, "Possible cause", cause, ""), f.Text, otherwise+f.Cure, "To check the alarm: pharos alarm list"+serverFlags(c))
}

// mergeNodes merges the findings that differ only in their node. Node then lists all these nodes.
func mergeNodes(all doctor.Findings) (merged doctor.Findings) {
	for _, f := range all {
		i := slices.IndexFunc(merged, func(m doctor.Finding) bool { return m.Severity == f.Severity && m.Text == f.Text && m.Cure == f.Cure })
		if i < 0 {
			merged = append(merged, f)
		} else {
			merged[i].Node = strings.TrimSpace(merged[i].Node + " " + f.Node)
		}
	}
	return merged
}

// PrintFindings prints diagnostic findings in human-readable form, once for all nodes that share them.
func PrintFindings(w io.Writer, all doctor.Findings) error {
	return writeFindings(w, all, describeFinding)
}

func writeFindings(w io.Writer, all doctor.Findings, describe func(*doctor.Finding) []string) error {
	var b strings.Builder
	for _, f := range mergeNodes(all) {
		head := strings.TrimSpace(strings.ToUpper(f.Severity) + " " + f.Check + " " + f.Node)
		fmt.Fprintf(&b, "%s\n  %s\n", Printable(head), strings.Join(mapSlice(describe(&f), Printable), "\n  "))
	}
	_, err := io.WriteString(w, cmp.Or(b.String(), "No findings.\n"))
	return err
}

// Verdict returns the command result for diagnostic findings: [ErrFindings] if any is more severe
// than a note, and nil otherwise.
func Verdict(all doctor.Findings) error {
	if slices.ContainsFunc(all, func(f doctor.Finding) bool { return f.Severity != doctor.Note }) {
		return ErrFindings
	}
	return nil
}

func explainInstance(ctx context.Context, c *Call) error {
	q := client.Question{Instance: c.Arg(1), Clusters: Flag[string](c, "cluster"), HealthyOnly: Flag[bool](c, "healthy")}
	return runExplain(ctx, c, &q, c.Client.Operations().ExplainInstances)
}

func explainConfig(ctx context.Context, c *Call) error {
	q := client.Question{MD5: c.Arg(1), Tag: Flag[string](c, "tag"), Labels: Flag[string](c, "labels")}
	return runExplain(ctx, c, &q, c.Client.Operations().ExplainConfig)
}

func runExplain(ctx context.Context, c *Call, q *client.Question, explain func(context.Context, *client.Question) (client.Explanation, error)) error {
	q.Namespace, q.Group, q.Name = c.Namespace, cmp.Or(c.Group, defaultGroup), c.Arg(0)
	q.ClientIP, q.ClientUser = Flag[string](c, "client"), Flag[string](c, "as")
	e, err := explain(ctx, q)
	if err != nil {
		return err
	}
	err = c.Print(e, func() error {
		w := tabwriter.NewWriter(c.Stdout, 0, 0, 2, ' ', 0)
		_, _ = fmt.Fprintln(w, Printable(e.Summary)) // Flush reports write errors
		for _, s := range e.Steps {
			_, _ = fmt.Fprintf(w, "  %s\t%s\t%s\n", Printable(s.Outcome), Printable(s.Subject), Printable(s.Text))
		}
		return w.Flush()
	})
	if err == nil && !e.Gets {
		return ErrFindings
	}
	return err
}

func drainNode(ctx context.Context, c *Call) error {
	ops, node := c.Client.Operations(), c.Arg(0)
	if node == "" { // an unset script variable must not drain whichever node responds
		return Usagef("the node address must not be empty; specify it as HOST:PORT")
	}
	if Flag[bool](c, "undo") {
		st, err := ops.Undrain(ctx, node)
		if c.reportSuccess(err, "drain of node %q canceled", node) != nil {
			return err
		}
		return c.Print(st, func() error { return c.Printf("%s accepts clients again.\n", node) })
	}
	deadline := time.After(Flag[time.Duration](c, "wait"))
	reported := 0 // the connection count that was printed last
	st, err := ops.Drain(ctx, node, Flag[bool](c, "force"))
	err = c.reportSuccess(err, "drain of node %q started", node)
	for err == nil && !st.Done {
		if !st.Draining {
			return Exitf(ExitConflict, "%s is no longer draining: the drain was canceled, or the node restarted", node)
		}
		if st.Connections != reported {
			reported = st.Connections
			c.Notef("connections remaining: %d", reported)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-deadline:
			return drainTimeoutError(st)
		case <-time.After(time.Second / 2):
		}
		st, err = ops.DrainStatus(ctx, node)
	}
	if err != nil {
		return err
	}
	return c.Print(st, func() error { return c.Printf("%s is drained.\n", node) })
}

func drainTimeoutError(st client.DrainStatus) error {
	reason := fmt.Sprintf("has %d connections (these clients may have no other server address)", st.Connections)
	if st.Leader {
		reason = "holds the leadership, because no other node has taken over"
	}
	return fmt.Errorf("timed out: %s still %s; the node continues to drain until it restarts or you run this command with --undo", st.Node, reason)
}

func writeBundle(ctx context.Context, c *Call) error {
	zip, err := c.Client.Operations().Bundle(ctx)
	if err != nil {
		return err
	}
	name := cmp.Or(c.Arg(0), time.Now().UTC().Format("pharos-bundle-20060102-150405.zip"))
	if name == "-" {
		_, err = c.Stdout.Write(zip)
		return err
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) //nolint:gosec // the user supplies the path
	if err != nil {
		return err
	}
	_, err = f.Write(zip)
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(name))
	}
	return c.Print(map[string]string{"file": name}, func() error { return c.Printf("%s\n", name) })
}

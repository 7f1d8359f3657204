package cli

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"slices"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
)

const dryRunNote = "Dry run: nothing was changed."

// writeFunc sends one write. A command uses the same function to preview the write and to apply it.
type writeFunc func(client.Consent) error

func dryRunFlag(f *flag.FlagSet) {
	f.Bool("dry-run", false, "preview the change without applying it; exit code 7 if there are changes")
}

// fetchPreview runs a write as a dry run.
func fetchPreview(c *Call, write writeFunc) (*service.Preview, error) {
	opts := writeOptions(c)
	opts.DryRun = true
	err := write(opts)
	if result, ok := errors.AsType[*client.DryRunError](err); ok {
		return decodePreview(result.Preview)
	}
	return nil, err
}

func decodePreview(data json.RawMessage) (*service.Preview, error) {
	var p service.Preview
	if err := json.Unmarshal(data, &p); err != nil {
		return nil, fmt.Errorf("the server returned an invalid preview: %w", err)
	}
	return &p, nil
}

// errNotChecked means that a write was not sent, because the server was unavailable for its preview.
var errNotChecked = errors.New("nothing was written, because the change could not be checked")

// guardPreview returns the preview of a write for a command that may reject the write because of it.
// The preview is nil if the server rejects the dry run.
//
// A failed login is always returned. A denied dry run is never an error. An unavailable server is an
// error unless --force is given, because the write could succeed on another node. Other errors are
// returned only with --dry-run; otherwise the write follows and reports them itself.
func guardPreview(ctx context.Context, c *Call, write writeFunc) (*service.Preview, error) {
	if _, _, err := c.Client.Token(ctx); err != nil { // stop, so that a failed login is not attempted twice
		return nil, err
	}
	p, err := fetchPreview(c, write)
	switch {
	case c.isOn("dry-run") && !errors.Is(err, client.ErrDenied):
		return p, err
	case ExitCode(err) == ExitUnavailable && !c.isOn("force"):
		return nil, fmt.Errorf("%w: %w; run the command again", errNotChecked, err)
	}
	return p, nil
}

// optionalPreview is guardPreview for a command that only prints the preview, and so also works
// while previews are unavailable.
func optionalPreview(ctx context.Context, c *Call, write writeFunc) (*service.Preview, error) {
	p, err := guardPreview(ctx, c, write)
	if errors.Is(err, errNotChecked) {
		err = nil
	}
	return p, err
}

// runDryRun implements --dry-run: it prints the preview of a write. It returns ErrFindings if the
// write would change anything, except that rollout commands return nil in that case.
func runDryRun(c *Call, write writeFunc) error {
	p, err := fetchPreview(c, write)
	if err != nil {
		return err
	}
	return reportPreview(c, p)
}

// reportPreview prints the result of --dry-run, and returns ErrFindings if there are changes. For
// compatibility, rollout commands return nil even if there are changes.
func reportPreview(c *Call, p *service.Preview) error {
	c.Notef(dryRunNote)
	noteStages(c, p.Effects)
	noteEarlierSecrets(c, p)
	err := c.Print(p, func() error { return c.Printf("%s", formatPreview(c, p)) })
	if err != nil || len(p.Effects) == 0 || isRolloutCommand(c.command.Name) {
		return err
	}
	return ErrFindings
}

// printWriteWarnings previews a write and prints its warnings to standard error, for a command that
// does not prompt.
func printWriteWarnings(ctx context.Context, c *Call, write writeFunc) error {
	p, err := optionalPreview(ctx, c, write)
	noteWarnings(c, p)
	return err
}

// warnAndWrite prints the warnings of a write, and then applies it.
func warnAndWrite(ctx context.Context, c *Call, write writeFunc) error {
	if err := printWriteWarnings(ctx, c, write); err != nil {
		return err
	}
	return write(writeOptions(c))
}

// checkNotFailed returns an error if a preview publishes content that has failed in a rollout, unless
// --force is given.
func checkNotFailed(c *Call, p *service.Preview) error {
	if x, w := findWarning(p, "content_failed", "canary_failing"); w != nil && !c.isOn("force") {
		return Exitf(ExitConflict, "nothing was written, because the content of %s/%s has failed in a rollout on %s; "+
			`fix it and run "pharos rollout start", or add --force to publish it to all clients`, x.Group, x.Name, w.Params["addresses"])
	}
	return nil
}

func forceFailedFlag(f *flag.FlagSet) {
	f.Bool("force", false, "publish even if the content has failed in a rollout")
}

// hasAllDiffs reports whether a preview has at least one effect, and no effect's content is
// omitted.
func hasAllDiffs(p *service.Preview) bool {
	return p != nil && len(p.Effects) > 0 && !slices.ContainsFunc(p.Effects, func(e service.Effect) bool { return e.Truncated })
}

// isInteractiveReview reports whether a person reads the command's output before anything is
// written: -o is absent, and either --dry-run is given or --yes is not. Otherwise, standard output
// keeps the format that scripts rely on.
func isInteractiveReview(c *Call) bool {
	return Flag[string](c, "o") == "" && (c.isOn("dry-run") || !c.isOn("yes"))
}

// printBeforePrompt shows the change that a prompt is about to confirm. It prints the preview p if
// a person is reviewing the output and p has all diffs. Otherwise it prints diff, and the warnings
// of p to standard error.
func printBeforePrompt(c *Call, p *service.Preview, diff string) error {
	if isInteractiveReview(c) && hasAllDiffs(p) {
		return c.Printf("%s", formatPreview(c, p))
	}
	defer noteWarnings(c, p)
	return printDiff(c, diff)
}

// appendPreview prints a preview after a command's own output. For scripts, it prints only the
// warnings, to standard error.
func appendPreview(c *Call, p *service.Preview) error {
	if p != nil && isInteractiveReview(c) {
		return c.Printf("\n%s", formatPreview(c, p))
	}
	noteWarnings(c, p)
	return nil
}

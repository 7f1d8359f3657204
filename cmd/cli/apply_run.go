package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

// applyJob applies one directory to the namespace of its Call.
type applyJob struct {
	*applyPlan

	Namespace string `json:"namespaceId"`

	c       *Call
	options client.Consent
}

func apply(ctx context.Context, c *Call) error {
	if c.isOn(allowOlderFlagName) && !c.flagGiven("git") {
		return Usagef("--%s requires --git", allowOlderFlagName)
	}
	jobs, err := planJobs(ctx, c)
	if err != nil {
		return err
	}
	var changed []string
	for _, j := range jobs {
		if len(j.Steps) > 0 {
			changed = append(changed, j.Namespace)
			err = errors.Join(err, j.check(ctx))
		}
	}
	if e, ok := errors.AsType[*client.Error](err); ok && e.Key == "too_large" { // the plan would bury the error
		return err
	}
	if err = cmp.Or(printJobs(c, jobs), err); err != nil {
		return err
	}
	for _, j := range jobs {
		warnAboutContent(j.c, j.changes()...)
		j.warnOfPlainSecrets(j.c)
	}
	switch {
	case Flag[bool](c, "dry-run") && len(changed) > 0:
		return ErrFindings
	case Flag[bool](c, "dry-run"):
		return nil
	case len(changed) > 0:
		if err := promptToConfirm(ctx, c, "Apply to namespace "+strings.Join(changed, ", ")+" on "+c.Server+"?"); err != nil {
			return err
		}
	}
	for _, j := range jobs {
		if err := reportChangeRequest(c, j.write(ctx)); err != nil {
			return j.inNamespace(err)
		}
		// Recording comes last, because any record ends the first apply of a namespace, which has no conflicts.
		if err := j.recordUnchanged(ctx); err != nil {
			return j.inNamespace(err)
		}
	}
	return nil
}

// planJobs plans the directory or, with --all-namespaces, each of its subdirectories.
func planJobs(ctx context.Context, c *Call) (jobs []*applyJob, _ error) {
	dirs := map[string]string{c.Namespace: c.Args[0]}
	if c.isOn(allNamespacesFlagName) {
		names, err := namespaceDirs(ctx, c)
		if err != nil {
			return nil, err
		}
		clear(dirs)
		for _, name := range names {
			dirs[name] = filepath.Join(c.Args[0], name)
		}
	}
	var failures error
	for _, namespace := range sortedKeys(dirs, fileTree{}) {
		in := *c
		in.Namespace = namespace
		j := &applyJob{Namespace: cmp.Or(namespace, publicNamespace), c: &in, options: writeOptions(c)}
		p, err := planTree(ctx, &in, dirs[namespace])
		if errors.Is(err, errNoConfigFiles) && c.isOn(allNamespacesFlagName) { // the export of an empty namespace
			c.Notef("Skipped %s: it has no config files.", dirs[namespace])
			continue
		}
		if err == nil {
			err = p.checkLimits(c)
		}
		j.applyPlan, j.options.Track, j.options.Force = p, true, c.isOn("force")
		jobs, failures, c.masker = append(jobs, j), errors.Join(failures, j.inNamespace(err)), in.masker
	}
	if len(jobs) == 0 {
		return nil, fmt.Errorf("%w in the subdirectories of %s; with --all-namespaces, the path of a config is NAMESPACE/GROUP/NAME", errNoConfigFiles, c.Args[0])
	}
	if failures == nil && c.flagGiven("git") {
		failures = attachCommit(ctx, c, jobs)
	}
	return jobs, failures
}

// namespaceDirs returns the subdirectories of the directory argument that are not hidden.
func namespaceDirs(ctx context.Context, c *Call) (names []string, err error) {
	if c.flagGiven("git") {
		var listing string
		listing, err = git(ctx, c.Args[0], "", "ls-tree", "-d", "-z", "--name-only", "--end-of-options", Flag[string](c, "git"))
		names = strings.Split(listing, "\x00")
	} else {
		var entries []os.DirEntry
		entries, err = os.ReadDir(c.Args[0])
		for _, e := range entries {
			if info, statErr := os.Stat(filepath.Join(c.Args[0], e.Name())); statErr != nil || info.IsDir() { // reading it reports the error
				names = append(names, e.Name())
			}
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" || isHidden(name) }), err
}

// commitNote returns the note for a change that comes from a commit. text defaults to the commit's subject.
// If the revision is a tree instead of a commit, the result is text.
func commitNote(ctx context.Context, dir, revision, text string) string {
	out, err := git(ctx, dir, "", "-c", "log.showSignature=false", "log", "-1", "--format=%H%n%an%n%s", "--end-of-options", revision+"^{commit}", "--")
	fields := strings.SplitN(strings.ToValidUTF8(strings.TrimSuffix(out, "\n"), "?"), "\n", 3)
	if err != nil || len(fields) < 3 {
		return text
	}
	return fmt.Sprintf("%.370s%s%.12s by %.100s)", cmp.Or(text, fields[2], "Commit"), gitNotePrefix, fields[0], fields[1])
}

func (j *applyJob) inNamespace(err error) error {
	if err == nil || !j.c.isOn(allNamespacesFlagName) {
		return err
	}
	return fmt.Errorf("namespace %s: %w", j.Namespace, err)
}

// check has the server validate the plan, and adds its preview.
func (j *applyJob) check(ctx context.Context) (err error) {
	c, changes := j.c, j.changes()
	j.Preview, err = guardPreview(ctx, c, func(opts client.Consent) error {
		opts.Note, opts.Track, opts.Force, opts.Source = j.options.Note, j.options.Track, j.options.Force, j.options.Source
		_, err := c.Client.Apply(ctx, c.Namespace, changes, opts)
		return err
	})
	if j.Preview == nil && err == nil { // no preview ran, so validate the changes separately
		err = c.Client.Check(ctx, c.Namespace, changes, j.options)
	}
	return j.inNamespace(cmp.Or(withConflictHint(c, withSkipHint(err)), checkNotFailed(c, j.Preview)))
}

// withConflictHint says how to resolve the conflicts that err reports, if any.
func withConflictHint(c *Call, err error) error {
	e, ok := errors.AsType[*client.Error](err)
	if ok && e.Key == "older_commit" {
		return fmt.Errorf("%w; apply the latest commit, or a new one from \"git revert\"; to apply this commit anyway, add --%s", err, allowOlderFlagName)
	}
	if !ok || e.Key != "changed_elsewhere" {
		return err
	}
	name, _, _ := strings.Cut(e.Param("configs"), " ")
	group, dataID, _ := strings.Cut(name, "/")
	target := commandTarget(c, service.Subject{Namespace: c.Namespace, Group: group, Name: dataID})
	return fmt.Errorf("%w; to keep such a change, make it in the file too (\"pharos config get %s --masked\" prints the server's version); "+
		"to overwrite it, add --force", err, target)
}

func printJobs(c *Call, jobs []*applyJob) error {
	if !c.isOn(allNamespacesFlagName) {
		return jobs[0].print(c)
	}
	return c.Print(jobs, func() error {
		for _, j := range jobs {
			if err := cmp.Or(c.Printf("# %s\n", Printable(j.Namespace)), j.print(j.c)); err != nil {
				return err
			}
		}
		return nil
	})
}

func (j *applyJob) write(ctx context.Context) error {
	c := j.c
	if len(j.Steps) == 0 {
		return nil
	}
	skipped, err := c.Client.Apply(ctx, c.Namespace, j.changes(), j.options)
	switch {
	case ExitCode(err) == ExitUnavailable, err != nil && ctx.Err() != nil:
		c.Notef("The outcome is unknown: the server may still apply the changes. Run the command again to finish, or with --dry-run to check.")
	case len(skipped) > 0:
		return Exitf(ExitConflict, "some changes were applied, but these were skipped: %s", strings.Join(skipped, "; "))
	case err == nil && c.isOn(allNamespacesFlagName):
		c.Notef("Applied to %s.", j.Namespace)
	case err == nil:
		c.Notef("Applied.")
	}
	return withConflictHint(c, err)
}

// recordUnchanged has the server record the configs that match their files. A failure is only a warning, unless
// it leaves the commit unrecorded.
func (j *applyJob) recordUnchanged(ctx context.Context) error {
	c := j.c
	for rest, first := j.unchanged, true; len(rest) > 0 || (first && c.isOn("prune")); first = false {
		batch := rest[:min(len(rest), config.MaxSteps)]
		rest = rest[len(batch):]
		err := c.Client.RecordUnchanged(ctx, c.Namespace, batch, c.isOn("prune") && c.Group == "", j.options.Source)
		switch {
		case err == nil:
			continue
		case errors.Is(err, client.ErrDenied):
		case j.options.Source != nil || ctx.Err() != nil:
			return fmt.Errorf("failed to record the unchanged configs: %w", err)
		default:
			c.Notef("Warning: failed to record the unchanged configs, so run the command again: %v", err)
		}
		break
	}
	return nil
}

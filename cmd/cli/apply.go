package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/config/stray"
)

func applyFlags(f *flag.FlagSet) {
	f.String("git", "", "read DIR from this Git `revision` instead of the working tree, and reject it if a later commit was applied")
	f.Bool(allowOlderFlagName, false, "with --git, replace what a later commit applied; conflicts still require --force")
	f.Bool("prune", false, "delete configs that have no matching file")
	f.Bool("dry-run", false, "print and validate the plan without applying it; exit code 7 if there are changes")
	f.Bool("force", false, "overwrite the changes that were made on the server since the last apply, and publish content that has failed in a rollout")
	f.Bool(allNamespacesFlagName, false, "apply each directory DIR/NAMESPACE to that namespace")
	yesFlag(f)
	changeRequestFlags(f)
	skipCheckFlag(f)
}

// applyPlan lists the changes that make a namespace match a file tree.
type applyPlan struct {
	Steps     []planStep `json:"changes"`
	Unchanged int        `json:"unchanged"`
	Kept      int        `json:"kept"` // number of configs that have no file but are not deleted

	// SelfPublished lists the configs in Kept that applications publish by themselves; --prune preserves them.
	SelfPublished []string `json:"selfPublished,omitempty"`

	Preview *service.Preview `json:"preview,omitempty"`

	lines, updateLines int // the length of all steps with their diffs, and of the updates; see addStep

	unchanged []client.Change // the configs that match their files
	exposed   secretList      // the secrets that files have in plain text, and their configs do not have yet
	ignored   int             // how many of Kept match an ignore rule; --prune preserves these too
}

// keepReason is why --prune preserves a config that has no file.
type keepReason int

const (
	notKept keepReason = iota
	keptIgnored
	keptSelfPublished
)

// keepRule returns the keepReason of the config GROUP/NAME.
type keepRule func(name string) keepReason

// isSelfPublished reports whether applications publish the config GROUP/NAME by themselves.
func isSelfPublished(name string) bool {
	group, dataID, _ := strings.Cut(name, "/")
	return config.SelfPublisher(config.Key{Group: group, DataID: dataID}) != ""
}

// keepUnmanaged returns a rule that preserves ignored configs and self-published configs. Running
// applications would not publish those again.
func keepUnmanaged(source *treeSource) keepRule {
	return func(name string) keepReason {
		switch {
		case source.isIgnored(name):
			return keptIgnored
		case isSelfPublished(name):
			return keptSelfPublished
		}
		return notKept
	}
}

func (p *applyPlan) countKept(name string, reason keepReason) {
	p.Kept++
	switch reason {
	case keptIgnored:
		p.ignored++
	case keptSelfPublished:
		p.SelfPublished = append(p.SelfPublished, name)
	case notKept:
	}
}

func (p *applyPlan) changes() []client.Change {
	return mapSlice(p.Steps, func(s planStep) client.Change { return s.change })
}

// planStep is the creation, update or deletion of one config.
type planStep struct {
	Action string `json:"action"` // create, update or delete
	Path   string `json:"path"`
	Diff   string `json:"diff"`

	change client.Change
}

// newPlan compares want with the namespace's configs and returns the steps that make them match. A
// config without a file is deleted only with --prune, and only if keep does not preserve it.
func newPlan(ctx context.Context, c *Call, source *treeSource, want fileTree, keep keepRule) (*applyPlan, error) {
	prune := Flag[bool](c, "prune")
	have, err := fetchConfigs(ctx, c, c.Namespace, func(x *client.Config) bool {
		if file, ok := want[pathOf(x.ConfigKey)]; ok {
			return textutil.MD5(file) != x.MD5
		}
		return prune && keep(pathOf(x.ConfigKey)) == notKept
	})
	if err != nil {
		return nil, err
	}
	masker, err := serverMasker(ctx, c)
	if err != nil {
		return nil, err
	}
	d, _ := newDiffer(ctx, c) // the masker is cached
	p := &applyPlan{Steps: []planStep{}}
	for _, name := range sortedKeys(have, want) {
		current, file := cmp.Or(have[name], &client.Config{MD5: client.Absent}), want[name]
		s := planStep{Path: name, change: client.Change{Expect: current.MD5}}
		s.change.Group, s.change.DataID, _ = strings.Cut(name, "/")
		content := file
		if textutil.MD5(file) != current.MD5 {
			content, err = fillMasks(masker, current, name, file)
		}
		switch {
		case source.recordError(name, err):
			err = nil
		case have[name] == nil:
			s.Action, s.change.Type = "create", inferType(name)
		case file == "" && prune && keep(name) == notKept:
			s.Action, s.change.Remove = "delete", true
		case file == "":
			p.countKept(name, keep(name))
		case textutil.MD5(file) == current.MD5 || content == current.Content:
			p.Unchanged, p.unchanged = p.Unchanged+1, append(p.unchanged, s.change)
		default:
			s.Action = "update"
		}
		if s.Action != "" {
			s.change.Content = file // the server fills the masks itself
			if c.flagGiven("git") {
				p.exposed.add(name, newPlainSecrets(masker, s.change.DataID, file, current.Content))
			}
			p.addStep(c, &s, func() string { return d.diff(name, current.Content, content) })
		}
	}
	return p, nil
}

// newPlainSecrets returns the secrets that a file does not mask, and that are no secrets of the current content.
func newPlainSecrets(m *mask.Masker, dataID, file, current string) []mask.Place {
	published := map[string]bool{}
	for _, p := range m.Hide(dataID, current).Places {
		published[p.Value] = true
	}
	return slices.DeleteFunc(m.Unmasked(dataID, file), func(p mask.Place) bool { return published[p.Value] })
}

// warnOfPlainSecrets names the new secrets that a commit has in plain text.
func (p *applyPlan) warnOfPlainSecrets(c *Call) {
	heading := "Warning: the commit has new secrets for namespace " + cmp.Or(c.Namespace, publicNamespace) +
		` in plain text; rotate them with "pharos config set-secret", and commit ` + mask.Token + " instead"
	for _, line := range p.exposed.describe(heading) {
		c.Notef("%s", line)
	}
}

// sortedKeys returns the sorted union of the keys of a and b.
func sortedKeys[A, B any](a map[string]A, b map[string]B) []string {
	all := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(all)
	return slices.Compact(all)
}

func (p *applyPlan) summary() string {
	var b strings.Builder
	n := map[string]int{}
	for _, s := range p.Steps {
		n[s.Action]++
	}
	fmt.Fprintf(&b, "Plan: %d to create, %d to update, %d to delete, %d unchanged.\n", n["create"], n["update"], n["delete"], p.Unchanged)
	if prunable := p.Kept - p.ignored - len(p.SelfPublished); prunable > 0 {
		fmt.Fprintf(&b, "Not deleted: %d without a matching file (add --prune to delete).\n", prunable)
	}
	if p.ignored > 0 {
		fmt.Fprintf(&b, "Skipped: %d named like an ignored, hidden or temporary file.\n", p.ignored)
	}
	if names := p.SelfPublished; len(names) > 0 {
		const maxNames = 5
		fmt.Fprintf(&b, "Skipped: %d that applications publish by themselves (MCP servers or Dubbo metadata):\n", len(names))
		for _, name := range names[:min(len(names), maxNames)] {
			fmt.Fprintf(&b, "  %s\n", Printable(name))
		}
		if len(names) > maxNames {
			fmt.Fprintf(&b, "  and %d more (-o json lists all)\n", len(names)-maxNames)
		}
	}
	return b.String()
}

// print prints the plan. If a person is reviewing the output and the server's preview has all
// diffs, it shows that preview instead of the steps.
func (p *applyPlan) print(c *Call) error {
	if isInteractiveReview(c) && hasAllDiffs(p.Preview) && !p.isLong() {
		return c.Printf("%s%s", formatPreview(c, p.Preview), p.summary())
	}
	defer noteWarnings(c, p.Preview)
	return c.Print(p, func() error { return c.Printf("%s", p) })
}

// planTree returns the plan for applying a directory, or its Git revision. If files are invalid, the
// error lists all of them.
func planTree(ctx context.Context, c *Call, dir string) (*applyPlan, error) {
	source, err := readTree(ctx, c, dir)
	if err != nil {
		return nil, err
	}
	want := source.configs()
	if err := checkNamespaceInUse(ctx, c, c.Namespace); err != nil {
		return nil, errors.Join(source.faults.Err(), err)
	}
	warnOfHold(ctx, c)
	return checkedPlan(ctx, c, source, want, keepUnmanaged(source))
}

// warnOfHold warns if the namespace has held configs, which the server still serves although they have
// vanished from its database. A plan counts held configs as unchanged. The server attaches the warning
// to config lists, so warnOfHold requests a list of one row.
func warnOfHold(ctx context.Context, c *Call) {
	params := url.Values{"namespaceId": {c.Namespace}, "groupName": {c.Group}, "dataId": {""}, "search": {"blur"}, "pageNo": {"1"}, "pageSize": {"1"}}
	var warnings []string
	_, _ = client.Do[any](ctx, c.Client, http.MethodGet, "/v3/console/cs/config/list", params, client.Warnings(&warnings)) // the plan reports any failure
	printWarnings(c, warnings)
}

// checkedPlan is like newPlan, but its error also lists all invalid files of source.
func checkedPlan(ctx context.Context, c *Call, source *treeSource, want fileTree, keep keepRule) (*applyPlan, error) {
	p, err := newPlan(ctx, c, source, want, keep)
	if err != nil {
		return nil, errors.Join(source.faults.Err(), err)
	}
	var valid []client.Change
	for _, s := range p.Steps {
		switch {
		case s.change.Remove:
			source.checkDeletion(s.Path)
		case s.change.Expect == client.Absent && config.CheckKey(config.Key{Group: s.change.Group, DataID: s.change.DataID}) != nil:
			source.addError(s.Path, "invalid config name (only letters, digits and the characters _ - . : are allowed); rename the file, or add it to "+stray.IgnoreFile)
		default:
			valid = append(valid, s.change)
		}
	}
	if err = source.faults.Err(); err != nil && len(valid) > 0 {
		// The plan has already failed. Have the server validate the other files, so that one run reports all errors.
		checkErr := c.Client.Check(ctx, c.Namespace, valid, writeOptions(c))
		if e, ok := errors.AsType[*client.Error](checkErr); ok && (e.Key == invalidContentKey || e.Key == "invalid") {
			err = errors.Join(err, withSkipHint(e))
		}
	}
	return p, err
}

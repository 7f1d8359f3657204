package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/persistence/atomicfile"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/mask"
)

func configCommands() []*Command {
	n := resourceKind{name: "config", args: "NAME", description: "a config", writeFlags: combineFlags(changeRequestFlags, skipCheckFlag), open: openConfig}
	list := &Command{Name: "config list", Args: "[NAME]", Summary: "List configs, optionally filtered by name (* is a wildcard)", Flags: allNamespacesFlag, Run: listConfigs}
	get := n.getCommand()
	get.Flags = maskedFlag
	return []*Command{
		list, get,
		{Name: "config search", Args: "TEXT", Summary: "List the configs whose content contains TEXT", Flags: allNamespacesFlag, Run: searchConfigs},
		{Name: "config listeners", Args: "NAME", Summary: "List the clients that listen to a config", Run: listConfigListeners},
		{Name: "config set", Args: "NAME FILE", Summary: "Publish a file as a config", Run: setConfig, Flags: func(f *flag.FlagSet) {
			f.String("type", "", "config `type`: "+configTypes+" (default: the current type, or the extension of NAME for a new config)")
			f.String("md5", "", "publish only if the current content has this MD5 `digest`")
			skipCheckFlag(f)
			forceFailedFlag(f)
			dryRunFlag(f)
			changeRequestFlags(f)
		}},
		n.editCommand(), n.diffCommand(),
		{Name: "config compare", Args: "NAME [NAME]", Summary: "Compare a config with any other config, by keys and as text", Run: compareConfigs, Flags: compareFlags},
		{Name: "config delete", Args: "NAME...", Summary: "Delete configs", Run: deleteConfigs, Flags: combineFlags(changeRequestFlags, dryRunFlag)},
		{
			Name: "config history", Args: "NAME [VERSION]", Summary: "List the versions of a config, or print one version", Run: showHistory,
			Flags: combineFlags(limitFlag, func(f *flag.FlagSet) { f.Bool("diff", false, "show the diff of each version") }),
		},
		{Name: "config restore", Args: "[NAME] [VERSION]", Summary: "Restore a config to its previous version or to VERSION, or configs to an earlier time", Run: restoreConfigs, Flags: restoreFlags},
		{Name: "config repair", Args: "NAME", Summary: "Make Java clients apply a config again if they ignored a restore or rollback", Run: repairConfig},
		watchCommand("config", n.getCommand(), list),
		{Name: "config export", Args: "DIR|FILE.zip", Summary: "Export configs to a new directory or a ZIP archive", Run: exportConfigs, Flags: func(f *flag.FlagSet) {
			f.Bool(allNamespacesFlagName, false, "export each namespace that you may read to the directory DIR/NAMESPACE")
			maskedFlag(f)
		}},
		{Name: "config import", Args: "FILE.zip", Summary: "Import configs from a ZIP archive", Run: importConfigs, Flags: combineFlags(changeRequestFlags, dryRunFlag, skipCheckFlag, forceFailedFlag, earlierSecretsFlags, func(f *flag.FlagSet) {
			f.Bool("overwrite", false, "replace existing configs instead of skipping them")
		})},
		{Name: "config apply", Args: "DIR", Summary: "Update the configs of a namespace to match a directory or Git revision", Run: apply, Flags: combineFlags(applyFlags, longTimeoutFlag)},
		{Name: "config mirror", Args: "REPOSITORY", Summary: "Commit every config change in a namespace to a Git repository", Run: runMirror, Flags: mirrorFlags},
	}
}

// configTypes lists the config types that a server recognizes. It treats any other type as text.
const configTypes = "yaml, properties, json, xml, html, toml, text"

func isConfigType(name string) bool { return slices.Contains(strings.Split(configTypes, ", "), name) }

// inferType returns the config type implied by a name's extension, or "text" if the extension is
// not a known type.
func inferType(name string) string {
	switch ext := strings.ToLower(strings.TrimPrefix(path.Ext(name), ".")); {
	case ext == "yml":
		return "yaml"
	case isConfigType(ext):
		return ext
	}
	return "text"
}

func configKey(c *Call, name string) client.ConfigKey {
	return client.ConfigKey{Namespace: c.Namespace, Group: cmp.Or(c.Group, defaultGroup), DataID: name}
}

// findConfigs lists the configs that match the NAME argument. A NAME without a wildcard matches as a
// substring, except with -o json or -o yaml, where it must match the whole name.
func findConfigs(ctx context.Context, c *Call) ([]client.Config, error) {
	k := client.ConfigKey{Namespace: c.Namespace, Group: c.Group, DataID: c.Arg(0)}
	format := Flag[string](c, "o")
	containing := k // the query that matches NAME as a substring
	if k.DataID != "" && !strings.Contains(k.DataID, "*") {
		containing.DataID = "*" + k.DataID + "*"
	}
	if format != "json" && format != "yaml" { // scripts rely on exact names in these formats
		k = containing
	}
	rows, err := c.Client.Configs(ctx, k)
	if err == nil && k != containing && c.command.verb() == "list" {
		if more, _ := c.Client.Configs(ctx, containing); len(more) > len(rows) { // best effort; only used for the note
			c.Notef("Note: with -o %s, NAME must match exactly, which omits %s; use '%s' to match substrings.", format, pluralize(int64(len(more)-len(rows)), "config"), containing.DataID)
		}
	}
	slices.SortFunc(rows, func(a, b client.Config) int {
		return cmp.Or(strings.Compare(a.DataID, b.DataID), strings.Compare(a.Group, b.Group))
	})
	return checkEmptyList(ctx, c, rows, err)
}

func listConfigs(ctx context.Context, c *Call) error {
	return printConfigs(ctx, c, findConfigs)
}

func searchConfigs(ctx context.Context, c *Call) error {
	if c.Args[0] == "" {
		return Usagef("TEXT must not be empty")
	}
	group := service.NewPattern(cmp.Or(c.Group, "*"))
	return printConfigs(ctx, c, func(ctx context.Context, c *Call) ([]client.Config, error) {
		rows, err := c.Client.SearchConfigs(ctx, c.Namespace, c.Args[0])
		return checkFilteredList(ctx, c, slices.DeleteFunc(rows, func(x client.Config) bool { return !group.Match(x.Group) }), err, configAccess)
	})
}

func printConfigs(ctx context.Context, c *Call, find func(context.Context, *Call) ([]client.Config, error)) error {
	return printList(ctx, c, find, "NAME\tGROUP\tTYPE\tMD5", func(x client.Config) []any { return []any{x.DataID, x.Group, x.Type, x.MD5} })
}

func openConfig(ctx context.Context, c *Call) (*document, error) {
	next := client.Config{ConfigKey: configKey(c, c.Args[0])}
	current, err := c.Client.Config(ctx, next.ConfigKey)
	if errors.Is(err, client.ErrNotFound) {
		current = &client.Config{MD5: client.Absent}
		next.Type = inferType(next.DataID)
	} else if err != nil {
		return nil, err
	}
	if c.isOn("masked") {
		m, err := serverMasker(ctx, c)
		if err != nil {
			return nil, err
		}
		current.Content = m.Hide(c.Args[0], current.Content).Shown
	}
	publish := func(ctx context.Context, text string) writeFunc {
		next.Content = text
		return func(opts client.Consent) error { return c.Client.ReplaceConfig(ctx, next, current.MD5, opts) }
	}
	return &document{
		text: current.Content, value: current, missing: err, suffix: "." + inferType(cmp.Or(path.Ext(next.DataID), "."+current.Type)),
		parse: func(ctx context.Context, text string) (string, error) {
			if err := checkContent(text); err != nil {
				return text, err
			}
			text, err := fillFromServer(ctx, c, current, next.DataID, text)
			if err != nil || c.flags.Lookup("skip-check") == nil { // "config diff" has no --skip-check and needs no validation
				return text, err
			}
			return text, validateOnServer(ctx, c, &client.Config{ConfigKey: next.ConfigKey, Content: text})
		},
		write: func(ctx context.Context, text string) error {
			if current.DataKey != "" {
				return errors.New("this config uses client-side encryption; publish it with the client that encrypted it")
			}
			return publish(ctx, text)(writeOptions(c))
		},
		preview: func(ctx context.Context, text string) (*service.Preview, error) {
			return optionalPreview(ctx, c, publish(ctx, text))
		},
	}, nil
}

func setConfig(ctx context.Context, c *Call) error {
	kind, md5 := Flag[string](c, "type"), Flag[string](c, "md5")
	if kind != "" && !isConfigType(kind) {
		return Usagef("--type must be one of %s, not %q", configTypes, kind)
	}
	text, err := readFile(ctx, c, c.Args[1])
	if err = cmp.Or(err, checkContent(text)); err != nil {
		return err
	}
	if err := checkNamespaceInUse(ctx, c, c.Namespace); err != nil { // the server accepts any namespace ID, as Nacos does
		return err
	}
	next := client.Config{ConfigKey: configKey(c, c.Args[0]), Content: text, Type: kind}
	if md5 != "" {
		_, err = c.Client.Config(ctx, next.ConfigKey) // fail if the config is missing; the server would create it
	} else if kind == "" {
		next.Type, err = typeIfNew(ctx, c, next.ConfigKey)
	}
	if err != nil {
		return err
	}
	if err := validateOnServer(ctx, c, &next); err != nil {
		return err
	}
	return publishConfig(ctx, c, next, md5)
}

func publishConfig(ctx context.Context, c *Call, next client.Config, md5 string) error {
	write := func(opts client.Consent) error { return c.Client.ReplaceConfig(ctx, next, cmp.Or(md5, "any"), opts) }
	if c.isOn("dry-run") {
		return runDryRun(c, write)
	}
	p, err := guardPreview(ctx, c, write)
	if err = cmp.Or(err, checkNotFailed(c, p)); err != nil {
		return err
	}
	noteWarnings(c, p)
	return c.reportSuccess(write(writeOptions(c)), "config %q published", next.DataID)
}

// typeIfNew returns the type implied by the name of a config that does not exist yet. It returns
// "", which leaves the type unset or unchanged, if the config exists, if the user may not read it,
// or if the implied type is text.
func typeIfNew(ctx context.Context, c *Call, k client.ConfigKey) (string, error) {
	if _, _, err := c.Client.Token(ctx); err != nil || inferType(k.DataID) == "text" {
		return "", err
	}
	switch _, err := c.Client.Config(ctx, k); {
	case errors.Is(err, client.ErrNotFound):
		return inferType(k.DataID), nil
	case errors.Is(err, client.ErrDenied): // the user may still have write permission
		return "", nil
	default:
		return "", err
	}
}

func deleteConfigs(ctx context.Context, c *Call) error {
	changes, err := planRemovals(ctx, c)
	if err != nil {
		return err
	}
	write := func(opts client.Consent) error {
		skipped, err := c.Client.Apply(ctx, c.Namespace, changes, opts)
		if len(skipped) > 0 {
			return Exitf(ExitConflict, "some configs were deleted, but these were skipped: %s", strings.Join(skipped, "; "))
		}
		return err
	}
	if !c.isOn("dry-run") {
		return removeConfigs(ctx, c, changes, write)
	}
	p, err := fetchPreview(c, write)
	if err != nil {
		return err
	}
	p.Action = "delete" // the server labels every change set "apply"
	return reportPreview(c, p)
}

// planRemovals returns a removal of the current version of each config that the arguments name.
func planRemovals(ctx context.Context, c *Call) (changes []client.Change, _ error) {
	var keys []client.ConfigKey
	for _, arg := range c.Args {
		group, name, err := splitName(c, arg)
		if err != nil {
			return nil, err
		}
		if k := (client.ConfigKey{Namespace: c.Namespace, Group: cmp.Or(group, defaultGroup), DataID: name}); !slices.Contains(keys, k) {
			keys = append(keys, k)
		}
	}
	configs, batchErr := readInBatches(ctx, c, keys, false, func(int) {})
	for i, k := range keys {
		if batchErr == nil && configs[i].DataID != "" {
			changes = append(changes, client.Change{Group: k.Group, DataID: k.DataID, Expect: configs[i].MD5, Remove: true})
			continue
		}
		now, err := c.Client.Config(ctx, k) // its error names the config
		if err != nil {                     // a mistyped name must not look like a successful deletion
			return nil, explainCanaryOnly(ctx, c, k, err)
		}
		changes = append(changes, client.Change{Group: k.Group, DataID: k.DataID, Expect: now.MD5, Remove: true})
	}
	return changes, nil
}

// explainCanaryOnly adds the next step to err if a config was not found, but has a canary version.
func explainCanaryOnly(ctx context.Context, c *Call, k client.ConfigKey, err error) error {
	if !errors.Is(err, client.ErrNotFound) {
		return err
	}
	if rollout, _ := c.Client.Rollouts().Config(ctx, k); rollout.Name != "" { // on failure, the original error is reported
		return fmt.Errorf(`%w (it has only a canary version, which "pharos rollout rollback" deletes)`, err)
	}
	return err
}

// removeConfigs calls write to delete several configs, or with --propose, --note or --confirm, so that they
// form one change. Otherwise, and if the server cannot apply a change set, it deletes the configs one by one,
// which works without a quorum and in a namespace that was never created.
func removeConfigs(ctx context.Context, c *Call, changes []client.Change, write writeFunc) error {
	if err := printWriteWarnings(ctx, c, write); err != nil {
		return err
	}
	subject := pluralize(int64(len(changes)), "config")
	if len(changes) == 1 {
		subject = fmt.Sprintf("config %q", changes[0].DataID)
	}
	if opts := writeOptions(c); opts.Propose || opts.Note != "" || opts.Confirm != "" {
		return c.reportSuccess(write(opts), "%s deleted", subject)
	}
	if len(changes) > 1 {
		if err := write(client.Consent{}); !errors.Is(err, client.ErrUnavailable) && !errors.Is(err, client.ErrNotFound) {
			return c.reportSuccess(err, "%s deleted", subject)
		}
	}
	for _, x := range withProgress(c, "Deleted", changes) {
		if err := c.Client.DeleteConfig(ctx, client.ConfigKey{Namespace: c.Namespace, Group: x.Group, DataID: x.DataID}, cmp.Or(x.Expect, "any"), client.Consent{}); err != nil {
			return err
		}
	}
	c.Notef("%s deleted", subject)
	return nil
}

func exportConfigs(ctx context.Context, c *Call) error {
	to := c.Args[0]
	all := c.isOn(allNamespacesFlagName)
	isDir := to != "-" && !strings.EqualFold(path.Ext(to), ".zip")
	switch {
	case all && isDir:
		return c.reportSuccess(exportAllNamespaces(ctx, c, to), "configs exported to %q", to)
	case all:
		return Usagef("a ZIP archive holds only one namespace; specify a directory with --all-namespaces")
	case !isDir && c.isOn("masked"):
		return Usagef("an archive with masks could not be imported; specify a directory with --masked")
	case isDir:
		t, err := exportTree(ctx, c)
		if err != nil {
			return err
		}
		return c.reportSuccess(createDir(to, t.write), "configs exported to %q", to)
	}
	zip, err := c.Client.ExportConfigs(ctx, c.Namespace, c.Group)
	if err != nil {
		return err
	}
	if to == "-" {
		return c.Printf("%s", zip)
	}
	return c.reportSuccess(atomicfile.Write(to, zip), "configs exported to %q", to)
}

// exportTree reads the configs of the namespace, and masks their secrets with --masked. A masked tree is
// meant to be applied, so it omits self-published configs, whose files would conflict with the next deployment.
func exportTree(ctx context.Context, c *Call) (fileTree, error) {
	t, err := readNamespace(ctx, c, c.Namespace)
	if err != nil || !c.isOn("masked") {
		return t, err
	}
	m, err := serverMasker(ctx, c)
	if err != nil {
		return nil, err
	}
	masked := fileTree{}
	var byLook secretList
	for name, content := range t {
		if !isSelfPublished(name) {
			hidden := m.Hide(name, content)
			masked[name] = hidden.Shown
			byLook.add(name, slices.DeleteFunc(hidden.Places, func(p mask.Place) bool { return p.Basis != mask.FromLook }))
		}
	}
	for _, note := range byLook.describe("Masked in namespace " + cmp.Or(c.Namespace, publicNamespace) + " only because the values look like secrets") {
		c.Notef("%s", note)
	}
	if skipped := len(t) - len(masked); skipped > 0 {
		c.Notef("Skipped %s in namespace %s that applications publish by themselves (MCP servers or Dubbo metadata).",
			pluralize(int64(skipped), "config"), cmp.Or(c.Namespace, publicNamespace))
	}
	return masked, nil
}

// exportAllNamespaces creates dir, with a subdirectory for each namespace that the user may read. If the server
// cannot list some namespace, it saves the others and fails.
func exportAllNamespaces(ctx context.Context, c *Call, dir string) error {
	var omitted int64
	err := createDir(dir, func(temp string) error {
		trees, err := findInAllNamespaces(ctx, c, func(ctx context.Context, c *Call) ([]fileTree, error) {
			t, err := exportTree(ctx, c)
			if errors.Is(err, client.ErrDenied) {
				c.Notef("Warning: skipped namespace %q: %v", c.Namespace, err)
			} else if err != nil {
				omitted++
			}
			return []fileTree{t}, err
		})
		for _, t := range trees {
			if !filepath.IsLocal(t.namespace) || filepath.Base(t.namespace) != t.namespace { // clients choose some IDs
				return fmt.Errorf("namespace %q cannot be saved under its ID as a directory; export each namespace with -n instead", t.namespace)
			}
			if err := createDir(filepath.Join(temp, t.namespace), t.row.write); err != nil {
				return fmt.Errorf("namespace %q: %w", t.namespace, err)
			}
		}
		return err
	})
	if err == nil && omitted > 0 {
		return fmt.Errorf("the export in %s is incomplete: it lacks %s that the server cannot list; see the warnings", dir, pluralize(omitted, "namespace"))
	}
	return err
}

func importConfigs(ctx context.Context, c *Call) error {
	if c.Group != "" {
		return Usagef("--group is not supported, because all groups in the archive are imported")
	}
	zip, err := readFile(ctx, c, c.Args[0])
	if err != nil {
		return err
	}
	ctx = c.withJobProgress(ctx, "Imported")
	var n client.Imported
	write := func(opts client.Consent) (err error) {
		n, err = c.Client.ImportConfigs(ctx, c.Namespace, []byte(zip), Flag[bool](c, "overwrite"), opts)
		return err
	}
	if c.isOn("dry-run") {
		return runDryRun(c, write)
	}
	p, err := guardPreview(ctx, c, write)
	if err = cmp.Or(err, checkNotFailed(c, p)); err != nil {
		return err
	}
	noteWarnings(c, p)
	if hasWarning(p, "invalid_syntax") && !skipsValidation(c) {
		return errors.New("nothing was imported, because the configs above have errors; correct them, or add --skip-check")
	}
	if err := checkEarlierSecrets(c, p); err != nil {
		return err
	}
	err = write(writeOptions(c))
	if c.reportSuccess(err, "%s imported", pluralize(int64(n.Written), "config")) != nil {
		return err
	}
	return c.Print(n, func() error {
		for _, file := range n.LeftOut {
			c.Notef("Skipped %s.", file.Name)
		}
		if Flag[bool](c, "overwrite") {
			for _, k := range n.SkippedConfigs {
				c.Notef("Skipped %s/%s, because another request changed it during the import.", k.Group, k.DataID)
			}
		}
		return c.Printf("%d written, %d skipped, %d not recognized\n", n.Written, n.Skipped, n.Unrecognized)
	})
}

package cli

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/keypaths"
)

func copyCommand() *Command {
	return &Command{
		Name: "config copy", Args: "NAME KEY...", Summary: "Copy keys into a config from another namespace or config", Run: copyKeys,
		Flags: combineFlags(changeRequestFlags, dryRunFlag, yesFlag, func(f *flag.FlagSet) {
			f.String("from", "", "`name` of the source config (default: NAME)")
			f.Bool("force", false, "also overwrite the secrets that no KEY names exactly")
			f.String("from-namespace", "", "namespace `ID` of the source config (default: the namespace of NAME)")
		}),
	}
}

// documentPrefix starts the paths in a YAML or properties file that has several documents.
var documentPrefix = regexp.MustCompile(`^#\d+\.`)

// matchesKey reports whether a pattern matches a whole key path, in any document. Like Spring, it
// ignores case, hyphens and underscores.
func matchesKey(pattern, path string) bool {
	fold := func(s string) string { return strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(s)) }
	p := service.NewPattern(fold(pattern))
	return path != "" && (p.Match(fold(path)) || p.Match(fold(documentPrefix.ReplaceAllString(path, ""))))
}

// isUnderKey reports whether a pattern matches a key path, or a map or list that contains it.
func isUnderKey(pattern, path string) bool {
	return matchesKey(pattern, path) || matchesKey(pattern+".*", path) || matchesKey(pattern+"[*", path)
}

// longestLiteral returns the longest part of a pattern that has no wildcard.
func longestLiteral(pattern string) string {
	return slices.MaxFunc(strings.Split(pattern, "*"), func(a, b string) int { return len(a) - len(b) })
}

func copyKeys(ctx context.Context, c *Call) error {
	source, target, err := readCopySides(ctx, c)
	if err != nil {
		return err
	}
	paths, err := pathsToCopy(ctx, c, source, target)
	if err != nil {
		return err
	}
	write := func(opts client.Consent) error { return c.Client.CopyKeys(ctx, source, target, paths, opts) }
	p := &service.Preview{Action: "copy", Namespace: cmp.Or(c.Namespace, publicNamespace), Effects: []service.Effect{}}
	if len(paths) > 0 {
		if p, err = fetchPreview(c, write); err != nil {
			return err
		}
	}
	if err := checkCopiedSecrets(c, p); err != nil {
		return err
	}
	if c.isOn("dry-run") {
		return reportPreview(c, p)
	}
	keys := pluralize(int64(len(paths)), "key")
	question := fmt.Sprintf("Copy %s from %s to %s on %s?", keys, qualifiedName(source.ConfigKey), qualifiedName(target.ConfigKey), c.Server)
	if err := confirmPreviews(ctx, c, question, p); err != nil {
		return err
	}
	if len(paths) > 0 {
		if err := c.reportSuccess(write(writeOptions(c)), "%s copied", keys); err != nil {
			return err
		}
	}
	return c.Print(p, func() error { return nil }) // the text was printed before the prompt
}

// checkCopiedSecrets fails if a parent key or a wildcard would overwrite a secret, because environments
// rarely share their passwords.
func checkCopiedSecrets(c *Call, p *service.Preview) error {
	for i := range p.Effects {
		for _, v := range cmp.Or(p.Effects[i].Values, &service.ValueChanges{}).Keys {
			isNamed := func(key string) bool { return !strings.Contains(key, "*") && matchesKey(key, v.Key) }
			if v.Secret && v.Action == "update" && !c.isOn("force") && !slices.ContainsFunc(c.Args[1:], isNamed) {
				return Exitf(ExitConflict, "nothing was written, because this would overwrite the secret %s; name only the keys to copy, or add --force", v.Key)
			}
		}
	}
	return nil
}

// confirmPreviews prints previews, and prompts for confirmation if they have effects. With -o or
// --propose, standard output is reserved for the result, so the previews go to standard error.
func confirmPreviews(ctx context.Context, c *Call, question string, previews ...*service.Preview) error {
	out := c.Stdout
	if Flag[string](c, "o") != "" || c.isOn("propose") {
		out = c.Stderr
	}
	for _, p := range previews {
		if _, err := fmt.Fprint(out, formatPreview(c, p)); err != nil {
			return err
		}
	}
	if !slices.ContainsFunc(previews, hasEffects) {
		return nil
	}
	return promptToConfirm(ctx, c, question)
}

func hasEffects(p *service.Preview) bool { return len(p.Effects) > 0 }

// readCopySides reads the source and the target. Each omitted part of the source's name is taken
// from the target.
func readCopySides(ctx context.Context, c *Call) (source, target *client.Config, _ error) {
	to := configKey(c, c.Args[0])
	group, name, err := splitName(&Call{}, Flag[string](c, "from")) // this group may differ from --group
	if err != nil {
		return nil, nil, err
	}
	from := client.ConfigKey{Namespace: cmp.Or(Flag[string](c, "from-namespace"), to.Namespace), Group: cmp.Or(group, to.Group), DataID: cmp.Or(name, to.DataID)}
	if qualifiedName(from) == qualifiedName(to) {
		return nil, nil, Usagef("name another config as the source, with --from-namespace or --from")
	}
	var sides [2]*client.Config
	for i, k := range []client.ConfigKey{from, to} {
		if sides[i], err = c.Client.Config(ctx, k); err != nil {
			return nil, nil, fmt.Errorf("%s: %w", qualifiedName(k), err)
		}
		sides[i].ConfigKey = k
	}
	return sides[0], sides[1], nil
}

// pathsToCopy returns the paths that the KEY arguments select, and whose values differ in the target.
func pathsToCopy(ctx context.Context, c *Call, source, target *client.Config) (paths []string, _ error) {
	patterns := c.Args[1:]
	differences, err := c.Client.CompareKeys(ctx, source, target)
	switch {
	case err != nil:
		return nil, err
	case differences.Locked != "":
		return patterns, nil // the server rejects the copy, and explains why
	case differences.Total > len(differences.Keys):
		return nil, fmt.Errorf(`the configs differ in more than %d keys; use "pharos config edit" instead`, len(differences.Keys))
	}
	for _, k := range differences.Keys {
		if k.Source != nil && slices.ContainsFunc(patterns, func(pattern string) bool { return isUnderKey(pattern, k.Path) }) {
			paths = append(paths, k.Path)
		}
	}
	for _, pattern := range patterns { // a mistyped key must not look like a key that is up to date
		hits := keypaths.Find(source.Type, source.DataID, source.Content, keypaths.Query{Key: longestLiteral(pattern)}, math.MaxInt32)
		known := append(mapSlice(hits, func(h keypaths.Hit) string { return h.Path }), paths...)
		if !slices.ContainsFunc(known, func(path string) bool { return isUnderKey(pattern, path) }) {
			return nil, Exitf(ExitNotFound, `%s has no key %q, so nothing was written; run "pharos config compare" to list the keys that differ`, qualifiedName(source.ConfigKey), pattern)
		}
	}
	return paths, nil
}

package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/mask"
)

const maxSuggestedKeys = 5

func replaceCommand() *Command {
	return &Command{
		Name: "config replace", Args: "[NAME...]", Summary: "Replace a value, such as a password, in all or the named configs", Run: replaceValues,
		Flags: combineFlags(changeRequestFlags, dryRunFlag, yesFlag, func(f *flag.FlagSet) {
			f.Bool(allNamespacesFlagName, false, "replace in all namespaces; separate the IDs for --confirm with commas")
			f.String("key", "", "replace only under this whole `key` (* is a wildcard); without an old value, set the key's value")
			f.String("old", "", "`value` to replace wherever it is a whole word")
			f.String("old-file", "", "read the old value from this `file`, or from standard input for -")
			f.String("new", "", "new `value`, as applications should receive it")
			f.String("new-file", "", "read the new value from this `file`, or from standard input for -, after the old value")
		}),
	}
}

// replacement is one run of "config replace". Its values may be secrets that the server does not
// recognize, so the command prints neither them nor any config content.
type replacement struct {
	key, oldValue, newValue string

	incomplete bool // the selected configs may keep the old value in places that the command cannot change
}

func (r *replacement) query() client.KeyQuery {
	return client.KeyQuery{Key: longestLiteral(r.key), Value: r.oldValue}
}

// conceal removes both values from a text that the server derived from config content.
func (r *replacement) conceal(text string) string {
	values := []string{r.oldValue, r.newValue}
	if len(r.newValue) > len(r.oldValue) { // one value may contain the other
		slices.Reverse(values)
	}
	for _, value := range values {
		if value != "" {
			text = strings.ReplaceAll(text, value, "…")
		}
	}
	return text
}

// replaceStep is the part of a replacement in one namespace, which is one request to the server.
type replaceStep struct {
	write   writeFunc
	preview *service.Preview
}

func replaceValues(ctx context.Context, c *Call) error {
	r, err := readReplacement(ctx, c)
	if err != nil {
		return err
	}
	matches, err := r.find(ctx, c)
	if err != nil {
		return err
	}
	steps, err := r.plan(ctx, c, matches)
	if err != nil {
		return err
	}
	previews := mapSlice(steps, func(s replaceStep) *service.Preview { return s.preview })
	if c.isOn("dry-run") {
		return reportReplacement(c, previews)
	}
	steps = slices.DeleteFunc(steps, func(s replaceStep) bool { return !hasEffects(s.preview) })
	if err := checkSteps(ctx, c, steps); err != nil {
		return err
	}
	if err := confirmPreviews(ctx, c, "Replace the value on "+c.Server+"?", previews...); err != nil {
		return err
	}
	changeRequests, err := runSteps(c, steps)
	if err == nil {
		err = printReplaced(c, previews, changeRequests)
	}
	if err == nil && r.incomplete {
		return Exitf(ExitConflict, "the replacement is incomplete, so configs may still contain the old value; see the warnings above")
	}
	return err
}

// printReplaced prints the change requests of a replacement or, if there are none, its previews.
func printReplaced(c *Call, previews []*service.Preview, changeRequests []client.ChangeRequest) error {
	if len(changeRequests) == 0 {
		return c.Print(oneOrAll(c, previews), func() error { return nil }) // the text was printed before the prompt
	}
	return c.Print(oneOrAll(c, changeRequests), func() error {
		return c.Printf("%s\n", strings.Join(mapSlice(changeRequests, func(d client.ChangeRequest) string { return Printable(d.ID) }), "\n"))
	})
}

// oneOrAll returns the results of all namespaces with --all-namespaces, and otherwise the only one.
func oneOrAll[T any](c *Call, results []T) any {
	if c.isOn(allNamespacesFlagName) {
		return results
	}
	return results[0]
}

func readReplacement(ctx context.Context, c *Call) (r *replacement, err error) {
	r = &replacement{key: strings.TrimSpace(Flag[string](c, "key"))}
	switch {
	case c.flagGiven("new") == c.flagGiven("new-file"):
		return nil, Usagef("specify the new value with either --new or --new-file")
	case c.flagGiven("old") && c.flagGiven("old-file"):
		return nil, Usagef("specify either --old or --old-file, but not both")
	case !c.flagGiven("key") && !c.flagGiven("old") && !c.flagGiven("old-file"):
		return nil, Usagef("select what to replace with --key, --old or --old-file")
	case c.flagGiven("key") && longestLiteral(r.key) == "":
		return nil, Usagef("--key must contain a name, such as db.password or '*.password'")
	}
	if r.oldValue, err = readValue(ctx, c, "old"); err != nil {
		return nil, err
	}
	if r.newValue, err = readValue(ctx, c, "new"); err != nil {
		return nil, err
	}
	if _, isTerminal := stdinTerminal(c); !isTerminal && (Flag[string](c, "old-file") == "-" || Flag[string](c, "new-file") == "-") {
		if rest, err := readLine(ctx, c); rest != "" || err != nil {
			return nil, cmp.Or(err, Usagef("standard input has too many lines; pass one line for each value, and add --yes to confirm"))
		}
	}
	return r, nil
}

// readValue returns the value of the flag --name or --name-file, or "" if neither is given. It
// rejects an empty value, which usually comes from an unset variable.
func readValue(ctx context.Context, c *Call, name string) (value string, err error) {
	_, isTerminal := stdinTerminal(c)
	switch file := Flag[string](c, name+"-file"); {
	case c.flagGiven(name):
		value = Flag[string](c, name)
	case !c.flagGiven(name + "-file"):
		return "", nil
	case file == "-" && isTerminal:
		value, err = readPassword(ctx, c, "Enter the "+name+" value")
	case file == "-":
		value, err = readLine(ctx, c)
	default:
		if value, err = readFile(ctx, c, file); err != nil {
			// The error would quote the path, which may be the value itself, passed to the wrong flag.
			return "", fmt.Errorf("cannot read the file of --%s-file: %w", name, cmp.Or(errors.Unwrap(err), err))
		}
	}
	value = strings.TrimRight(strings.TrimPrefix(value, "\ufeff"), "\r\n")
	if err == nil && value == "" {
		err = Usagef("the %s value is empty; check the variable, file or input that provides it", name)
	}
	return value, err
}

// find returns the config versions to change, with their selected hits.
func (r *replacement) find(ctx context.Context, c *Call) ([]client.KeyMatch, error) {
	namespace, scope := "", "any namespace"
	if !c.isOn(allNamespacesFlagName) {
		namespace = cmp.Or(c.Namespace, publicNamespace)
		scope = "namespace " + namespace
	}
	found, err := c.Client.FindKeys(ctx, namespace, searchPaths(c), r.query())
	if err != nil {
		return nil, err
	} else if found.Truncated {
		return nil, errors.New("the search reached its limit, so nothing was written; name fewer configs, search one namespace at a time, or use a longer key or old value")
	}
	// Configs that are named exactly must each have a match, which is checked below.
	selectsAny := len(c.Args) == 0 || slices.ContainsFunc(c.Args, func(name string) bool { return strings.Contains(name, "*") })
	if found.Masked > 0 && r.oldValue != "" {
		c.Notef("Warning: the secrets of %s were not searched, because you do not have permission to view them.", pluralize(int64(found.Masked), "config"))
		r.incomplete = selectsAny
	}
	if found.Unread > 0 {
		c.Notef("Warning: skipped %s with encrypted or unreadable content.", pluralize(int64(found.Unread), "config"))
		r.incomplete = selectsAny
	}
	var matches []client.KeyMatch
	var otherKeys []string
	for _, m := range found.Items {
		if !isSelectedConfig(c, m.ConfigKey) {
			continue
		}
		otherKeys = append(otherKeys, r.selectHits(c, &m)...)
		if len(m.Selected) > 0 {
			matches = append(matches, m)
		}
	}
	if len(matches) == 0 {
		_, err := checkFilteredList(ctx, c, matches, nil, configAccess)
		return nil, cmp.Or(err, Exitf(ExitNotFound, "no match in %s, so nothing was written; %s", scope, noMatchHint(c, otherKeys)))
	}
	for i, name := range c.Args { // do not quote the argument, which may be a misplaced value
		if !slices.ContainsFunc(matches, func(m client.KeyMatch) bool { return matchesConfig(name, m.ConfigKey) }) {
			return nil, Exitf(ExitNotFound, "no match in the config that argument %d names, so nothing was written; correct or remove that argument", i+1)
		}
	}
	return matches, nil
}

// searchPaths returns GROUP/NAME patterns that cover the selected configs, so that the matches in other
// configs do not count toward the limit of a search.
func searchPaths(c *Call) []string {
	names := c.Args
	if len(names) == 0 {
		names = []string{"*"}
	}
	return mapSlice(names, func(name string) string {
		if strings.Contains(name, "/") {
			return name
		}
		return cmp.Or(c.Group, "*") + "/" + name
	})
}

// matchesConfig reports whether a pattern of the form NAME or GROUP/NAME matches a config.
func matchesConfig(pattern string, k client.ConfigKey) bool {
	if strings.Contains(pattern, "/") {
		return service.NewPattern(pattern).Match(pathOf(k))
	}
	return service.NewPattern(pattern).Match(k.DataID)
}

func isSelectedConfig(c *Call, k client.ConfigKey) bool {
	isNamed := len(c.Args) == 0 || slices.ContainsFunc(c.Args, func(name string) bool { return matchesConfig(name, k) })
	return isNamed && service.NewPattern(cmp.Or(c.Group, "*")).Match(k.Group)
}

// selectHits sets m.Selected. The server finds every key that contains the search text, and a script
// cannot review that list, so only whole keys are selected. It returns the other keys.
func (r *replacement) selectHits(c *Call, m *client.KeyMatch) (otherKeys []string) {
	for i, h := range m.Hits {
		switch {
		case r.key != "" && h.Path != "" && !matchesKey(r.key, h.Path):
			otherKeys = append(otherKeys, r.conceal(documentPrefix.ReplaceAllString(h.Path, "")))
		case h.Fixed:
			c.Notef("Warning: skipped %s:%d, where the match is not a replaceable value; edit that config directly.", qualifiedName(m.ConfigKey), h.Line)
			r.incomplete = true
		default:
			m.Selected = append(m.Selected, i)
		}
	}
	return otherKeys
}

func noMatchHint(c *Call, otherKeys []string) string {
	keys := slices.Compact(slices.Sorted(slices.Values(otherKeys)))
	switch {
	case len(keys) > 0:
		return "--key must be a whole key or contain *; similar keys: " + strings.Join(keys[:min(len(keys), maxSuggestedKeys)], ", ")
	case c.isOn(allNamespacesFlagName):
		return "check the key and the old value"
	}
	return "check the key and the old value, or add --all-namespaces"
}

// plan previews the replacement in each namespace, so that the server has validated every change
// before the first is written.
func (r *replacement) plan(ctx context.Context, c *Call, matches []client.KeyMatch) (steps []replaceStep, _ error) {
	namespaces := mapSlice(matches, func(m client.KeyMatch) string { return m.Namespace })
	for _, namespace := range slices.Compact(namespaces) { // the server sorts the matches by namespace
		own := slices.DeleteFunc(slices.Clone(matches), func(m client.KeyMatch) bool { return m.Namespace != namespace })
		write := func(opts client.Consent) error {
			skipped, err := c.Client.ReplaceValues(ctx, namespace, r.query(), r.newValue, own, opts)
			if len(skipped) > 0 {
				return Exitf(ExitConflict, "these configs were skipped, and any others were changed: %s; run the command again", strings.Join(skipped, "; "))
			}
			return err
		}
		p, err := fetchPreview(c, write)
		if err != nil {
			return nil, fmt.Errorf("namespace %s: %w", namespace, err)
		}
		for i := range p.Effects {
			r.omitContent(&p.Effects[i], own)
		}
		steps = append(steps, replaceStep{write, p})
	}
	return steps, nil
}

// omitContent replaces the diff of an effect with the list of keys and lines that change. Masking
// the diff would not be enough, because content can hold a value in escaped or encoded form.
func (r *replacement) omitContent(e *service.Effect, matches []client.KeyMatch) {
	var keys []service.ValueChange
	if e.Values != nil { // unlike the hits, this includes the YAML aliases of a replaced value
		for _, v := range e.Values.Keys {
			keys = append(keys, service.ValueChange{Profile: r.conceal(v.Profile), Key: r.conceal(v.Key), Action: v.Action, Before: mask.Token, After: mask.NewToken})
		}
	}
	unlisted := cmp.Or(e.Values, &service.ValueChanges{}).Total - len(keys)
	hasValues := len(keys) > 0
	for _, m := range matches {
		if m.Group != e.Group || m.DataID != e.Name || m.Gray != e.Part {
			continue
		}
		for _, i := range m.Selected {
			if h := m.Hits[i]; h.Path == "" || !hasValues {
				keys = append(keys, service.ValueChange{Key: cmp.Or(r.conceal(h.Path), fmt.Sprint("line ", h.Line)), Action: "update", Before: mask.Token, After: mask.NewToken})
			}
		}
	}
	e.Before, e.After, e.SecretsDiffer, e.Truncated, e.Values = nil, nil, false, false, nil
	keys = slices.Compact(keys)
	if len(keys) > 0 {
		e.Values = &service.ValueChanges{Keys: keys, Total: len(keys) + unlisted}
	}
	for i := range e.Warnings {
		w := &e.Warnings[i]
		w.Message = r.conceal(w.Message)
		for name, text := range w.Params {
			w.Params[name] = r.conceal(text)
		}
	}
}

// reportReplacement implements --dry-run.
func reportReplacement(c *Call, previews []*service.Preview) error {
	if !c.isOn(allNamespacesFlagName) {
		return reportPreview(c, previews[0])
	}
	c.Notef(dryRunNote)
	err := c.Print(previews, func() error {
		return c.Printf("%s", strings.Join(mapSlice(previews, func(p *service.Preview) string { return formatPreview(c, p) }), ""))
	})
	if err == nil && slices.ContainsFunc(previews, hasEffects) {
		return ErrFindings
	}
	return err
}

// checkSteps fails if a namespace needs a flag that is missing. The server enforces the same policies,
// but only for each write, which would leave the earlier namespaces with the new value.
func checkSteps(ctx context.Context, c *Call, steps []replaceStep) error {
	if len(steps) < 2 {
		return nil
	}
	policies, err := c.Client.Protections(ctx)
	if err != nil {
		return err
	}
	opts := writeOptions(c)
	var protected []string
	for _, s := range steps {
		id := s.preview.Namespace
		switch {
		case s.preview.RequiresApproval && !opts.Propose:
			return fmt.Errorf("namespace %s requires approval, so nothing was written; add --propose, or select one namespace at a time with -n", id)
		case policies[id].Note && strings.TrimSpace(opts.Note) == "":
			return fmt.Errorf("namespace %s requires a note, so nothing was written; add --note", id)
		case policies[id].Protected:
			protected = append(protected, id)
		}
	}
	for _, id := range protected {
		if !slices.Contains(strings.Split(opts.Confirm, ","), id) {
			return fmt.Errorf("namespace %s is protected, so nothing was written; add --confirm %s", id, strings.Join(protected, ","))
		}
	}
	return nil
}

// runSteps writes one namespace after another, and stops at the first failure. With --propose, it
// returns the change requests.
func runSteps(c *Call, steps []replaceStep) (changeRequests []client.ChangeRequest, _ error) {
	for i, s := range steps {
		id := s.preview.Namespace
		err := s.write(writeOptions(c))
		switch e, proposed := errors.AsType[*client.ProposedError](err); {
		case proposed:
			e.Request.Changes, e.Request.Preview = nil, nil // both hold content
			changeRequests = append(changeRequests, e.Request)
			c.Notef("change request submitted for approval in namespace %s", id)
		case err != nil && len(steps) > 1:
			remaining := mapSlice(steps[i:], func(s replaceStep) string { return s.preview.Namespace })
			return nil, fmt.Errorf("namespace %s: %w; run the command again with -n for each of %s", id, err, strings.Join(remaining, ", "))
		case err != nil:
			return nil, err
		default:
			names := slices.Compact(mapSlice(s.preview.Effects, func(e service.Effect) string { return subjectName(e.Subject) }))
			c.Notef("value replaced in %s of namespace %s", pluralize(int64(len(names)), "config"), id)
		}
	}
	return changeRequests, nil
}

package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
)

func ruleCommands() []*Command {
	n := resourceKind{name: "rule", args: "NAME", description: "a traffic rule", writeFlags: changeRequestFlags, open: openRule, flags: func(f *flag.FlagSet) {
		f.String("kind", "", "rule `kind`, if it cannot be inferred from the name")
	}}
	presets, many := n, n
	many.writeFlags = consentFlags // no --propose: an import sends one request per rule
	presets.flags = combineFlags(n.flags, func(f *flag.FlagSet) {
		f.String("preset", "", "build the rule from the preset with this `name`; FILE contains the preset's inputs")
	})
	list := &Command{Name: "rule list", Args: "[NAME]", Summary: "List traffic rules, optionally filtered by name", Flags: allNamespacesFlag, Run: listRules}
	return []*Command{
		list, n.getCommand(), presets.setCommand(), n.editCommand(), presets.diffCommand(),
		{Name: "rule delete", Args: "NAME", Summary: "Delete a traffic rule", Flags: combineFlags(n.flags, changeRequestFlags), Run: deleteRule},
		watchCommand("config", n.getCommand(), list),
		n.exportCommand(func(ctx context.Context, c *Call) ([]exportItem[any], error) {
			all, err := findRules(ctx, c)
			return mapSlice(all, func(r client.ListedRule) exportItem[any] {
				return exportItem[any]{Name: r.DataID, Group: r.Group, Kind: r.Kind}
			}), err
		}),
		many.importCommand(),
		{Name: "rule presets", Summary: "List rule presets and their inputs", Run: listPresets},
	}
}

func findRules(ctx context.Context, c *Call) ([]client.ListedRule, error) {
	all, err := c.Client.Rules().List(ctx, c.Namespace, c.Arg(0))
	return checkFilteredList(ctx, c, slices.DeleteFunc(all, func(r client.ListedRule) bool { return c.Group != "" && r.Group != c.Group }), err, configAccess)
}

func listRules(ctx context.Context, c *Call) error {
	return printList(ctx, c, findRules, "NAME\tGROUP\tKIND\tENABLED\tPROBLEMS", func(r client.ListedRule) []any {
		return []any{r.DataID, r.Group, r.Kind, !r.Disabled, r.Problems}
	})
}

// readRule reads a rule, looking up its group if none is given. There is no default group, because
// a rule in a group that its client does not read would silently have no effect.
func readRule(ctx context.Context, c *Call) (k client.RuleKey, r client.Rule, err error) {
	k = client.RuleKey{ConfigKey: configKey(c, c.Args[0]), Kind: Flag[string](c, "kind")}
	if c.Group == "" {
		all, err := c.Client.Rules().List(ctx, c.Namespace, "")
		all = slices.DeleteFunc(all, func(r client.ListedRule) bool { return r.DataID != k.DataID })
		switch {
		case len(all) == 0:
			return k, r, cmp.Or(err, fmt.Errorf("rule %q %w; to create it, specify --group, such as SENTINEL_GROUP or dubbo", k.DataID, client.ErrNotFound))
		case len(all) > 1:
			return k, r, Usagef("rule %q exists in several groups; select one with --group", k.DataID)
		}
		k.Group = all[0].Group
	}
	r, err = c.Client.Rules().Get(ctx, k)
	return k, r, err
}

func missingRuleError(k client.RuleKey, r client.Rule) error {
	if r.MD5 != client.Absent {
		return nil
	}
	return fmt.Errorf("rule %s in group %s: %w", k.DataID, k.Group, client.ErrNotFound)
}

func openRule(ctx context.Context, c *Call) (*document, error) {
	k, now, err := readRule(ctx, c)
	if err != nil {
		return nil, err
	}
	if now.Unreadable != "" {
		return nil, fmt.Errorf("%s: %s; fix it with \"pharos config edit\"", k.DataID, now.Unreadable)
	}
	preset := ""
	if c.flagGiven("preset") {
		preset = Flag[string](c, "preset")
	}
	var next client.Rule
	text, err := toYAML(now.Value)
	return &document{
		text: text, value: now.Value, suffix: ".yaml", missing: missingRuleError(k, now),
		parseStructured: func(ctx context.Context, from sourceFile) (_ string, err error) {
			if strings.HasSuffix(k.DataID, ".MESHAPPRULE") {
				from = meshRuleAsList(from)
			}
			next, err = previewRule(from, func(value json.RawMessage) (client.Rule, error) {
				return c.Client.Rules().Preview(ctx, k, value, preset)
			})
			if err != nil {
				return "", err
			}
			return toYAML(next.Value)
		},
		write: func(ctx context.Context, _ string) error {
			return c.Client.Rules().Publish(ctx, k, next.Value, now.MD5, writeOptions(c))
		},
	}, err
}

func deleteRule(ctx context.Context, c *Call) error {
	k, now, err := readRule(ctx, c)
	if err = cmp.Or(err, missingRuleError(k, now)); err != nil {
		return err
	}
	return c.reportSuccess(c.Client.Rules().Remove(ctx, k, now.MD5, writeOptions(c)), "rule %q deleted", k.DataID)
}

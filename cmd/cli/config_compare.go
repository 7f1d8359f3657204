package cli

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/cmd/client"
)

const maxSuggestedConfigs = 5

func compareFlags(f *flag.FlagSet) {
	f.String("with-namespace", "", "namespace `ID` of the second config (default: the namespace of the first)")
}

// configVersions holds the main version and the canary versions of a config.
type configVersions struct {
	Content, MD5 string
	Gray         []struct{ Name, Content string }
}

func configParams(k client.ConfigKey) url.Values {
	return url.Values{"namespaceId": {k.Namespace}, "groupName": {k.Group}, "dataId": {k.DataID}}
}

func qualifiedName(k client.ConfigKey) string {
	return cmp.Or(k.Namespace, publicNamespace) + "/" + pathOf(k)
}

// readConfigVersions reads a config. If masked is set, a server that masks secrets does so even for
// a user who may reveal them.
func readConfigVersions(ctx context.Context, c *Call, k client.ConfigKey, masked bool) (configVersions, error) {
	params := configParams(k)
	if masked {
		params.Set("masked", "true")
	}
	v, err := client.Do[configVersions](ctx, c.Client, http.MethodGet, "/v3/console/ext/config", params)
	if err != nil {
		err = fmt.Errorf("%s: %w", qualifiedName(k), err)
	}
	return v, err
}

// comparedKey is a key whose value differs between the first config (Source) and the second config
// (Target). A value is nil if the config lacks the key.
type comparedKey struct {
	Path    string  `json:"path"`
	Source  *string `json:"source"`
	Target  *string `json:"target"`
	Profile string  `json:"profile,omitempty"`
}

func compareConfigs(ctx context.Context, c *Call) error {
	first := configKey(c, c.Args[0])
	second, err := secondConfig(ctx, c, first)
	if err != nil {
		return err
	}
	var sides [2]configVersions
	for i, k := range []client.ConfigKey{first, second} {
		if sides[i], err = readConfigVersions(ctx, c, k, !c.isOn(secretsFlagName)); err != nil {
			return err
		}
	}
	d, err := newDiffer(ctx, c)
	if err != nil {
		return err
	}
	keys, diff := []comparedKey{}, d.between(qualifiedName(first), qualifiedName(second), sides[0].Content, sides[1].Content)
	differs := diff != "" || sides[0].MD5 != sides[1].MD5
	if differs {
		if keys, err = compareKeys(ctx, c, first, second, sides[0].MD5); err != nil {
			return err
		}
	}
	err = c.Print(map[string]any{"keys": keys, "diff": diff}, func() error {
		if len(keys) == 0 {
			return c.Printf("%s", escapeControls(diff))
		}
		missing := new("(not set)")
		return cmp.Or(
			Table(c, keys, "KEY\tFIRST\tSECOND", func(k comparedKey) []any {
				return []any{keyInProfile(k.Path, k.Profile), *cmp.Or(k.Source, missing), *cmp.Or(k.Target, missing)}
			}),
			c.Printf("\n%s", escapeControls(diff)),
		)
	})
	if err == nil && differs {
		return ErrFindings
	}
	return err
}

// secondConfig returns the config to compare first with. Each omitted part of its name is taken
// from first.
func secondConfig(ctx context.Context, c *Call, first client.ConfigKey) (client.ConfigKey, error) {
	group, name, err := splitName(&Call{}, c.Arg(1)) // this group may differ from --group
	k := client.ConfigKey{Namespace: cmp.Or(Flag[string](c, "with-namespace"), first.Namespace), Group: cmp.Or(group, first.Group), DataID: cmp.Or(name, first.DataID)}
	switch {
	case err != nil:
		return k, err
	case qualifiedName(k) == qualifiedName(first):
		return k, Usagef("name a different config to compare with, or add --with-namespace%s", siblingHint(ctx, c, first))
	}
	return k, checkNamespaceInUse(ctx, c, k.Namespace)
}

// siblingHint suggests configs whose names differ from k only in the profile or the group, such as
// app-prod.yml for app-dev.yml. It returns "" if it finds none.
func siblingHint(ctx context.Context, c *Call, k client.ConfigKey) string {
	stem := strings.TrimSuffix(k.DataID, path.Ext(k.DataID))
	if i := strings.LastIndexAny(stem, "-_"); i > 0 {
		stem = stem[:i]
	}
	rows, _ := c.Client.Configs(ctx, client.ConfigKey{Namespace: k.Namespace, DataID: stem + "*"}) // best effort; only used for the hint
	names := slices.DeleteFunc(mapSlice(rows, func(x client.Config) string { return pathOf(x.ConfigKey) }), func(name string) bool { return name == pathOf(k) })
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return "; similar configs: " + strings.Join(names[:min(len(names), maxSuggestedConfigs)], ", ")
}

// compareKeys returns the keys that differ between two configs, and notes what was not compared.
func compareKeys(ctx context.Context, c *Call, first, second client.ConfigKey, firstMD5 string) ([]comparedKey, error) {
	params := configParams(second)
	params.Set("sourceNamespaceId", cmp.Or(first.Namespace, publicNamespace))
	params.Set("sourceGroupName", first.Group)
	params.Set("sourceDataId", first.DataID)
	r, err := client.Do[struct {
		Keys              []comparedKey
		Total             int
		Locked, SourceMD5 string
		WithoutSecrets    struct {
			Keys  []comparedKey
			Total int
		}
	}](ctx, c.Client, http.MethodGet, "/v3/console/ext/keys/compare", params)
	switch {
	case err != nil:
		return nil, err
	case r.Locked == "secrets":
		r.Keys, r.Total = append(r.Keys, r.WithoutSecrets.Keys...), r.WithoutSecrets.Total
		c.Notef("Secrets that you do not have permission to view are not compared.")
	case r.Locked != "" && r.Total == 0:
		c.Notef("Compared as text only: comparing keys requires valid YAML, JSON or properties, with the same format on both sides.")
	case firstMD5 != "" && r.SourceMD5 != firstMD5:
		r.Keys, r.Total = []comparedKey{}, 0
		c.Notef("Compared as text only: the first config has just changed.")
	case r.Total == 0:
		c.Notef("All keys have the same values.")
	}
	if r.Total > len(r.Keys) {
		c.Notef("Showing %d of %d differing keys.", len(r.Keys), r.Total)
	}
	return r.Keys, nil
}

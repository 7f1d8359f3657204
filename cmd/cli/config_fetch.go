package cli

import (
	"context"
	"fmt"

	"github.com/pharos-registry/pharos/cmd/client"
)

// listedConfigs holds the configs of a namespace by GROUP/NAME. A config has no content until it is downloaded.
type listedConfigs map[string]*client.Config

// listConfigsByPath lists a namespace's configs, filtered by --group.
func listConfigsByPath(ctx context.Context, c *Call, namespace string) (listedConfigs, error) {
	rows, err := c.Client.Configs(ctx, client.ConfigKey{Namespace: namespace, Group: c.Group})
	all := listedConfigs{}
	for _, row := range rows {
		if c.Group == "" || row.Group == c.Group { // the API treats the group as a pattern
			all[pathOf(row.ConfigKey)] = &row
		}
	}
	return all, err
}

// download reads the content of the configs that wanted selects.
func (l listedConfigs) download(ctx context.Context, c *Call, namespace string, wanted func(*client.Config) bool) error {
	var keys []client.ConfigKey
	for _, name := range sortedKeys(l, fileTree{}) {
		if row := l[name]; wanted(row) {
			keys = append(keys, client.ConfigKey{Namespace: namespace, Group: row.Group, DataID: row.DataID})
		}
	}
	progress := c.newProgress("Read")
	all, err := readInBatches(ctx, c, keys, false, func(done int) { progress.report(done, len(keys)) })
	for i := range all {
		if all[i].DataID == "" {
			return fmt.Errorf("config %s in group %s: %w", keys[i].DataID, keys[i].Group, client.ErrNotFound)
		}
		l[pathOf(keys[i])] = &all[i]
	}
	return err
}

// content returns the downloaded content of a config, or "".
func (l listedConfigs) content(name string) string {
	if row := l[name]; row != nil {
		return row.Content
	}
	return ""
}

// readInBatches reads configs of one namespace, and returns the zero Config for each that does not exist.
func readInBatches(ctx context.Context, c *Call, keys []client.ConfigKey, masked bool, report func(done int)) (all []client.Config, _ error) {
	for len(all) < len(keys) {
		report(len(all))
		batch, err := c.Client.ReadConfigs(ctx, keys[len(all):], masked)
		if err != nil {
			return nil, err
		}
		all = append(all, batch...)
	}
	return all, nil
}

// fetchConfigs lists a namespace's configs, filtered by --group and keyed by GROUP/NAME. It
// downloads content only for the configs that wanted selects.
func fetchConfigs(ctx context.Context, c *Call, namespace string, wanted func(*client.Config) bool) (map[string]*client.Config, error) {
	all, err := listConfigsByPath(ctx, c, namespace)
	if err != nil {
		return nil, err
	}
	return all, all.download(ctx, c, namespace, wanted)
}

func readNamespace(ctx context.Context, c *Call, namespace string) (fileTree, error) {
	all, err := fetchConfigs(ctx, c, namespace, func(*client.Config) bool { return true })
	t := fileTree{}
	for name, x := range all {
		t[name] = x.Content
	}
	return t, err
}

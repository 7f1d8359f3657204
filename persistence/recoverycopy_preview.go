package persistence

import (
	"context"
	"slices"
)

// Preview returns the keys of the recovery copy's documents of one kind, and the number of persistent
// instances of each service. It neither locks nor writes anything.
func (c *RecoveryCopy) Preview(ctx context.Context, kind string) (keys []string, instances map[ServiceKey]int, _ error) {
	head, err := c.readHeader(ctx)
	if err != nil {
		return nil, nil, err
	}
	rows, err := c.peekRows(ctx, head)
	if err != nil {
		return nil, nil, err
	}
	instances = map[ServiceKey]int{}
	for _, row := range rows {
		table, cols, values, err := parseCopyRow(row)
		if err != nil {
			return nil, nil, err
		}
		text := make(map[string]string, len(cols))
		for i, col := range cols {
			text[col], _ = values[i].(string)
		}
		switch {
		case table == "pharos_instance":
			instances[ServiceKey{text["namespace"], text["grp"], text["name"]}]++
		case table == "pharos_documents" && text["kind"] == kind && text["state"] == "current":
			keys = append(keys, text["name"])
		}
	}
	return slices.Sorted(slices.Values(keys)), instances, nil
}

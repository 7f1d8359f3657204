package recoverycopy

import (
	"context"
	"errors"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/copyrow"
)

// Preview returns the keys of the recovery copy's documents of one kind, and the number of persistent
// instances of each service. It neither locks nor writes anything.
func (c *Copy) Preview(ctx context.Context, kind string) (keys []string, instances map[persistence.ServiceKey]int, _ error) {
	head, err := c.readHeader(ctx)
	if err != nil {
		return nil, nil, err
	}
	rows, err := c.peekRows(ctx, head)
	if err != nil {
		return nil, nil, err
	}
	instances = map[persistence.ServiceKey]int{}
	for _, row := range rows {
		table, cols, values, err := copyrow.Parse(row)
		if err != nil {
			return nil, nil, err
		}
		text := make(map[string]string, len(cols))
		for i, col := range cols {
			text[col], _ = values[i].(string)
		}
		switch {
		case table == "pharos_instance":
			instances[persistence.ServiceKey{Namespace: text["namespace"], Group: text["grp"], Name: text["name"]}]++
		case table == "pharos_documents" && text["kind"] == kind && text["state"] == "current":
			keys = append(keys, text["name"])
		}
	}
	return slices.Sorted(slices.Values(keys)), instances, nil
}

// RehearseBegin fails where [Copy.Begin] would fail, but restores nothing.
func (c *Copy) RehearseBegin(ctx context.Context) error {
	if blank, err := c.embedded.Blank(ctx); err != nil || !blank {
		return err
	}
	head, err := c.readHeader(ctx)
	if err != nil || head.Owner == "" {
		return err
	}
	_, unreadable := c.peekRows(ctx, head)
	if !errors.Is(unreadable, errCopySealed) {
		return unreadable
	}
	if _, err := c.awaitWriterDeath(ctx, head); errors.Is(err, errCopyModified) {
		return nil // the server starts empty beside a running holder
	}
	return unreadable
}

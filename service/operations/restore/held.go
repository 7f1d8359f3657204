package restore

import (
	"context"

	"github.com/pharos-registry/pharos/persistence"
)

// addHeld adds the configs that are served although they have vanished from the external database.
func (st state) addHeld(ctx context.Context, db *persistence.DB, tenant string) error {
	for _, k := range db.Missing().Configs {
		if k.Tenant != tenant || st[configKey(k)].row != nil {
			continue
		}
		c, grays, err := db.HeldConfig(ctx, k)
		if err != nil {
			return err
		} else if c == nil {
			continue
		}
		c.Content = ""
		it := newItem(c)
		it.held = true
		st[configKey(k)] = it
		for _, g := range grays {
			g.Content = ""
			st[Key{kindGray, g.Group, g.DataID, g.Name}] = newItem(&g)
		}
	}
	return nil
}

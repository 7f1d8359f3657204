package persistence

import (
	"context"
	"database/sql"
)

// connectForeign is connect for the database of another server: it only reads.
func connectForeign(ctx context.Context, s *dataSource) (*connected, error) {
	lay, made, err := mysqlLayout(ctx, s.g, s.loc)
	if err != nil {
		return nil, translateMySQL(err)
	}
	if !made {
		return nil, reason("it has no tables of Nacos: check the name of the database")
	}
	// In 3.x each config under "" has a twin under "public". If one has none, this is an older
	// database in which a client has used "public" as the id of a namespace.
	const single = "SELECT 1 FROM config_info c LEFT JOIN config_info p ON p.data_id = c.data_id AND p.group_id = c.group_id" +
		" AND p.tenant_id = 'public' WHERE c.tenant_id = '' AND p.id IS NULL LIMIT 1"
	err = runQuery(ctx, s.g.Statement.ConnPool, single, nil, func(*sql.Rows) error {
		lay.public = ""
		return nil
	})
	return &connected{s, lay}, translateMySQL(err)
}

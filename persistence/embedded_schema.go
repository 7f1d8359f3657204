package persistence

import (
	"embed"
	"fmt"
	"io/fs"
	"strings"

	"gorm.io/gorm"
)

//go:embed schema/*.sql
var schemas embed.FS

// migrateSchema upgrades an SQLite file to the latest schema. It runs each schema/sqlite-NNN-*.sql
// file once, in name order, and records the number of the last one in user_version.
func migrateSchema(g *gorm.DB) error {
	version, files, err := schemaVersion(g)
	if err != nil {
		return err
	}
	for i := version; i < len(files); i++ {
		sql, err := schemas.ReadFile(files[i])
		if err != nil {
			return err
		}
		err = g.Transaction(func(tx *gorm.DB) error {
			for stmt := range strings.SplitSeq(string(sql), ";\n") {
				if strings.TrimSpace(stmt) == "" {
					continue
				}
				if err := tx.Exec(stmt).Error; err != nil {
					return err
				}
			}
			return tx.Exec(fmt.Sprintf("PRAGMA user_version = %d", i+1)).Error
		})
		if err != nil {
			return fmt.Errorf("%s: %w", files[i], err)
		}
	}
	return g.Exec(createHistoryTenantIndex).Error
}

// createHistoryTenantIndex speeds up queries for a namespace's latest changes. It does not increase
// the schema version, because earlier releases maintain the index automatically and must accept
// this file's snapshots during a rolling upgrade.
const createHistoryTenantIndex = "CREATE INDEX IF NOT EXISTS idx_his_tenant ON his_config_info (tenant_id)"

// schemaVersion returns the schema version of an SQLite file and the list of all migration files.
// It fails if the version is newer than this build supports.
func schemaVersion(g *gorm.DB) (version int, files []string, err error) {
	if files, err = fs.Glob(schemas, "schema/sqlite-*.sql"); err != nil { // the result is sorted
		return 0, nil, err
	}
	if err = g.Raw("PRAGMA user_version").Scan(&version).Error; err != nil {
		return 0, nil, err
	}
	if version > len(files) {
		return 0, nil, fmt.Errorf("the database has schema version %d, but this Pharos version supports only up to %d; upgrade Pharos", version, len(files))
	}
	return version, files, nil
}

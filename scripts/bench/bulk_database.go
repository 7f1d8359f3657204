package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence/textutil"
)

// measureFloor inserts the rows of an import directly, with one transaction for each batch. It uses copies of the
// tables, which the server does not read.
func (r *bulkRun) measureFloor(ctx context.Context, files bulkFiles) error {
	const batchSize = 64
	if r.site.database == nil {
		return nil
	}
	statements := []string{}
	for batch := range slices.Chunk(files, batchSize) {
		var rows []string
		for _, f := range batch { // generated files contain no quote or backslash
			rows = append(rows, fmt.Sprintf("(0, '%s', 'DEFAULT_GROUP', 'floor%d', '%s', '%s', NOW(), NOW())", f.name, r.namespaces, f.content, textutil.MD5(f.content)))
		}
		values := " (id, data_id, group_id, tenant_id, content, md5, gmt_create, gmt_modified) VALUES " + strings.Join(rows, ",")
		statements = append(statements, "BEGIN; INSERT INTO floor_configs"+values+"; INSERT INTO floor_history"+values+"; COMMIT")
	}
	err := r.site.database.execute(ctx, "CREATE TABLE IF NOT EXISTS floor_configs LIKE config_info", "CREATE TABLE IF NOT EXISTS floor_history LIKE his_config_info",
		"ALTER TABLE floor_configs ALTER encrypted_data_key SET DEFAULT ''", "ALTER TABLE floor_history ALTER encrypted_data_key SET DEFAULT ''")
	return errors.Join(err, r.measure(ctx, bulkFloor, func() error { return r.site.database.execute(ctx, statements...) }))
}

// measureStorageCommands loads the same data into the empty database with each offline command. It stops the server.
func (r *bulkRun) measureStorageCommands(ctx context.Context) error {
	r.site.nodes[0].kill()
	database := strings.Fields(r.site.database.args)
	empty := []string{"DROP DATABASE nacos; CREATE DATABASE nacos DEFAULT CHARACTER SET utf8mb4; USE nacos"}
	return withTempDir(func(dir string) error {
		source, err := r.openFilled(ctx, dir, "stored", springConfigs(r.n, 0))
		if err != nil {
			return err
		}
		err = errors.Join( // a backup requires an administrator
			callOnce(ctx, source.host, post(source.host, "/v1/auth/users/admin", url.Values{"password": {benchPassword}})),
			r.command(ctx, dir, "backup", "save", "backup.zip", "--server", source.base, "--user", "nacos"),
		)
		source.stop()
		for round := 0; round < r.rounds && err == nil; round++ {
			restore := slices.Concat([]string{"storage", "restore", "backup.zip", "--data", filepath.Join(dir, fmt.Sprint("restored", round))}, database)
			migrate := slices.Concat([]string{"storage", "migrate", "--again", "--data", source.data}, database)
			err = errors.Join(
				r.site.database.execute(ctx, empty...), r.measure(ctx, bulkStorageRestore, func() error { return r.command(ctx, dir, restore...) }),
				r.site.database.execute(ctx, empty...), r.measure(ctx, bulkStorageMigrate, func() error { return r.command(ctx, dir, migrate...) }),
			)
		}
		return err
	})
}

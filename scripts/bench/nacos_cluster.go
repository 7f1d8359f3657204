package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// deployNacosCluster starts three Nacos nodes that enforce authentication, on an empty database.
func (b *bench) deployNacosCluster(ctx context.Context, db *database) (*deployment, error) {
	database, err := b.prepareForNacos(ctx, db)
	if err != nil {
		return nil, err
	}
	ports, members, err := clusterPorts()
	if err != nil {
		return nil, err
	}
	options := append(strings.Fields(clusterHeap), "-Dnacos.member.list="+members,
		"-Dnacos.core.auth.enabled=true", "-Dnacos.core.auth.server.identity.key=bench", "-Dnacos.core.auth.server.identity.value="+rand.Text(),
		"-Dnacos.core.auth.plugin.nacos.token.secret.key="+base64.StdEncoding.EncodeToString([]byte(rand.Text()+rand.Text())))
	options = append(options, database...)
	nodes, stop, err := startNodes(func(i int) (*target, error) { return b.nacosNode(ctx, ports[i], options...) })
	if err != nil {
		return nil, err
	}
	return prepareJVMs(ctx, &deployment{nodes: nodes, stop: stop})
}

// prepareForNacos creates the Nacos tables in an empty database, and returns the JVM options that select it.
func (b *bench) prepareForNacos(ctx context.Context, db *database) ([]string, error) {
	schema, err := os.ReadFile(filepath.Join(b.nacosDir, "conf", "mysql-schema.sql"))
	if err != nil {
		return nil, fmt.Errorf("read the Nacos schema: %w", err)
	}
	loading, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if _, err := db.client.ExecContext(loading, string(schema)); err != nil {
		return nil, fmt.Errorf("load the Nacos schema: %w", err)
	}
	return strings.Fields(strings.ReplaceAll(db.args, "--set ", "-D")), nil // Pharos uses the setting names of Nacos
}

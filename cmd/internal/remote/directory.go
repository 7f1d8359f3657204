package remote

import (
	"archive/zip"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/operations/replication"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// maxExportBytes limits the size of one table, or the total uncompressed size of all archives,
// because they are held in memory.
const maxExportBytes = 1 << 30

var errExportTooLarge = errors.New("export is larger than 1 GB; migrate it in parts, or migrate from the running server")

// export holds the records read from an export directory.
type export struct {
	records           map[transfer.Key]transfer.Record
	history           map[transfer.Key][]*transfer.Version // newest first
	uncompressedBytes int
}

func openDirectory(dir string) (*replication.Side, error) {
	e := &export{records: map[transfer.Key]transfer.Record{}, history: map[transfer.Key][]*transfer.Version{}}
	side := &replication.Side{Source: e, Name: "export", Partial: true, Limits: []string{noServicesLimit}}
	if _, err := os.Stat(filepath.Join(dir, "columns.csv")); err == nil {
		side.Product, side.Kinds = "Derby tables", slices.DeleteFunc(transfer.Durable(), transfer.Kind.IsNaming)
		return side, e.readDerby(dir)
	}
	side.Product, side.Kinds = "zip files", []transfer.Kind{transfer.Namespace, transfer.Config}
	side.Lacks = []string{"namespaceName", "namespaceDesc", "config_tags", "use", "effect", "schema"}
	side.Limits = append(side.Limits, "config history, config rollouts, namespace names, users, roles and permissions: zip exports do not contain them")
	public, _ := fs.Glob(os.DirFS(dir), "*.zip") // the patterns are valid
	others, _ := fs.Glob(os.DirFS(dir), "*/*.zip")
	for _, name := range append(public, others...) {
		namespace := ""
		if path.Dir(name) != "." {
			namespace = config.Namespace(path.Dir(name))
		}
		if err := e.readZip(filepath.Join(dir, name), namespace); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	if len(e.records) == 0 {
		return nil, errors.New("no data found; the source must be http://HOST:8848/nacos, jdbc:mysql://HOST/DATABASE, jdbc:postgresql://HOST/DATABASE, or a directory that contains NAMESPACE/*.zip or exported Derby tables (see docs/migration.md)")
	}
	return side, nil
}

func (e *export) readZip(name, namespace string) error {
	z, err := zip.OpenReader(name)
	if err != nil {
		return err
	}
	defer func() { _ = z.Close() }() // read-only
	for _, f := range z.File {
		e.uncompressedBytes += int(min(f.UncompressedSize64, maxExportBytes))
		if e.uncompressedBytes >= maxExportBytes {
			return errExportTooLarge
		}
	}
	all, err := config.ReadArchive(&z.Reader, namespace, maxExportBytes)
	for _, p := range all {
		k, text := transfer.ConfigKey(p.Key), transfer.Text
		r := transfer.Record{
			"content": p.Content, "encryptedDataKey": p.EncryptedKey, "type": p.NewType, "appName": text(p.AppName), "desc": text(p.Desc),
			"config_tags": text(p.Tags), "use": text(p.Use), "effect": text(p.Effect), "schema": text(p.Schema),
		}
		if old := e.records[k]; old != nil && old.Digest() != r.Digest() {
			return fmt.Errorf("another zip file contains a different version of %s; keep only one version", k)
		}
		e.records[k] = r
	}
	if namespace != "" {
		e.records[transfer.Key{Kind: transfer.Namespace, Namespace: namespace}] = transfer.Record{"namespaceName": namespace}
	}
	return err
}

func (e *export) Namespaces(context.Context) (all []string, _ error) {
	for k := range e.records {
		all = append(all, k.Namespace)
	}
	return all, nil
}

func (e *export) List(context.Context, []string, []transfer.Kind) (all []transfer.Entry, _ error) {
	for k := range e.records {
		all = append(all, transfer.Entry{Key: k, Stamp: "exported"})
	}
	return all, nil
}

func (e *export) Get(_ context.Context, k transfer.Key) (transfer.Record, error) {
	return e.records[k], nil
}

func (e *export) History(_ context.Context, k transfer.Key) ([]transfer.Version, error) {
	return transfer.Newest(e.history[k], func(v *transfer.Version) (*transfer.Version, error) { return v, nil })
}

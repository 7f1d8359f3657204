package persistence

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/ncruces/go-sqlite3"

	"github.com/pharos-registry/pharos/persistence/internal/pagesum"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

// ChecksumSuffix is appended to the path of an embedded database to name its checksum file. If that
// file is deleted, the next open accepts the database as it is.
const ChecksumSuffix = pagesum.Suffix

var (
	// ErrDamaged means that a file of an embedded database does not contain what was written to it.
	// The error that wraps it names the file.
	ErrDamaged = pagesum.ErrDamaged
	// ErrWrongDigest accompanies ErrDamaged if a config does not match its MD5 although its pages are
	// intact. The damage is then older than the checksums, so snapshots may have it too.
	ErrWrongDigest = errors.New("does not match its MD5")
)

// Damage returns a channel that receives the damage that reads find in an embedded database. It
// holds at most one error, and is meant for a single receiver.
func (d *DB) Damage() <-chan error { return d.file.damage }

func (d *sqliteDB) reportDamage(err error) {
	select {
	case d.damage <- err:
	default:
	}
}

// asDamage converts SQLite's error for a malformed file to ErrDamaged.
func asDamage(path string, err error) error {
	if errors.Is(err, sqlite3.NOTADB) || errors.Is(err, sqlite3.CORRUPT) {
		return fmt.Errorf("%s %w: %w", path, ErrDamaged, err)
	}
	return fmt.Errorf("open %s: %w", path, err)
}

// open verifies the file and opens its connections. Checksums that exist are always maintained.
func (d *sqliteDB) open() (err error) {
	_, statErr := os.Stat(d.path + ChecksumSuffix)
	hasChecksums := statErr == nil
	if d.checksums || hasChecksums {
		d.guard, err = pagesum.Open(d.path, d.reportDamage)
	}
	if err != nil && hasChecksums {
		return err
	} else if err != nil { // a full disk must not prevent an upgrade
		d.db.log.Warn("failed to create database checksums; will retry at next startup", "file", d.path, "error", err)
		if _, err := removeFile(d.path + ChecksumSuffix); err != nil {
			return err
		}
	}
	if err := d.openFile(d.path, d.syncCommits); err != nil {
		return err
	}
	// New checksums accept the file as it is, so Rehash must run again to accept its content too. A replica, which
	// does not sync its commits, leaves that decision to its cluster.
	needsRehash := d.guard != nil && d.guard.Fresh && d.syncCommits
	if !needsRehash || !d.write.Migrator().HasTable("pharos_documents") {
		return nil
	}
	if err := d.write.Exec("DELETE FROM pharos_documents WHERE kind = ? AND name = ?", KindStore, rehashedName).Error; err != nil {
		return errors.Join(asDamage(d.path, err), d.closeFile())
	}
	return nil
}

// Verify reads all pages of an embedded database, and hashes the content of all its configs and
// canary versions. Writes continue meanwhile.
func (d *DB) Verify(ctx context.Context) error {
	if err := d.file.verifyPages(ctx); err != nil {
		return err
	}
	if doc, err := d.StoreDocument(ctx, rehashedName); doc.Body == "" || err != nil {
		return err
	}
	for _, table := range []string{"config_info", "config_info_gray"} {
		for scan := (digestScan{table: table, after: -1, more: true}); scan.more; {
			wrong, err := scan.next(ctx, Image{d}.querier())
			if err != nil {
				return err
			}
			if len(wrong) > 0 {
				return d.wrongDigest(wrong[0].Key)
			}
		}
	}
	return nil
}

func (d *sqliteDB) verifyPages(ctx context.Context) (err error) {
	for chunk, more := int64(0), true; more && err == nil; chunk++ {
		err = firstErr(ctx.Err(), d.runExclusive(func() (err error) {
			more = d.guard != nil
			if more {
				more, err = d.guard.Scrub(chunk)
			}
			return err
		}))
	}
	return err
}

func (d *DB) wrongDigest(k ConfigKey) error {
	return fmt.Errorf("%s %w: the config %q (group %q, namespace %q) %w", d.file.path, ErrDamaged, k.DataID, k.Group, k.Tenant, ErrWrongDigest)
}

// verifiedText is Text for an embedded database. A mismatch is damage only after Rehash.
func (d *DB) verifiedText(ctx context.Context, q querier, k ConfigKey, gray, digest string) (string, error) {
	text, err := q.content(ctx, k, gray, digest)
	if err != nil || textutil.MD5(text) == digest {
		return text, err
	}
	if doc, err := d.StoreDocument(ctx, rehashedName); doc.Body == "" || err != nil {
		return text, err
	}
	// Read again, because Rehash may have corrected the MD5 since the first read. The read then fails.
	if _, err := q.content(ctx, k, gray, digest); err != nil {
		return "", err
	}
	d.file.reportDamage(d.wrongDigest(k))
	return "", fmt.Errorf("%w: %w", ErrUnavailable, errPublicDamage)
}

const errPublicDamage = publicError("its file is damaged; see the server log")

// removeSideFiles removes the files that belong to the database at path, before it is replaced.
func removeSideFiles(path string) error {
	return errors.Join(os.RemoveAll(path+ChecksumSuffix), os.RemoveAll(path+"-wal"), os.RemoveAll(path+"-shm"))
}

package pagesum

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
)

// Guard maintains and verifies the checksums of one open database. Any number of connections may
// read through it, but only one may write at a time.
type Guard struct {
	VFS   string // the value of the URI parameter "vfs" that selects this Guard
	Fresh bool   // the database had no checksums, so its content was accepted as it is

	path           string
	file, database *os.File
	opened         sync.Map // the fs.FileInfo of each file when SQLite first opened it, by path
	report         func(error)

	// These fields are used only by the writing connection.
	synced    position       // the position that the checksum file records
	committed position       // the last commit that was written to the log
	deleted   error          // set once the database or its log was deleted; fails all further writes
	unsaved   map[int64]bool // the chunks of pages whose checksums are not in the file yet

	mu     sync.RWMutex // guards the following fields
	pages  sums         // the checksums of the database's pages
	frames sums         // the checksums of the pages in the log, by frame
	salt   uint64       // the salt of the log that frames describes
}

// Open verifies the database at path, which must not be open yet, and creates its checksum file if
// there is none. report is called whenever a later read finds damage; it must not block.
func Open(path string, report func(error)) (*Guard, error) {
	s, log, known, err := inspect(path)
	if err == nil && !known {
		err = atomicfile.Write(path+Suffix, s.pages.appendTo(s.synced.encode()))
	}
	if err != nil {
		return nil, err
	}
	g := &Guard{
		VFS: "pagesum-" + rand.Text(), Fresh: !known, path: path, report: report,
		synced: s.synced, committed: log.position, unsaved: map[int64]bool{}, pages: s.pages, frames: log.frames, salt: log.salt,
	}
	if g.file, err = os.OpenFile(path+Suffix, os.O_RDWR, 0); err != nil { //nolint:gosec // the path comes from the settings
		return nil, fmt.Errorf("%w: %w", sqlite3.CANTOPEN, err)
	}
	if g.database, err = os.OpenFile(path, os.O_RDONLY|os.O_CREATE, 0o600); err != nil { //nolint:gosec // the path comes from the settings
		return nil, errors.Join(err, g.file.Close())
	}
	for n := range int64(len(g.pages))/chunkPages + 1 { // the file may lack some checksums
		g.unsaved[n] = true
	}
	vfs.Register(g.VFS, &guardedVFS{VFS: vfs.Find(""), g: g})
	return g, nil
}

// Close releases the Guard. Call it after closing all connections.
func (g *Guard) Close() error {
	vfs.Unregister(g.VFS)
	return errors.Join(g.file.Close(), g.database.Close())
}

// Scrub verifies one chunk of the database, and reports whether more chunks follow. Chunks are
// numbered from 0. No write may run at the same time.
func (g *Guard) Scrub(chunk int64) (more bool, _ error) {
	for _, path := range []string{g.path, g.path + walSuffix} {
		if g.isReplaced(path) {
			g.deleted = Damaged(path, "it was deleted")
			return false, g.deleted
		}
	}
	want := g.chunk(chunk)
	actual, err := sumChunk(g.database, chunk*chunkPages, make([]byte, len(want)*pageSize))
	if err != nil {
		return false, err
	}
	return len(want) == chunkPages, compare(g.path, chunk*chunkPages, want, actual)
}

// remember records which file is at path, unless that is already known.
func (g *Guard) remember(path string) {
	if info, err := os.Stat(path); err == nil {
		g.opened.LoadOrStore(path, info)
	}
}

// isReplaced reports whether an open file was deleted. A new connection may have created it again.
func (g *Guard) isReplaced(path string) bool {
	now, err := os.Stat(path)
	was, ok := g.opened.Load(path)
	return ok && (errors.Is(err, fs.ErrNotExist) || (err == nil && !os.SameFile(was.(fs.FileInfo), now)))
}

func (g *Guard) chunk(n int64) sums {
	g.mu.RLock()
	defer g.mu.RUnlock()
	count := int64(len(g.pages))
	return slices.Clone(g.pages[min(n*chunkPages, count):min((n+1)*chunkPages, count)])
}

// fail reports damage, and returns the error for SQLite.
func (g *Guard) fail(err error) error {
	g.report(err)
	return vfs.SystemError(err, sqlite3.IOERR_DATA)
}

// savePages makes the checksums of all written pages durable.
func (g *Guard) savePages() error {
	for n := range g.unsaved {
		if _, err := g.file.WriteAt(g.chunk(n).appendTo(nil), headerSize+n*chunkPages*sumSize); err != nil {
			return err
		}
	}
	if err := errors.Join(g.file.Truncate(headerSize+int64(len(g.pages))*sumSize), g.file.Sync()); err != nil {
		return err
	}
	clear(g.unsaved)
	return nil
}

// savePosition records a position of the log. A power failure may leave an earlier position.
func (g *Guard) savePosition(p position) error {
	_, err := g.file.WriteAt(p.encode(), 0)
	if err == nil {
		g.synced = p
	}
	return err
}

// resetLog durably records that the log is about to start over with the given salt.
func (g *Guard) resetLog(salt uint64) error {
	g.mu.Lock()
	g.frames, g.salt = g.frames[:0], salt
	g.mu.Unlock()
	g.committed = position{salt: salt}
	return errors.Join(g.savePosition(g.committed), g.file.Sync())
}

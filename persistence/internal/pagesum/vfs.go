package pagesum

import (
	"encoding/binary"
	"errors"
	"io"
	"path/filepath"

	"github.com/ncruces/go-sqlite3/util/vfsutil"
	"github.com/ncruces/go-sqlite3/vfs"
)

// guardedVFS wraps the database and its log. Other files, such as the target of VACUUM INTO, pass
// through.
type guardedVFS struct {
	vfs.VFS

	g *Guard
}

// isOwn reports whether name is the guarded database with the given suffix.
func (v *guardedVFS) isOwn(name, suffix string) bool {
	own, _ := v.FullPathname(v.g.path) // the error may only say that it resolved a link
	return filepath.Clean(name) == own+suffix
}

// OpenFilename implements vfs.VFSFilename.
func (v *guardedVFS) OpenFilename(name *vfs.Filename, flags vfs.OpenFlag) (vfs.File, vfs.OpenFlag, error) {
	f, flags, err := vfsutil.WrapOpenFilename(v.VFS, name, flags)
	switch {
	case err != nil:
	case flags&vfs.OPEN_MAIN_DB != 0 && v.isOwn(name.String(), ""):
		v.g.remember(v.g.path)
		f = databaseFile{f, v.g}
	case flags&vfs.OPEN_WAL != 0 && v.isOwn(name.String(), walSuffix):
		v.g.remember(v.g.path + walSuffix)
		f = &logFile{File: f, g: v.g}
	}
	return f, flags, err
}

// Delete implements vfs.VFS.
func (v *guardedVFS) Delete(name string, syncDir bool) error {
	if v.isOwn(name, walSuffix) {
		v.g.opened.Delete(v.g.path + walSuffix)
		if err := v.g.resetLog(0); err != nil {
			return err
		}
	}
	return v.VFS.Delete(name, syncDir)
}

type databaseFile struct {
	vfs.File

	g *Guard
}

// SharedMemory implements vfs.FileSharedMemory.
func (f databaseFile) SharedMemory() vfs.SharedMemory { return vfsutil.WrapSharedMemory(f.File) }

// HasMoved implements vfs.FileHasMoved.
func (f databaseFile) HasMoved() (bool, error) { return vfsutil.WrapHasMoved(f.File) }

// DeviceCharacteristics makes SQLite read whole pages, and write them one at a time.
func (f databaseFile) DeviceCharacteristics() vfs.DeviceCharacteristic {
	return f.File.DeviceCharacteristics() &^ (vfs.IOCAP_SUBPAGE_READ | vfs.IOCAP_BATCH_ATOMIC)
}

// ReadAt implements vfs.File.
func (f databaseFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	if len(p) != pageSize || (err != nil && !errors.Is(err, io.EOF)) {
		return n, err
	}
	sum := checksum(p[:n])
	f.g.mu.RLock()
	ok := f.g.pages.matches(off/pageSize, sum)
	f.g.mu.RUnlock()
	if !ok {
		return 0, f.g.fail(Damaged(f.g.path, "page %d does not match its checksum", off/pageSize+1))
	}
	return n, err
}

// WriteAt implements vfs.File.
func (f databaseFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.File.WriteAt(p, off)
	var sum uint32 // stays 0, which means unknown, after a failed write or a write that is not one whole page
	if err == nil && len(p) == pageSize {
		sum = checksum(p)
	}
	f.g.mu.Lock()
	defer f.g.mu.Unlock()
	for i := off / pageSize; i*pageSize < off+int64(len(p)); i++ {
		f.g.pages.set(i, sum)
		f.g.unsaved[i/chunkPages] = true
	}
	return n, err
}

// Truncate implements vfs.File.
func (f databaseFile) Truncate(size int64) error {
	f.g.mu.Lock()
	f.g.pages = f.g.pages[:min(size/pageSize, int64(len(f.g.pages)))]
	f.g.mu.Unlock()
	return f.File.Truncate(size)
}

// Sync implements vfs.File.
func (f databaseFile) Sync(flags vfs.SyncFlag) error {
	if err := f.File.Sync(flags); err != nil {
		return err
	}
	return f.g.savePages()
}

// logFile is the write-ahead log. SQLite writes its header, the header of a frame and the page of a
// frame with one call each.
type logFile struct {
	vfs.File

	g *Guard
}

// ReadAt implements vfs.File.
func (f *logFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	if len(p) != pageSize || (err != nil && !errors.Is(err, io.EOF)) {
		return n, err
	}
	sum := checksum(p[:n])
	f.g.mu.RLock()
	ok, salt := f.g.frames.matches(off/frameSize, sum), f.g.salt
	f.g.mu.RUnlock()
	if !ok && !f.wasResetElsewhere(off, salt) {
		return 0, f.g.fail(Damaged(f.g.path+walSuffix, "frame %d does not match its checksum", off/frameSize+1))
	}
	return n, err
}

// wasResetElsewhere reports whether another process has reset the log and written the page at off.
func (f *logFile) wasResetElsewhere(off int64, salt uint64) bool {
	var header [frameHeaderSize]byte
	_, err := f.File.ReadAt(header[:], off-frameHeaderSize)
	return err == nil && frameSalt(header[:])>>32 == salt>>32+1 // a reset increments the salt's upper 32 bits
}

// WriteAt implements vfs.File. It recognizes the log's header, a frame's header and a frame's page by their
// lengths. It records the checksum of each page, and the position of the last commit. The parts of a frame
// can come in either order, because SQLite syncs the log only after it has written both.
func (f *logFile) WriteAt(p []byte, off int64) (int, error) {
	if f.g.deleted != nil {
		return 0, f.g.fail(f.g.deleted)
	}
	if off == 0 && len(p) == walHeaderSize { // a new header restarts the log; its salt is at offset 16
		if err := f.g.resetLog(binary.BigEndian.Uint64(p[16:])); err != nil {
			return 0, err
		}
	}
	n, err := f.File.WriteAt(p, off)
	switch {
	case err != nil: // SQLite will overwrite this transaction
		f.g.committed = f.g.synced
	case len(p) == frameHeaderSize && committedPages(p) > 0: // the last frame of a transaction
		// A large transaction writes this header twice, and only the second one contains the salt.
		f.g.committed = position{frameSalt(p), off + frameSize}
	case len(p) == pageSize:
		sum := checksum(p)
		f.g.mu.Lock()
		f.g.frames.set(off/frameSize, sum)
		f.g.mu.Unlock()
	}
	return n, err
}

// Truncate implements vfs.File.
func (f *logFile) Truncate(size int64) error {
	if size < f.g.committed.end {
		if err := f.g.resetLog(0); err != nil {
			return err
		}
	}
	return f.File.Truncate(size)
}

// Sync implements vfs.File.
func (f *logFile) Sync(flags vfs.SyncFlag) error {
	err := f.File.Sync(flags)
	if err != nil {
		f.g.committed = f.g.synced
	} else if f.g.committed != f.g.synced {
		_ = f.g.savePosition(f.g.committed) // the commit is durable, and an earlier position only detects less
	}
	return err
}

package persistence

import (
	"errors"
	"io"
	"os"
	"runtime"
	"time"
)

// Snapshot returns a point-in-time copy of the database. It returns as soon as the copy's read
// transaction has begun, and finishes copying in the background, so that a large file does not
// delay later Raft log entries. Close the reader before the next call.
func (l Log) Snapshot() (io.ReadCloser, error) {
	f := l.db.file
	path := f.path + snapshotSuffix
	if err := os.RemoveAll(path); err != nil {
		return nil, err
	}
	s := &snapshot{done: make(chan struct{})}
	go func() {
		defer close(s.done)
		s.file, s.err = l.openTempCopy(path)
	}()
	if awaitCopyStart(path, s.done) && s.err != nil {
		return nil, s.err
	}
	return s, nil
}

// awaitCopyStart waits until VACUUM INTO has begun its read transaction, which is certain once it
// has written a page to path. It reports whether the copy has also finished.
func awaitCopyStart(path string, done <-chan struct{}) (ended bool) {
	poll := time.NewTicker(5 * time.Millisecond)
	defer poll.Stop()
	for {
		select {
		case <-done:
			return true
		case <-poll.C:
			if info, err := os.Stat(path); err == nil && info.Size() > 0 {
				return false
			}
		}
	}
}

func (d *sqliteDB) vacuumInto(path string) error {
	d.readers <- struct{}{}
	defer func() { <-d.readers }()
	if d.read == nil {
		return ErrClosed
	}
	if err := d.read.Exec("VACUUM INTO ?", fileURI(path, "")).Error; err != nil {
		return errors.Join(d.layout.translate(err), os.RemoveAll(path))
	}
	return nil
}

// openTempCopy copies the database to path, opens the copy and unlinks it, so that a crash leaves
// no file behind. On Windows, the file remains.
func (l Log) openTempCopy(path string) (*os.File, error) {
	if err := l.db.file.vacuumInto(path); err != nil {
		return nil, err
	}
	r, err := os.Open(path)        //nolint:gosec // the file was just created
	if runtime.GOOS == "windows" { // Windows cannot remove an open file; the next snapshot removes it
		return r, err
	}
	return r, errors.Join(err, os.Remove(path))
}

// snapshot reads a database copy. Its methods block until the copy is complete.
type snapshot struct {
	done chan struct{} // closed when the other fields are set
	file *os.File
	err  error
}

// Read implements io.Reader.
func (s *snapshot) Read(p []byte) (int, error) {
	<-s.done
	if s.err != nil {
		return 0, s.err
	}
	return s.file.Read(p)
}

// Close implements io.Closer.
func (s *snapshot) Close() error {
	<-s.done
	if s.file == nil {
		return nil
	}
	return s.file.Close()
}

package persistence

import (
	"errors"
	"io"
	"os"
	"runtime"
	"time"
)

// Snapshot returns a copy of the file as it is now. It returns once that state is fixed, and
// makes the rest of the copy while later entries are applied: a large file takes longer than
// writes may wait. Close it before the next call.
func (l Log) Snapshot() (io.ReadCloser, error) {
	f := l.db.file
	path := f.path + snapshotSuffix
	if err := os.RemoveAll(path); err != nil {
		return nil, err
	}
	s := &snapshot{done: make(chan struct{})}
	go func() {
		defer close(s.done)
		s.file, s.err = l.copyTo(path)
	}()
	if awaitCopy(path, s.done) && s.err != nil {
		return nil, s.err
	}
	return s, nil
}

// awaitCopy waits until the state of a copy is fixed, and reports whether the copy has ended too.
// VACUUM INTO reads in one transaction, which has begun when its first page is written.
func awaitCopy(path string, done <-chan struct{}) (ended bool) {
	look := time.NewTicker(5 * time.Millisecond)
	defer look.Stop()
	for {
		select {
		case <-done:
			return true
		case <-look.C:
			if info, err := os.Stat(path); err == nil && info.Size() > 0 {
				return false
			}
		}
	}
}

func (f *file) vacuumInto(path string) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if f.read == nil {
		return ErrClosed
	}
	if err := f.read.Exec("VACUUM INTO ?", fileURI(path, "")).Error; err != nil {
		return errors.Join(f.lay.translate(err), os.RemoveAll(path))
	}
	return nil
}

// copyTo copies the database and opens the copy. Its name is removed: the open file stays
// readable until it is closed, and nothing is left behind if the process is killed.
func (l Log) copyTo(path string) (*os.File, error) {
	if err := l.db.file.vacuumInto(path); err != nil {
		return nil, err
	}
	r, err := os.Open(path)        //nolint:gosec // a file that was made just before
	if runtime.GOOS == "windows" { // it removes no open file; the next snapshot does
		return r, err
	}
	return r, errors.Join(err, os.Remove(path))
}

// snapshot is a copy that may still be in the making.
type snapshot struct {
	done chan struct{} // closed when the other fields are set
	file *os.File
	err  error
}

// Read implements io.Reader.
func (s *snapshot) Read(p []byte) (int, error) {
	if <-s.done; s.err != nil {
		return 0, s.err
	}
	return s.file.Read(p)
}

// Close implements io.Closer.
func (s *snapshot) Close() error {
	if <-s.done; s.file == nil {
		return nil
	}
	return s.file.Close()
}

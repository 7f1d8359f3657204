package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// LockFile is the file whose lock keeps other processes out of the directory.
const LockFile = "pharos.lock"

// ErrLocked is returned by TryLock if another process holds the lock.
var ErrLocked = errors.New("locked by another process")

// Open creates and locks the data directory, so that two servers cannot overwrite each
// other's data, and empties its temporary directory. The operating system releases the lock when
// the process exits, even after a crash. The lock file is never removed.
func Open(dir string) (io.Closer, error) {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return nil, CreateError(dir, err)
	}
	f, err := os.OpenFile(filepath.Join(dir, LockFile), os.O_RDWR|os.O_CREATE, 0o600) //nolint:gosec // the operator configures the directory
	if err != nil {
		return nil, WriteError(dir, err)
	}
	err = TryLock(f)
	if errors.Is(err, ErrLocked) {
		err = InUseError(dir, f)
	}
	if err == nil {
		err = writePID(f)
	}
	if err == nil {
		err = dropOutdatedChecksums(dir)
	}
	if err == nil {
		err = resetTempDir(dir)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// CreateError describes a failure to create dir, and how to fix it.
func CreateError(dir string, err error) error {
	return fmt.Errorf("failed to create the data directory: %w; %s", err, unwritableHint(dir, err))
}

// WriteError describes a failure to write to dir, and how to fix it.
func WriteError(dir string, err error) error {
	return fmt.Errorf("the data directory is not writable: %w; %s", err, unwritableHint(dir, err))
}

// InUseError names the process that holds the lock of dir.
func InUseError(dir string, lock *os.File) error {
	return fmt.Errorf("the data directory %s is in use by %s; stop that process or choose another directory with --data", dir, LockHolder(lock))
}

// unwritableHint says how to fix err, a failure to create the data directory dir or its lock file.
// If permission was denied, the hint names the owner of the nearest existing path. It does not
// suggest another directory first, because in a container that directory would not be on the volume.
func unwritableHint(dir string, err error) string {
	const generic = "set --data to a directory that the current user can write to"
	denied, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(err, fs.ErrPermission) || os.Geteuid() < 0 { // Windows has no user IDs
		return generic
	}
	path := denied.Path
	info, err := os.Stat(path)
	for err != nil && filepath.Dir(path) != path {
		path = filepath.Dir(path)
		info, err = os.Stat(path)
	}
	if err != nil {
		return generic
	}
	owner := OwnerOf(info)
	return fmt.Sprintf("Pharos runs as user %d, and the owner of %s is %d:%d with mode %04o; "+
		"on Kubernetes, set fsGroup to %d in the pod's securityContext; elsewhere, give user %[1]d write access to %[7]s, or choose another directory with --data",
		os.Geteuid(), path, owner.UID, owner.GID, info.Mode().Perm(), cmp.Or(os.Getegid(), os.Geteuid()), dir)
}

// Temp is the subdirectory of the data directory for temporary files. The name is distinctive
// because other programs may share the data directory.
const Temp = "pharos.tmp"

// UseTemp redirects this process's temporary files to the data directory. On a read-only root file
// system there may be no other writable location, and SQLite needs one for large writes. UseTemp
// changes the environment, so tests that run several nodes must not call it.
func UseTemp(dataDir string) error {
	dir, err := filepath.Abs(filepath.Join(dataDir, Temp))
	for _, name := range []string{"TMPDIR", "TMP", "SQLITE_TMPDIR"} {
		err = errors.Join(err, os.Setenv(name, dir))
	}
	return err
}

// resetTempDir recreates the temporary directory, removing any files that a killed process left
// behind.
func resetTempDir(dir string) error {
	dir = filepath.Join(dir, Temp)
	return errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700), CreatePrivateFile(filepath.Join(dir, checksumMarker)))
}

// writePID stores the process ID in the lock file, for LockHolder.
func writePID(f *os.File) error {
	if err := f.Truncate(0); err != nil {
		return err
	}
	_, err := f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	return err
}

// LockHolder names the process that holds the lock file, for error messages.
func LockHolder(f *os.File) string {
	const maxDigits = 20 // enough for any process ID
	b := make([]byte, maxDigits)
	n, err := f.ReadAt(b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return "another process"
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(b[:n])))
	if err != nil {
		return "another process"
	}
	return "process " + strconv.Itoa(pid)
}

// CreatePrivateFile creates path with mode 0600 if it does not exist. Databases need this mode
// because they contain password hashes.
func CreatePrivateFile(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600) //nolint:gosec // the operator configures the directory
	if err != nil {
		return err
	}
	return f.Close()
}

// RestrictPermissions sets mode 0600 on a database and its WAL and shared-memory files, which
// SQLite creates according to the umask. It does not open the files, because closing them would
// release SQLite's locks.
func RestrictPermissions(path string) error {
	for _, p := range []string{path, path + "-wal", path + "-shm"} {
		if err := os.Chmod(p, 0o600); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// IsLocked reports whether a running server may be changing the files in dir.
func IsLocked(dir string) bool {
	f, err := os.Open(filepath.Join(dir, LockFile)) //nolint:gosec // the operator configures the directory
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // releases the lock
	return errors.Is(TryLock(f), ErrLocked)
}

package node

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

	"github.com/pharos-registry/pharos/cmd/settings"
)

const lockFileName = "pharos.lock"

// errLocked is returned by lockFile if another process holds the lock.
var errLocked = errors.New("locked by another process")

// openDataDir creates and locks the data directory, so that two servers cannot overwrite each
// other's data, and empties its temporary directory. The operating system releases the lock when
// the process exits, even after a crash. The lock file is never removed.
func openDataDir(dir string) (io.Closer, error) {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return nil, errCreateDataDir(dir, err)
	}
	f, err := os.OpenFile(filepath.Join(dir, lockFileName), os.O_RDWR|os.O_CREATE, 0o600) //nolint:gosec // the operator configures the directory
	if err != nil {
		return nil, errWriteDataDir(dir, err)
	}
	err = lockFile(f)
	if errors.Is(err, errLocked) {
		err = errDataDirInUse(dir, f)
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

func errCreateDataDir(dir string, err error) error {
	return fmt.Errorf("failed to create the data directory: %w; %s", err, unwritableHint(dir, err))
}

func errWriteDataDir(dir string, err error) error {
	return fmt.Errorf("the data directory is not writable: %w; %s", err, unwritableHint(dir, err))
}

func errDataDirInUse(dir string, lock *os.File) error {
	return fmt.Errorf("the data directory %s is in use by %s; stop that process or choose another directory with --data", dir, describeLockHolder(lock))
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
	owner := ownerOf(info)
	return fmt.Sprintf("Pharos runs as user %d, and the owner of %s is %d:%d with mode %04o; "+
		"on Kubernetes, set fsGroup to %d in the pod's securityContext; elsewhere, give user %[1]d write access to %[7]s, or choose another directory with --data",
		os.Geteuid(), path, owner.uid, owner.gid, info.Mode().Perm(), cmp.Or(os.Getegid(), os.Geteuid()), dir)
}

// tempDir is the subdirectory of the data directory for temporary files. The name is distinctive
// because other programs may share the data directory.
const tempDir = "pharos.tmp"

// UseTemp redirects this process's temporary files to the data directory. On a read-only root file
// system there may be no other writable location, and SQLite needs one for large writes. UseTemp
// changes the environment, so tests that run several nodes must not call it.
func UseTemp(set settings.Settings) error {
	dir, err := filepath.Abs(filepath.Join(set.Data.Dir, tempDir))
	for _, name := range []string{"TMPDIR", "TMP", "SQLITE_TMPDIR"} {
		err = errors.Join(err, os.Setenv(name, dir))
	}
	return err
}

// resetTempDir recreates the temporary directory, removing any files that a killed process left
// behind.
func resetTempDir(dir string) error {
	dir = filepath.Join(dir, tempDir)
	return errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700), createPrivateFile(filepath.Join(dir, checksumMarker)))
}

// writePID stores the process ID in the lock file, for describeLockHolder.
func writePID(f *os.File) error {
	if err := f.Truncate(0); err != nil {
		return err
	}
	_, err := f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	return err
}

// describeLockHolder names the process that holds the lock file, for error messages.
func describeLockHolder(f *os.File) string {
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

// createPrivateFile creates path with mode 0600 if it does not exist. Databases need this mode
// because they contain password hashes.
func createPrivateFile(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600) //nolint:gosec // the operator configures the directory
	if err != nil {
		return err
	}
	return f.Close()
}

// restrictPermissions sets mode 0600 on a database and its WAL and shared-memory files, which
// SQLite creates according to the umask. It does not open the files, because closing them would
// release SQLite's locks.
func restrictPermissions(path string) error {
	for _, p := range []string{path, path + "-wal", path + "-shm"} {
		if err := os.Chmod(p, 0o600); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

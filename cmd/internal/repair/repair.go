// Package repair moves damaged or superseded files out of a node's way, into a subdirectory of the
// data directory. It never deletes damaged files.
//
// A repair is first scheduled, and carried out when the files are no longer open. A repair that is
// interrupted is completed at the next start.
package repair

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
)

const (
	// Dir is the subdirectory that holds the damaged files.
	Dir = "damaged"

	// replacedPrefix starts the name of a subdirectory with the files of a cluster that was rebuilt.
	replacedPrefix = "replaced-"

	// maxKept stops a failing disk from filling up with copies.
	maxKept     = 5
	pendingFile = "repair.pending" // the name of the subdirectory, and the names of the files to move
	reasonFile  = "reason.txt"
)

// Schedule records that the named files of dataDir must be moved, and returns their destination.
func Schedule(dataDir string, reason error, names ...string) (string, error) {
	for i := 1; i <= maxKept; i++ {
		to := filepath.Join(dataDir, Dir, strconv.Itoa(i))
		if _, err := os.Stat(to); err == nil {
			continue
		}
		if err := os.MkdirAll(to, 0o700); err != nil {
			return "", err
		}
		if err := atomicfile.Write(filepath.Join(to, reasonFile), []byte(reason.Error()+"\n")); err != nil {
			return "", errors.Join(err, os.Remove(to))
		}
		return to, atomicfile.Write(filepath.Join(dataDir, pendingFile), []byte(strconv.Itoa(i)+" "+strings.Join(names, " ")))
	}
	return "", fmt.Errorf("this node has already repaired itself %d times; replace its disk, or move %s aside to try again", maxKept, filepath.Join(dataDir, Dir))
}

// ScheduleReplaced is like Schedule, for the files of a cluster that was rebuilt. That is routine,
// so the oldest of these directories are deleted to make room.
func ScheduleReplaced(dataDir string, names ...string) (string, error) {
	earlier, err := fs.Glob(os.DirFS(dataDir), replacedPrefix+"*")
	for _, name := range earlier[:max(0, len(earlier)-maxKept+1)] {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dataDir, name)))
	}
	if err != nil {
		return "", err
	}
	to, err := os.MkdirTemp(dataDir, replacedPrefix+time.Now().UTC().Format("20060102T150405Z-"))
	if err != nil {
		return "", err
	}
	return to, atomicfile.Write(filepath.Join(dataDir, pendingFile), []byte(filepath.Base(to)+" "+strings.Join(names, " ")))
}

// Complete carries out the scheduled repair, if there is one. The caller must have locked dataDir.
func Complete(dataDir string) error {
	pending := filepath.Join(dataDir, pendingFile)
	b, err := os.ReadFile(pending) //nolint:gosec // the operator configures the directory
	if err != nil {
		return ignoreAbsent(err)
	}
	subdir, names, _ := strings.Cut(string(b), " ")
	to := filepath.Join(dataDir, Dir, filepath.Base(subdir))
	if strings.HasPrefix(subdir, replacedPrefix) {
		to = filepath.Join(dataDir, filepath.Base(subdir))
	}
	if err := os.MkdirAll(to, 0o700); err != nil {
		return err
	}
	for name := range strings.FieldsSeq(names) {
		name = filepath.Base(name)
		if err := ignoreAbsent(os.Rename(filepath.Join(dataDir, name), filepath.Join(to, name))); err != nil {
			return fmt.Errorf("failed to move a damaged file aside: %w", err)
		}
	}
	_ = atomicfile.SyncDir(to)
	_ = atomicfile.SyncDir(dataDir)
	defer func() { _ = atomicfile.SyncDir(dataDir) }()
	return os.Remove(pending)
}

// LastReason returns the reason for the last repair whose files are still kept, or "".
func LastReason(dataDir string) string {
	for i := maxKept; i > 0; i-- {
		if b, err := os.ReadFile(filepath.Join(dataDir, Dir, strconv.Itoa(i), reasonFile)); err == nil { //nolint:gosec // the operator configures the directory
			return strings.TrimSpace(string(b))
		}
	}
	return ""
}

func ignoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

package datadir

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/pharos-registry/pharos/persistence"
)

// checksumMarker is a file in the temporary directory. Releases up to 0.4.0 do not update checksums,
// but they empty that directory, which reveals that one of them has run.
const checksumMarker = ".checksums"

// HasOutdatedChecksums reports whether a server that does not update checksums has used dir.
func HasOutdatedChecksums(dir string) bool {
	return Exists(filepath.Join(dir, Temp)) && !Exists(filepath.Join(dir, Temp, checksumMarker))
}

func dropOutdatedChecksums(dir string) (err error) {
	if HasOutdatedChecksums(dir) {
		for _, name := range []string{Checksums, LocalCopy + persistence.ChecksumSuffix, RaftMark} {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
		}
	}
	return err
}

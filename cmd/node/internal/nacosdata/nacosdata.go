// Package nacosdata detects the service discovery data that a Nacos server stores in its data
// directory instead of its database. Nacos creates its stores at startup, so only their content
// shows whether they were used. The package does not decode the instances or the metadata.
package nacosdata

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// maxFileBytes limits a file, and the uncompressed content of a snapshot. It is twice the size at
// which Nacos starts a new log file.
const maxFileBytes = 128 << 20

// Kinds of data, as they appear in messages.
const (
	persistentInstances = "persistent instances"
	instanceOverrides   = "instance overrides (weights, disabled states or metadata)"
	serviceSettings     = "service settings"
)

// Directory is a Nacos directory that has data, or that could not be read.
type Directory struct {
	Path  string
	Kinds []string // descriptions of the data that was found
	Err   error    // the first read error; the directory may then have other kinds of data too
}

// Find returns the subdirectories of a Nacos data directory that have persistent instances, instance
// overrides or service settings. It writes nothing, so Nacos may be running.
func Find(dataDir string) (found []Directory) {
	for _, d := range []Directory{inspectRaft(filepath.Join(dataDir, "protocol")), inspectFiles(filepath.Join(dataDir, "naming"))} {
		if len(d.Kinds) > 0 || d.Err != nil {
			found = append(found, d)
		}
	}
	return found
}

// record adds the result of one check. A missing file is not an error, because a store may not
// exist, and a running Nacos server deletes files.
func (d *Directory) record(kind string, hasData bool, err error) {
	if hasData {
		d.Kinds = append(d.Kinds, kind)
	}
	if d.Err == nil && !errors.Is(err, fs.ErrNotExist) {
		d.Err = err
	}
}

// inspectFiles checks the store of Nacos 1, which has JSON files for each service.
func inspectFiles(path string) Directory {
	d := Directory{Path: path}
	for _, s := range []struct{ kind, prefix string }{
		{persistentInstances, "com.alibaba.nacos.naming.iplist."},
		{serviceSettings, "com.alibaba.nacos.naming.domains.meta."},
	} {
		hasData, err := anyFile(filepath.Join(path, "data"), func(file string) (bool, error) {
			if !strings.HasPrefix(filepath.Base(file), s.prefix) {
				return false, nil
			}
			return serviceFileHasData(file)
		})
		d.record(s.kind, hasData, err)
	}
	return d
}

// serviceFileHasData reports whether a file of Nacos 1 has instances, or service settings that are
// not the defaults. The file remains after the last instance is deregistered.
func serviceFileHasData(path string) (bool, error) {
	content, err := readFile(path)
	if err != nil || len(content) == 0 {
		return false, err
	}
	var file struct {
		Value struct {
			InstanceList     []struct{}     `json:"instanceList"`
			ProtectThreshold float64        `json:"protectThreshold"`
			Metadata         map[string]any `json:"metadata"`
			Selector         struct {
				Expression string `json:"expression"`
			} `json:"selector"`
		} `json:"value"`
	}
	if err := json.Unmarshal(content, &file); err != nil {
		return false, err
	}
	v := file.Value
	return len(v.InstanceList) > 0 || v.ProtectThreshold > 0 || len(v.Metadata) > 0 || v.Selector.Expression != "", nil
}

// anyFile reports whether hasData is true for a regular file under dir.
func anyFile(dir string, hasData func(path string) (bool, error)) (found bool, err error) {
	// The trailing separator makes WalkDir follow dir if it is a symbolic link.
	err = filepath.WalkDir(dir+string(filepath.Separator), func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			found, err = hasData(path)
		}
		switch _, namesPath := errors.AsType[*fs.PathError](err); {
		case found:
			return fs.SkipAll
		case err == nil, errors.Is(err, fs.ErrNotExist):
			return nil
		case namesPath:
			return err
		default:
			return fmt.Errorf("%s: %w", path, err)
		}
	})
	return found, err
}

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path) //nolint:gosec // a file in the configured data directory
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	return readLimited(f)
}

func readLimited(r io.Reader) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(r, maxFileBytes+1))
	if len(content) > maxFileBytes {
		return nil, fmt.Errorf("the content exceeds %d MB", maxFileBytes>>20)
	}
	return content, err
}

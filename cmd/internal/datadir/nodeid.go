package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/persistence/atomicfile"
)

// NodeID stores the ID that identifies this node in a cluster, independent of its address. A copied
// data directory has the same ID, so the cluster does not admit it alongside the original.
const NodeID = "node.id"

// LoadNodeID returns the node ID stored in dir, or "" if there is none.
func LoadNodeID(dir string) (string, error) {
	path := filepath.Join(dir, NodeID)
	b, err := os.ReadFile(path) //nolint:gosec // the operator configures the directory
	if err == nil {
		id := strings.TrimSpace(string(b))
		if id == "" || len(id) > 64 || !utf8.ValidString(id) || strings.ContainsAny(id, " \t\n\"\\") {
			return "", fmt.Errorf("%s does not contain a valid node ID; restore the file, or move the data directory aside and rejoin the cluster", path)
		}
		return id, nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return "", err
}

// LoadOrCreateNodeID returns the node ID stored in dir, generating it on first use. The ID
// states the node's name, which is its host name and port.
func LoadOrCreateNodeID(dir string, port int) (string, error) {
	if id, err := LoadNodeID(dir); id != "" || err != nil {
		return id, err
	}
	host, _ := os.Hostname() // a name that all nodes share is ignored
	id := cluster.NewID(host + ":" + strconv.Itoa(port))
	return id, atomicfile.Write(filepath.Join(dir, NodeID), []byte(id+"\n"))
}

package nacosdata

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// Nacos 2 and 3 store each kind of data in a JRaft group, under protocol/raft/GROUP:
//
//   - snapshot/snapshot_INDEX has a ZIP file with the state at that log index, in Hessian format.
//     Nacos takes a snapshot every 30 minutes, even of an unused group.
//   - log is a RocksDB database of log entries. An unused group has only configuration entries.
//     Entries stay in its files after a snapshot has replaced them.

// raftGroup is a store of Nacos 2 and 3.
type raftGroup struct {
	name, kind string
	// classes are the Java classes of the stored items. Hessian writes a class name before the first
	// object of that class, so a snapshot without items has none of these names.
	classes []string
}

func inspectRaft(path string) Directory {
	d := Directory{Path: path}
	for _, g := range []raftGroup{
		{"naming_persistent_service_v2", persistentInstances, []string{".pojo.HealthCheckInstancePublishInfo", ".pojo.InstancePublishInfo"}},
		{"naming_instance_metadata", instanceOverrides, []string{".metadata.InstanceMetadata"}},
		{"naming_service_metadata", serviceSettings, []string{".metadata.ServiceMetadata"}},
	} {
		hasData, err := g.hasData(filepath.Join(path, "raft", g.name))
		d.record(g.kind, hasData, err)
	}
	return d
}

// hasData reports whether the last snapshot in dir has an item, or a later log entry writes one. It
// does not match deletions with writes, so a deleted item counts until the next snapshot.
func (g raftGroup) hasData(dir string) (bool, error) {
	snapshot, index, err := lastSnapshot(filepath.Join(dir, "snapshot"))
	if err != nil {
		return false, err
	}
	if snapshot != "" {
		if found, err := anyFile(snapshot, g.snapshotHasItem); found || err != nil {
			return found, err
		}
	}
	return anyFile(filepath.Join(dir, "log"), func(path string) (bool, error) { return logHasWrite(path, index) })
}

// lastSnapshot returns the directory and the log index of the newest snapshot, or "" and 0.
func lastSnapshot(dir string) (path string, index uint64, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return "", 0, nil
	}
	for _, e := range entries {
		if i, err := strconv.ParseUint(strings.TrimPrefix(e.Name(), "snapshot_"), 10, 64); err == nil && i > index {
			path, index = filepath.Join(dir, e.Name()), i
		}
	}
	return path, index, err
}

func (g raftGroup) snapshotHasItem(path string) (bool, error) {
	if filepath.Ext(path) != ".zip" {
		return false, nil
	}
	archive, err := zip.OpenReader(path)
	if err != nil {
		return false, err
	}
	defer func() { _ = archive.Close() }() // nothing was written
	if len(archive.File) != 1 {
		return false, errors.New("unknown snapshot format")
	}
	r, err := archive.File[0].Open()
	if err != nil {
		return false, err
	}
	state, err := readLimited(r)
	hasClass := func(class string) bool { return bytes.Contains(state, []byte(class)) }
	return slices.ContainsFunc(g.classes, hasClass), errors.Join(err, r.Close())
}

// Encoding of a JRaft log entry, and of the Nacos write request in it. Both are Protocol Buffers.
const (
	entryHeader    = "\xbb\xd2\x01\x00\x00\x00"
	indexField     = 3
	requestField   = 6
	operationField = 5 // of the request
)

// logHasWrite reports whether a RocksDB file has a log entry after snapshotIndex that adds or changes
// an item. It finds the entries by their header, because JRaft does not compress recent entries.
func logHasWrite(path string, snapshotIndex uint64) (bool, error) {
	ext := filepath.Ext(path)
	if ext != ".log" && ext != ".sst" {
		return false, nil
	}
	content, err := readFile(path)
	if err != nil {
		return false, err
	}
	if ext == ".log" {
		content = joinFragments(content)
	}
	for {
		_, entry, ok := bytes.Cut(content, []byte(entryHeader))
		if !ok {
			return false, nil
		}
		index, _ := protowire.ConsumeVarint(field(entry, indexField))
		request, _ := protowire.ConsumeBytes(field(entry, requestField))
		operation, _ := protowire.ConsumeString(field(request, operationField))
		if index > snapshotIndex && (operation == "ADD" || operation == "CHANGE") {
			return true, nil
		}
		content = entry
	}
}

// field returns the encoded value of a field among the first fields of message, or nil. The message
// may be followed by other data.
func field(message []byte, want protowire.Number) []byte {
	const maxFields = 32 // ends the search in data that is not a message
	for range maxFields {
		number, _, size := protowire.ConsumeField(message)
		if size < 0 {
			break
		}
		if number == want {
			_, _, tagSize := protowire.ConsumeTag(message)
			return message[tagSize:size]
		}
		message = message[size:]
	}
	return nil
}

// joinFragments removes the framing of a RocksDB write-ahead log, which splits records at block
// boundaries. It overwrites log.
func joinFragments(log []byte) []byte {
	const (
		blockBytes  = 32 << 10
		headerBytes = 7 // checksum (4), length (2) and type (1)
	)
	joined := log[:0]
	for block := range slices.Chunk(log, blockBytes) {
		for len(block) >= headerBytes {
			end := min(headerBytes+int(binary.LittleEndian.Uint16(block[4:])), len(block))
			joined = append(joined, block[headerBytes:end]...)
			block = block[end:]
		}
	}
	return joined
}

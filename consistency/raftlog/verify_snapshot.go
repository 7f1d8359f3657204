package raftlog

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
)

// The files of a snapshot. The library checksums the state, but not the metadata, which holds the
// Raft configuration.
const (
	snapshotDir   = "snapshots"
	stateFile     = "state.bin"
	metaFile      = "meta.json"
	metaCheckFile = "meta.check"
)

// snapshotStore adds a checksum to the metadata of each new snapshot.
type snapshotStore struct {
	*raft.FileSnapshotStore

	dir string
}

// Create implements raft.SnapshotStore.
func (s snapshotStore) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration, configIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.FileSnapshotStore.Create(v, index, term, c, configIndex, t)
	if err != nil {
		return nil, err
	}
	return checkedSink{sink, filepath.Join(s.dir, snapshotDir, sink.ID())}, nil
}

type checkedSink struct {
	raft.SnapshotSink

	dir string
}

// Close implements raft.SnapshotSink.
func (s checkedSink) Close() error {
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}
	if meta, err := os.ReadFile(filepath.Join(s.dir, metaFile)); err == nil {
		_ = atomicfile.Write(filepath.Join(s.dir, metaCheckFile), binary.BigEndian.AppendUint32(nil, crc(meta))) // the snapshot is valid without it
	}
	return nil
}

type snapshotName struct {
	id          string
	term, index uint64
}

// listSnapshots lists the snapshots by their directory names, newest first. The library's list omits
// those with unreadable metadata.
func listSnapshots(dir string) (all []snapshotName, _ error) {
	entries, err := os.ReadDir(filepath.Join(dir, snapshotDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		s := snapshotName{id: e.Name()}
		if _, err := fmt.Sscanf(s.id, "%d-%d-", &s.term, &s.index); err == nil && e.IsDir() && !strings.Contains(s.id, ".") {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b snapshotName) int {
		return cmp.Or(cmp.Compare(b.term, a.term), cmp.Compare(b.index, a.index), cmp.Compare(b.id, a.id))
	})
	return all, err
}

// verifySnapshots verifies the newest snapshot and returns its index, or 0 if there is none. It deletes
// older snapshots with damaged metadata, which the library might mistake for newer ones.
func verifySnapshots(dir string) (uint64, error) {
	all, err := listSnapshots(dir)
	if err != nil || len(all) == 0 {
		return 0, err
	}
	for _, old := range all[1:] {
		path := filepath.Join(dir, snapshotDir, old.id)
		if _, err := old.verifyMeta(path); errors.Is(err, ErrDamaged) {
			if err := os.RemoveAll(path); err != nil {
				return 0, err
			}
		}
	}
	path := filepath.Join(dir, snapshotDir, all[0].id)
	sum, err := all[0].verifyMeta(path)
	if err == nil {
		err = verifyState(filepath.Join(path, stateFile), sum)
	}
	if now, _ := listSnapshots(dir); err != nil && len(now) > 0 && now[0] != all[0] { // it was replaced meanwhile
		return verifySnapshots(dir)
	}
	return all[0].index, err
}

// verifyMeta checks the snapshot's metadata against its directory name, and against its checksum file if
// there is one. It returns the checksum that the state file must have.
func (s snapshotName) verifyMeta(dir string) ([]byte, error) {
	path := filepath.Join(dir, metaFile)
	b, err := os.ReadFile(path) //nolint:gosec // the path is inside the log directory
	if err != nil {
		return nil, missingAsDamage(path, err)
	}
	var meta struct {
		ID          string
		Term, Index uint64
		CRC         []byte
	}
	sum, _ := os.ReadFile(filepath.Join(dir, metaCheckFile)) //nolint:gosec // as above; releases up to 0.4.0 wrote no checksum
	matchesDir := json.Unmarshal(b, &meta) == nil && s == (snapshotName{meta.ID, meta.Term, meta.Index})
	hasChecksum := len(sum) == 4
	if !matchesDir || (hasChecksum && binary.BigEndian.Uint32(sum) != crc(b)) {
		return nil, damaged(path, "it does not match its checksum or its directory")
	}
	return meta.CRC, nil
}

func verifyState(path string, want []byte) error {
	f, err := os.Open(path) //nolint:gosec // the path is inside the log directory
	if err != nil {
		return missingAsDamage(path, err)
	}
	defer func() { _ = f.Close() }()
	h := crc64.New(crc64.MakeTable(crc64.ECMA))
	if _, err := io.Copy(h, f); err != nil {
		return err
	}
	if !bytes.Equal(h.Sum(nil), want) {
		return damaged(path, "it does not match its checksum")
	}
	return nil
}

// missingAsDamage converts the error for a missing file. Other errors, such as a denied permission,
// say nothing about the data.
func missingAsDamage(path string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return damaged(path, "it is missing")
	}
	return err
}

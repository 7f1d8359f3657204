package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
)

const (
	// maxInlineBytes is the largest command that is stored in the bbolt file itself. Large values
	// are costly there: bbolt rewrites up to four neighbors with each entry, and maps everything
	// that it writes, reads or deletes.
	maxInlineBytes = maxPackedBytes
	blobDir        = "large"
)

// blobStore stores the data of each large command in a separate file. The bbolt file holds a stub
// instead: [formatLarge][length].
type blobStore struct {
	dir    string
	noSync bool
}

// openBlobStore opens the blob directory, and removes the files that have no log entry. A crash
// while storing or deleting entries leaves such files behind.
func openBlobStore(o Options, logs raft.LogStore) (blobStore, error) {
	f := blobStore{filepath.Join(o.Dir, blobDir), o.NoSync}
	if err := os.MkdirAll(f.dir, 0o700); err != nil {
		return f, err
	}
	return f, f.each(func(index, term uint64, path string) error {
		var l raft.Log
		err := logs.GetLog(index, &l)
		isOrphan := errors.Is(err, raft.ErrLogNotFound) || (err == nil && l.Term != term)
		if !isOrphan {
			return err
		}
		return os.Remove(path)
	})
}

func (b blobStore) path(l *raft.Log) string {
	return filepath.Join(b.dir, fmt.Sprintf("%d-%d", l.Index, l.Term))
}

func (b blobStore) each(fn func(index, term uint64, path string) error) error {
	found, err := os.ReadDir(b.dir)
	for _, x := range found {
		var index, term uint64
		if _, e := fmt.Sscanf(x.Name(), "%d-%d", &index, &term); e == nil {
			err = errors.Join(err, fn(index, term, filepath.Join(b.dir, x.Name())))
		}
	}
	return err
}

// store writes the data of large commands to files, and returns the entries with stubs in place of
// that data. It does not modify the slice logs or its entries.
func (b blobStore) store(logs []*raft.Log) ([]*raft.Log, error) {
	out, wrote := logs, false
	for i, l := range logs {
		if l.Type != raft.LogCommand || len(l.Data) <= maxInlineBytes {
			continue
		}
		if !wrote {
			out = append([]*raft.Log(nil), logs...) // Copy the slice before its first change.
			wrote = true
		}
		if err := b.write(b.path(l), l.Data); err != nil {
			return nil, fmt.Errorf("log entry %d: %w", l.Index, err)
		}
		stub := *l
		stub.Data = binary.AppendUvarint([]byte{formatLarge}, uint64(len(l.Data)))
		out[i] = &stub
	}
	if !wrote || b.noSync {
		return out, nil
	}
	return out, atomicfile.SyncDir(b.dir)
}

func (b blobStore) write(path string, data []byte) error {
	w, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600) //nolint:gosec // the path is inside the log directory
	if err != nil {
		return err
	}
	_, err = w.Write(data)
	if err == nil && !b.noSync {
		err = w.Sync()
	}
	if err = errors.Join(err, w.Close()); err != nil {
		err = errors.Join(err, os.Remove(path)) // Free the space, as the disk may be full.
	}
	return err
}

// sizeOfStub returns the size of the data that a stub stands for. ok is false if l is not a stub.
func sizeOfStub(l *raft.Log) (size int, ok bool) {
	if l.Type != raft.LogCommand || len(l.Data) == 0 || l.Data[0] != formatLarge {
		return 0, false
	}
	n, _ := binary.Uvarint(l.Data[1:])
	return int(n), true //nolint:gosec // bounded by MaxCommand plus a header
}

// load replaces a stub in l with the data from its file.
func (b blobStore) load(l *raft.Log) error {
	size, ok := sizeOfStub(l)
	if !ok {
		return nil
	}
	r, err := os.Open(b.path(l))
	if errors.Is(err, fs.ErrNotExist) { // The entry was deleted after the stub was read.
		return raft.ErrLogNotFound
	}
	if err != nil {
		return err
	}
	l.Data = make([]byte, size)
	_, err = io.ReadFull(r, l.Data)
	return errors.Join(err, r.Close())
}

// remove deletes the files of the entries in [first, last]. It ignores errors, because
// openBlobStore removes leftovers at the next startup.
func (b blobStore) remove(first, last uint64) {
	_ = b.each(func(index, _ uint64, path string) error {
		if index < first || index > last {
			return nil
		}
		return os.Remove(path)
	})
}

package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/hashicorp/raft"
)

const (
	// largeBytes is how much data a command may have in the log's file itself. With each
	// entry bbolt writes up to four neighbours again, and it maps all that it writes, reads
	// or deletes.
	largeBytes = packBytes
	largeDir   = "large"
)

// files keeps the data of large commands in files of their own. The log's file has a stub
// instead: [formatLarge][length].
type files struct {
	dir    string
	noSync bool
}

// openFiles removes files without an entry, as a process leaves them that ends while it
// stores or deletes entries.
func openFiles(o Options, logs raft.LogStore) (files, error) {
	f := files{filepath.Join(o.Dir, largeDir), o.NoSync}
	if err := os.MkdirAll(f.dir, 0o700); err != nil {
		return f, err
	}
	return f, f.each(func(index, term uint64, path string) error {
		var l raft.Log
		err := logs.GetLog(index, &l)
		if err == nil && l.Term == term || err != nil && !errors.Is(err, raft.ErrLogNotFound) {
			return err
		}
		return os.Remove(path)
	})
}

func (f files) path(l *raft.Log) string {
	return filepath.Join(f.dir, fmt.Sprintf("%d-%d", l.Index, l.Term))
}

func (f files) each(fn func(index, term uint64, path string) error) error {
	found, err := os.ReadDir(f.dir)
	for _, x := range found {
		var index, term uint64
		if _, e := fmt.Sscanf(x.Name(), "%d-%d", &index, &term); e == nil {
			err = errors.Join(err, fn(index, term, filepath.Join(f.dir, x.Name())))
		}
	}
	return err
}

// store writes the data of large commands, and returns the entries for the log's file.
func (f files) store(logs []*raft.Log) ([]*raft.Log, error) {
	out, wrote := logs, false
	for i, l := range logs {
		if l.Type != raft.LogCommand || len(l.Data) <= largeBytes {
			continue
		}
		if !wrote {
			out, wrote = append([]*raft.Log(nil), logs...), true
		}
		if err := f.write(f.path(l), l.Data); err != nil {
			return nil, fmt.Errorf("log entry %d: %w", l.Index, err)
		}
		stub := *l
		stub.Data = binary.AppendUvarint([]byte{formatLarge}, uint64(len(l.Data)))
		out[i] = &stub
	}
	if !wrote || f.noSync {
		return out, nil
	}
	return out, syncDir(f.dir)
}

func (f files) write(path string, data []byte) error {
	w, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600) //nolint:gosec // in the log's own folder
	if err != nil {
		return err
	}
	_, err = w.Write(data)
	if err == nil && !f.noSync {
		err = w.Sync()
	}
	if err = errors.Join(err, w.Close()); err != nil {
		err = errors.Join(err, os.Remove(path)) // the disk may be full
	}
	return err
}

func syncDir(dir string) error {
	if runtime.GOOS == "windows" { // it refuses to flush a handle that is open for reading
		return nil
	}
	d, err := os.Open(dir) //nolint:gosec // in the log's own folder
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// sizeOfStub returns how many bytes of data a command has whose entry is a stub.
func sizeOfStub(l *raft.Log) (size int, ok bool) {
	if l.Type != raft.LogCommand || len(l.Data) == 0 || l.Data[0] != formatLarge {
		return 0, false
	}
	n, _ := binary.Uvarint(l.Data[1:])
	return int(n), true //nolint:gosec // at most MaxCommand and a little
}

// load replaces the stub of an entry by its data.
func (f files) load(l *raft.Log) error {
	size, ok := sizeOfStub(l)
	if !ok {
		return nil
	}
	r, err := os.Open(f.path(l))
	if errors.Is(err, fs.ErrNotExist) { // deleted since the stub was read
		return raft.ErrLogNotFound
	}
	if err != nil {
		return err
	}
	l.Data = make([]byte, size)
	_, err = io.ReadFull(r, l.Data)
	return errors.Join(err, r.Close())
}

// remove removes the data of deleted entries. What cannot be removed now is at the next
// start.
func (f files) remove(first, last uint64) {
	_ = f.each(func(index, _ uint64, path string) error {
		if index < first || index > last {
			return nil
		}
		return os.Remove(path)
	})
}

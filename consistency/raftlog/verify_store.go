package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"runtime/debug"
	"sync/atomic"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	bolterrors "go.etcd.io/bbolt/errors"
)

// keyCurrentTerm is the Raft library's key in the stable store.
const keyCurrentTerm = "CurrentTerm"

var errReceivedDamaged = errors.New("the leader sent a log entry that does not match its checksum")

func crc(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// checksumOf returns the checksum that an entry carries in its Extensions field. Releases up to 0.4.0
// store and replicate that field, but do not set it.
func checksumOf(l *raft.Log) []byte {
	// The result is the CRC of four values: the CRC of the data, the index, the term and the type.
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 24), crc(l.Data))
	b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, l.Index), l.Term)
	return binary.BigEndian.AppendUint32(b[:0], crc(append(b, byte(l.Type))))
}

// withChecksums returns the entries with checksums. It verifies those that already have one.
func withChecksums(logs []*raft.Log) ([]*raft.Log, error) {
	out := make([]*raft.Log, len(logs))
	for i, l := range logs {
		sum := checksumOf(l)
		if len(l.Extensions) > 0 && !bytes.Equal(l.Extensions, sum) {
			return nil, errReceivedDamaged
		}
		out[i] = new(*l)
		out[i].Extensions = sum
	}
	return out, nil
}

// checkedStore is the log and stable store on disk. It verifies what it reads, and turns the panics
// of bbolt into ErrDamaged.
type checkedStore struct {
	*raftboltdb.BoltStore

	path  string
	blobs blobStore
	mark  *markFile            // nil if the store is read-only
	node  atomic.Pointer[Node] // nil unless the node is running

	broken atomic.Pointer[error] // set after a panic, which may have left the locks of bbolt held
}

// check stops the node if err is damage, and returns err.
func (s *checkedStore) check(err error) error {
	if n := s.node.Load(); n != nil && errors.Is(err, ErrDamaged) {
		n.stopDamaged(err)
	}
	return err
}

// guard runs fn, which accesses bbolt, and converts a panic or memory fault to ErrDamaged. After a panic,
// every call returns the same error without running fn.
func (s *checkedStore) guard(fn func() error) (err error) {
	if broken := s.broken.Load(); broken != nil {
		return *broken
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // the file is mapped into memory
	defer func() {
		if p := recover(); p != nil {
			err = damaged(s.path, "it is truncated or malformed (%v)", p)
			s.broken.Store(new(err))
		}
		err = s.check(err)
	}()
	return fn()
}

// FirstIndex implements raft.LogStore.
func (s *checkedStore) FirstIndex() (uint64, error) {
	first, _, err := s.bounds()
	return first, err
}

// LastIndex implements raft.LogStore.
func (s *checkedStore) LastIndex() (uint64, error) {
	_, last, err := s.bounds()
	return last, err
}

func (s *checkedStore) bounds() (first, last uint64, err error) {
	err = s.guard(func() (err error) {
		if first, err = s.BoltStore.FirstIndex(); err == nil {
			last, err = s.BoltStore.LastIndex()
		}
		return err
	})
	return first, last, err
}

func (s *checkedStore) currentTerm() (term uint64, err error) {
	err = s.guard(func() (err error) {
		_, _ = s.BoltStore.GetUint64([]byte("LastVoteTerm")) // a malformed value must panic here and not in Raft
		if term, err = s.BoltStore.GetUint64([]byte(keyCurrentTerm)); errors.Is(err, raftboltdb.ErrKeyNotFound) {
			return nil
		}
		return err
	})
	return term, err
}

// GetLog implements raft.LogStore. It returns the stub of a large command; see getFull.
func (s *checkedStore) GetLog(index uint64, l *raft.Log) error {
	return s.guard(func() error {
		*l = raft.Log{}
		switch err := s.BoltStore.GetLog(index, l); {
		case errors.Is(err, raft.ErrLogNotFound), errors.Is(err, bolterrors.ErrDatabaseNotOpen):
			return err
		case err != nil || l.Index != index:
			return damaged(s.path, "entry %d cannot be decoded", index)
		}
		if _, stub := sizeOfStub(l); stub {
			return nil
		}
		return verifyEntry(s.path, l)
	})
}

func verifyEntry(file string, l *raft.Log) error {
	if len(l.Extensions) > 0 && !bytes.Equal(l.Extensions, checksumOf(l)) {
		return damaged(file, "entry %d does not match its checksum", l.Index)
	}
	return nil
}

// getFull reads an entry with all of its data.
func (s *checkedStore) getFull(index uint64, l *raft.Log) error {
	err := s.GetLog(index, l)
	size, stub := sizeOfStub(l)
	if err != nil || !stub {
		return err
	}
	if size <= maxInlineBytes || size > 2*MaxCommand {
		return s.check(damaged(s.path, "entry %d has an invalid size", index))
	}
	if err = s.blobs.load(l); err == nil {
		return s.check(verifyEntry(s.blobs.path(l), l))
	}
	// The blob could not be loaded. A missing or short blob is damage only if its entry is still in the
	// log, because DeleteRange may have removed both in the meantime.
	var again raft.Log
	incomplete := errors.Is(err, raft.ErrLogNotFound) || errors.Is(noEOF(err), io.ErrUnexpectedEOF)
	if incomplete && s.GetLog(index, &again) == nil && again.Term == l.Term {
		return s.check(damaged(s.blobs.path(l), "it is missing or too short"))
	}
	return err
}

// StoreLogs implements raft.LogStore.
func (s *checkedStore) StoreLogs(logs []*raft.Log) error {
	stored, err := s.blobs.store(logs)
	if err == nil {
		err = s.guard(func() error { return s.BoltStore.StoreLogs(stored) })
	}
	// The mark records only entries of the current term.
	if n := len(logs); err == nil && n > 0 && logs[n-1].Term == s.mark.term.Load() {
		s.mark.write(mark{logs[n-1].Term, logs[n-1].Index})
	}
	return err
}

// Get implements raft.StableStore.
func (s *checkedStore) Get(key []byte) (value []byte, err error) {
	err = s.guard(func() (err error) { value, err = s.BoltStore.Get(key); return err })
	return value, err
}

// GetUint64 implements raft.StableStore.
func (s *checkedStore) GetUint64(key []byte) (value uint64, err error) {
	err = s.guard(func() (err error) { value, err = s.BoltStore.GetUint64(key); return err })
	return value, err
}

// Set implements raft.StableStore.
func (s *checkedStore) Set(key, value []byte) error {
	return s.guard(func() error { return s.BoltStore.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (s *checkedStore) SetUint64(key []byte, value uint64) error {
	err := s.guard(func() error { return s.BoltStore.SetUint64(key, value) })
	switch {
	case string(key) != keyCurrentTerm: // other keys need no special handling
	case err == nil:
		s.mark.setTerm(value)
	case errors.Is(err, ErrDamaged): // The library would panic. A broken store grants no vote anyway.
		return nil
	}
	return err
}

// Close closes the file, unless that could block forever.
func (s *checkedStore) Close() error {
	if s.broken.Load() != nil {
		return nil
	}
	return s.BoltStore.Close()
}

// DeleteRange implements raft.LogStore. Compaction never deletes the last entry, so a range that
// includes the last entry means that the leader is replacing entries. A leader replaces an applied entry
// only if a quorum has lost it. This node would never apply the replacement, so it stops instead.
func (s *checkedStore) DeleteRange(first, last uint64) error {
	end, err := s.LastIndex()
	if err != nil {
		return err
	}
	if n := s.node.Load(); n != nil && last >= end {
		if applied := n.minApplied(); first <= applied && applied <= last {
			return s.check(damaged(s.path, "the cluster has lost entries %d to %d, which this node has applied", first, applied))
		}
	}
	if err = s.guard(func() error { return s.BoltStore.DeleteRange(first, last) }); err == nil {
		s.blobs.remove(first, last)
	}
	return err
}

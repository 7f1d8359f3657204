package raftlog

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/test/support/need"
)

const testEntries = 80

func testEntry(index uint64) *raft.Log {
	return &raft.Log{Index: index, Term: 1, Type: raft.LogCommand, Data: []byte{formatSingle, byte(KindDB), byte(index)}}
}

// After any one flipped bit, the log is either reported as damaged, or opens with all of its entries.
func TestFlippedBitInLogFile(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "raft")
	s, path := openTestStore(t, dir), filepath.Join(dir, logFile)
	err := s.bolt.SetUint64([]byte(keyCurrentTerm), 1)
	for i := range uint64(testEntries) {
		err = errors.Join(err, s.logs.StoreLog(testEntry(i+1)))
	}
	intact, readErr := os.ReadFile(path)
	if err := errors.Join(err, readErr, s.close()); err != nil {
		t.Fatal(err)
	}
	r, detected, rounds := rand.New(rand.NewPCG(1, 2)), 0, need.Size(500, 20_000)
	for range rounds {
		data := bytes.Clone(intact)
		at := r.IntN(10)*4096 + r.IntN(16<<r.IntN(9)) // favors the headers
		data[at] ^= 1 << r.IntN(8)
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Verify(dir, 1); errors.Is(err, ErrDamaged) {
			detected++
		} else if err = errors.Join(err, readTestEntries(openTestStore(t, dir))); err != nil {
			t.Fatalf("byte %d: %v", at, err)
		}
	}
	if detected == 0 || detected == rounds {
		t.Errorf("%d of %d flips were detected, but only some pages are in use", detected, rounds)
	}
}

func readTestEntries(s *store) error {
	for i := range uint64(testEntries) {
		var l raft.Log
		if err := s.bolt.getFull(i+1, &l); err != nil || l.Term != 1 || !bytes.Equal(l.Data, testEntry(i+1).Data) {
			return errors.Join(errors.New("an entry has changed"), err)
		}
	}
	return s.close()
}

// A follower verifies an entry itself, even if the leader has not.
func TestReceivedEntryIsVerified(t *testing.T) {
	l := testEntry(1)
	l.Extensions = checksumOf(l)
	l.Data[2]++
	if err := openTestStore(t, t.TempDir()).logs.StoreLog(l); !errors.Is(err, errReceivedDamaged) {
		t.Errorf("got %v", err)
	}
}

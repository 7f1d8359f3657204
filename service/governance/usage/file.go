package usage

import (
	"encoding/binary"
	"errors"
	"strings"

	"github.com/pharos-registry/pharos/persistence/notes"
)

// headerKey is the key of the file's header record. The record's First field holds the time at
// which recording began, and its Last field holds the time of the latest use that was dropped.
const headerKey = "table"

func (s *Seen) encode(b []byte) []byte {
	var flags int64
	if s.Inferred {
		flags = 1
	}
	for _, n := range [...]int64{s.First, s.Last, s.Queries, flags} {
		b = binary.AppendVarint(b, n)
	}
	return b
}

func decodeSeen(b []byte) (_ Seen, ok bool) {
	var f [4]int64
	_, ok = readVarints(b, f[:])
	return seenOf(f), ok
}

// seenOf converts the numbers that encode writes.
func seenOf(f [4]int64) Seen {
	return Seen{First: f[0], Last: f[1], Queries: f[2], Inferred: f[3]&1 != 0}
}

// readVarints fills into from the start of b.
func readVarints(b []byte, into []int64) (rest []byte, ok bool) {
	for i := range into {
		n, size := binary.Varint(b)
		if size <= 0 {
			return nil, false
		}
		into[i], b = n, b[size:]
	}
	return b, true
}

func (t *table) load(path string) error {
	file, err := notes.Read(path)
	for key, value := range file.All {
		switch s, ok := decodeSeen(value); {
		case !ok:
		case strings.HasPrefix(key, readKeyPrefix):
			upsertEdge(t.reads, MaxEdges, []byte(key), s, min(strings.Count(key, "\n"), maxReadFields))
		case strings.HasSuffix(key, othersKey):
			upsertEdge(t.others, MaxEdges, []byte(key), s, keyFields)
		case key != headerKey:
			t.upsertNamed([]byte(key), s)
		case !file.Torn: // a truncated file lacks edges, so its recorded start time is ignored
			t.recordingSince, t.lastLoss = s.First, s.Last
		}
	}
	return err
}

// edgeRecord is an edge as written to the file or sent to a peer.
type edgeRecord struct {
	Seen

	Key string `json:"key"`
}

func (t *table) records() []edgeRecord {
	all := append(make([]edgeRecord, 0, 1+len(t.named)+len(t.others)), edgeRecord{Seen{First: t.recordingSince, Last: t.lastLoss}, headerKey})
	for key, s := range t.all {
		all = append(all, edgeRecord{*s, key})
	}
	for key, s := range t.reads {
		all = append(all, edgeRecord{*s, key})
	}
	return all
}

func writeRecords(path string, all []edgeRecord) error {
	file := notes.New(path)
	err := file.Rewrite(func(yield func(string, []byte) bool) {
		var b []byte
		for i := range all {
			b = all[i].encode(b[:0])
			if !yield(all[i].Key, b) {
				return
			}
		}
	})
	return errors.Join(err, file.Close())
}

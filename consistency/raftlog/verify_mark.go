package raftlog

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"sync/atomic"
)

// MarkSuffix is appended to Options.Dir to name the file that records how far the log has come.
// Delete that file together with the directory, or Verify reports the log as lost.
const MarkSuffix = ".check"

// mark is a node's current term, and the index of its last entry from that term. It never
// decreases, because a leader does not replace its own entries.
type mark struct{ term, index uint64 }

func (m mark) isBefore(other mark) bool {
	return m.term < other.term || (m.term == other.term && m.index < other.index)
}

func (m mark) encode() []byte {
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(make([]byte, 0, 20), m.term), m.index)
	return binary.BigEndian.AppendUint32(b, crc(b))
}

func markPath(dir string) string { return filepath.Clean(dir) + MarkSuffix }

// readMark returns the zero mark if the file is missing or invalid.
func readMark(dir string) mark {
	if b, _ := os.ReadFile(markPath(dir)); len(b) >= 16 {
		if m := (mark{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}); bytes.Equal(m.encode(), b) {
			return m
		}
	}
	return mark{}
}

// markFile records the mark after each sync of the log. It is never synced and ignores errors,
// because an earlier mark only detects less.
type markFile struct {
	file *os.File // nil if it could not be created
	term atomic.Uint64
}

func openMarkFile(dir string, term uint64) *markFile {
	m := new(markFile)
	m.file, _ = os.OpenFile(markPath(dir), os.O_WRONLY|os.O_CREATE, 0o600)
	m.term.Store(term)
	return m
}

func (m *markFile) setTerm(term uint64) {
	if m.term.Swap(term) != term {
		m.write(mark{term: term})
	}
}

func (m *markFile) write(at mark) { _, _ = m.file.WriteAt(at.encode(), 0) }

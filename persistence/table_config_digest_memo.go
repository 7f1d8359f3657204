package persistence

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"os"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
)

const (
	// digestMemoSuffix is appended to the local copy's path to name the file of the digestMemo.
	digestMemoSuffix = ".digests"
	// digestMemoRetention is how long an unused entry is retained at least. It must be longer than
	// fullSyncInterval, because a full sync uses the entries of all current configs.
	digestMemoRetention = time.Hour
)

// memoSum is a key or an MD5 in a digestMemo. The zero MD5 marks content that cannot be decrypted.
type memoSum [16]byte

// digestMemo maps the fingerprints of stored values to the MD5s of their content, so that content
// whose MD5 the database cannot compute is transferred only once. An entry never becomes wrong,
// because a fingerprint changes with the content. The zero value is ready to use, and a nil memo
// stores nothing.
type digestMemo struct {
	mu            sync.Mutex          // guards the fields below
	recent, older map[memoSum]memoSum // entries used since and before rotated
	rotated       time.Time
	unsaved       bool
}

// memoKey includes the config's key, because encrypted content is valid only for its own config.
func memoKey(k ConfigKey, fingerprint string) memoSum {
	sum := sha256.Sum256(append(k.associatedData(), fingerprint...))
	return memoSum(sum[:])
}

// get returns the MD5 for a fingerprint, which is "" if the content cannot be decrypted.
func (m *digestMemo) get(k ConfigKey, fingerprint string) (digest string, ok bool) {
	if m == nil {
		return "", false
	}
	key := memoKey(k, fingerprint)
	m.mu.Lock()
	sum, ok := m.recent[key]
	if !ok {
		if sum, ok = m.older[key]; ok {
			m.addRecent(key, sum)
		}
	}
	m.mu.Unlock()
	if sum == (memoSum{}) {
		return "", ok
	}
	return hex.EncodeToString(sum[:]), true
}

func (m *digestMemo) put(k ConfigKey, fingerprint, digest string) {
	if m == nil {
		return
	}
	var sum memoSum
	_, _ = hex.Decode(sum[:], []byte(digest)) // an MD5 or ""
	key := memoKey(k, fingerprint)
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.recent[key]; !ok {
		m.addRecent(key, sum)
		m.unsaved = true
	}
}

// addRecent adds an entry, and discards the entries that have not been used for a long time. The
// caller must hold mu.
func (m *digestMemo) addRecent(key, sum memoSum) {
	switch now := time.Now(); {
	case m.recent == nil:
		m.recent, m.rotated = map[memoSum]memoSum{}, now
	case now.Sub(m.rotated) > digestMemoRetention:
		m.recent, m.older, m.rotated = map[memoSum]memoSum{}, m.recent, now
	}
	m.recent[key] = sum
	delete(m.older, key)
}

// save writes the recently used entries to a file, followed by a checksum, if there are new entries.
// It omits content that cannot be decrypted, because the next startup may have its key.
func (m *digestMemo) save(path string) error {
	var b []byte
	m.mu.Lock()
	if m.unsaved {
		for key, sum := range m.recent {
			if sum != (memoSum{}) {
				b = append(append(b, key[:]...), sum[:]...)
			}
		}
	}
	m.unsaved = false
	m.mu.Unlock()
	if len(b) == 0 {
		return nil
	}
	return atomicfile.Write(path, binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)))
}

// load reads the entries that save wrote. It ignores a missing or damaged file, which only causes
// content to be read again. Call it before the memo is used.
func (m *digestMemo) load(path string) {
	const half = len(memoSum{})
	b, err := os.ReadFile(path) //nolint:gosec // the path is derived from the local copy's
	end := len(b) - crc32.Size
	if err != nil || end < 0 || end%(2*half) != 0 || crc32.ChecksumIEEE(b[:end]) != binary.BigEndian.Uint32(b[end:]) {
		return
	}
	m.older = make(map[memoSum]memoSum, end/(2*half))
	for b = b[:end]; len(b) > 0; b = b[2*half:] {
		m.older[memoSum(b)] = memoSum(b[half:])
	}
}

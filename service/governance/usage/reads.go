package usage

import (
	"bytes"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/config"
)

// The key of a config read has eight fields, each ending in a newline: "read", ViaQuery, KindConfig,
// the namespace, the group, the data ID, the client's address and its application. The account of a
// client that logs in is a ninth field.
const (
	readKeyPrefix     = "read\n"
	maxReadFields     = 9
	configQueryPrefix = ViaQuery + "\n" + KindConfig + "\n"
)

// addRead records which client read a config, and ignores uses other than config reads. Edges
// cannot provide this information, because they identify a caller by service or application rather
// than by address.
func (t *table) addRead(target []byte, from sender, s Seen) {
	if bytes.HasPrefix(target, []byte(configQueryPrefix)) {
		var fields int
		t.keyBuffer, fields = from.appendKey(append(append(t.keyBuffer[:0], readKeyPrefix...), target...))
		upsertEdge(t.reads, MaxEdges, t.keyBuffer, s, 1+targetFields+fields)
	}
}

// Read records that a client read a config.
type Read struct {
	Key     config.Key
	IP      string
	App     string
	Account string // "" if the client does not log in
	Last    int64  // Unix ms; up to a minute later than the actual read
	Count   int64
}

// ReadsHere returns the matching config reads that this node has served since the given time, in no
// particular order. It also reports whether the table is full, in which case some reads may be
// missing.
func (s *Service) ReadsHere(since time.Time, match func(*Read) bool) (out []Read, full bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drainQueries(time.Now())
	var r Read
	for key, seen := range s.table.reads {
		if seen.Last < since.UnixMilli() {
			continue
		}
		var f [maxReadFields]string
		for i := range f {
			f[i], key, _ = strings.Cut(key, "\n")
		}
		r = Read{
			Key: config.Key{Tenant: tenantOf(f[3]), Group: f[4], DataID: f[5]},
			IP:  f[6], App: f[7], Account: f[8], Last: seen.Last, Count: seen.Queries,
		}
		if match(&r) {
			out = append(out, r)
		}
	}
	return out, len(s.table.reads) >= MaxEdges
}

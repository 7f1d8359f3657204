package usage

import (
	"bytes"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
)

// The key of a service lookup has seven fields, each ending in a newline: ViaQuery or ViaDNS,
// KindService, the namespace, the group, the service name, the client's address and its application.
const lookupFields = 7

// addLookup records which client looked up a service, and ignores other uses. As with addRead,
// edges cannot provide this information. Lookups are not saved to disk.
func (t *table) addLookup(target, ip, app []byte, s Seen) {
	if _, party, _ := bytes.Cut(target, []byte{'\n'}); bytes.HasPrefix(party, []byte(KindService+"\n")) {
		t.keyBuffer = append(t.keyBuffer[:0], target...)
		t.keyBuffer = append(append(append(append(t.keyBuffer, ip...), '\n'), app...), '\n')
		upsertEdge(t.lookups, MaxEdges, t.keyBuffer, s, lookupFields)
	}
}

// Lookup records that a client requested the instances of a service.
type Lookup struct {
	Key  naming.Key
	IP   string // as reported by the client
	App  string
	Last int64 // Unix ms; up to MaxDelay later than the actual lookup
}

// MaxDelay limits how long after a request its time is recorded.
const MaxDelay = sampleInterval

// LookupsHere returns the matching service lookups that this node has served since it started, in no
// particular order. The function match must not block.
func (s *Service) LookupsHere(match func(*Lookup) bool) (out []Lookup) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drainQueries(time.Now())
	var l Lookup
	for key, seen := range s.table.lookups {
		var f [lookupFields]string
		for i := range f {
			f[i], key, _ = strings.Cut(key, "\n")
		}
		l = Lookup{naming.Key{Namespace: f[2], Group: f[3], Service: f[4]}, f[5], f[6], seen.Last}
		if match(&l) {
			out = append(out, l)
		}
	}
	return out
}

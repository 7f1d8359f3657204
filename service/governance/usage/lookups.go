package usage

import (
	"bytes"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
)

// The key of a service lookup has seven fields, each ending in a newline: ViaQuery or ViaDNS,
// KindService, the namespace, the group, the service name, the client's address and its application.
// The account of a client that logs in is an eighth field.
const maxLookupFields = 8

// addLookup records which client looked up a service, and ignores other uses. As with addRead,
// edges cannot provide this information. Lookups are not saved to disk.
func (t *table) addLookup(target []byte, from sender, s Seen) {
	if _, party, _ := bytes.Cut(target, []byte{'\n'}); bytes.HasPrefix(party, []byte(KindService+"\n")) {
		var fields int
		t.keyBuffer, fields = from.appendKey(append(t.keyBuffer[:0], target...))
		upsertEdge(t.lookups, MaxEdges, t.keyBuffer, s, targetFields+fields)
	}
}

// Lookup records that a client requested the instances of a service.
type Lookup struct {
	Key     naming.Key
	IP      string // as reported by the client
	App     string
	Account string // "" if the client does not log in
	Last    int64  // Unix ms; up to MaxDelay later than the actual lookup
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
		var f [maxLookupFields]string
		for i := range f {
			f[i], key, _ = strings.Cut(key, "\n")
		}
		l = Lookup{naming.Key{Namespace: f[2], Group: f[3], Service: f[4]}, f[5], f[6], f[7], seen.Last}
		if match(&l) {
			out = append(out, l)
		}
	}
	return out
}

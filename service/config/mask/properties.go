package mask

import (
	"strings"

	"github.com/pharos-registry/pharos/service/base/properties"
)

// findInProperties finds the secrets whose key is continued on another line or is followed by a form feed, as
// a properties file allows. The line scanner misses them.
func (m *Masker) findInProperties(text string) (spans []span) {
	if !strings.Contains(text, "\\\n") && !strings.Contains(text, "\\\r") && !strings.Contains(text, "\f") {
		return nil
	}
	for e := range properties.Entries(text) {
		if !strings.ContainsAny(e.RawKey, "\r\n") && !strings.Contains(text[e.Start:e.ValueStart], "\f") {
			continue
		}
		if key := properties.Unescape(e.RawKey); m.isSecret("", key) {
			spans = append(spans, span{from: e.ValueStart, to: e.End, path: key})
		}
	}
	return spans
}

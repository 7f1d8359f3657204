package mask

import (
	"strings"

	"github.com/pharos-registry/pharos/service/config/internal/properties"
)

// findInProperties finds the secrets whose key is continued on another line, as a properties file
// allows. The line scanner misses them, because no single line has both the name and its separator.
func (m *Masker) findInProperties(text string) (spans []span) {
	if !strings.Contains(text, "\\\n") && !strings.Contains(text, "\\\r") {
		return nil
	}
	for e := range properties.Entries(text) {
		if !strings.ContainsAny(e.RawKey, "\r\n") {
			continue
		}
		if key := properties.Unescape(e.RawKey); m.isSecret("", key) {
			spans = append(spans, span{from: e.ValueStart, to: e.End, path: key})
		}
	}
	return spans
}

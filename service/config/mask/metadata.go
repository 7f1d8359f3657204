package mask

import (
	"encoding/json"
	"strings"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// metadataKey is the name of the parameters and JSON members that hold the metadata of an instance, a service
// or a cluster.
const metadataKey = "metadata"

// MayHaveMetadata returns false if HideMetadata certainly leaves a value unchanged.
func MayHaveMetadata(name, value string) bool {
	return name == metadataKey || strings.Contains(value, metadataKey)
}

// HideMetadata masks the secrets in the metadata of instances, services and clusters. name is the parameter
// that has the value, or "". The value is either metadata itself, JSON with metadata at any depth, or a
// message about metadata. Any other value is unchanged. If m is nil, the default keywords apply.
func (m *Masker) HideMetadata(name, value string) Text {
	return Viewer{masker: m}.HideMetadata(name, value)
}

// HideMetadata is like [Masker.HideMetadata], regardless of the user's permissions.
func (v Viewer) HideMetadata(name, value string) Text {
	if !MayHaveMetadata(name, value) {
		return Text{Shown: value}
	}
	m, content := v.maskerOrDefault(), keypaths.NewContent("json", "", value)
	roots, isJSON := content.Roots("json")
	if name == metadataKey || !isJSON {
		return m.HideIn(content)
	}
	var out Text
	var b strings.Builder
	at := 0
	for _, n := range findMetadata(roots) {
		from, to := n.Range()
		hidden := m.hideMember(n, value[from:to])
		b.WriteString(value[at:from] + hidden.Shown)
		out.Places, at = append(out.Places, hidden.Places...), to
	}
	out.Shown = b.String() + value[at:]
	return out
}

// HideMetadataChange masks the metadata in two JSON states of one subject. A changed secret becomes NewToken.
func (v Viewer) HideMetadataChange(before, after string) (shownBefore, shownAfter string) {
	old, updated := v.HideMetadata("", before), v.HideMetadata("", after)
	if before == "" {
		return "", updated.Shown
	}
	return old.Shown, updated.MarkChanges(old)
}

// findMetadata returns the outermost metadata members, in source order.
func findMetadata(nodes []*keypaths.Node) (found []*keypaths.Node) {
	for _, n := range nodes {
		if n.Key() == metadataKey {
			found = append(found, n)
		} else {
			found = append(found, findMetadata(n.Members())...)
		}
	}
	return found
}

// hideMember masks a JSON value that is written as raw. Metadata that is encoded in a string stays a string.
func (m *Masker) hideMember(n *keypaths.Node, raw string) Text {
	if !n.IsString() {
		return m.Hide("", raw)
	}
	hidden := m.Hide("", n.Value())
	quoted, _ := json.Marshal(hidden.Shown) // a string always encodes
	hidden.Shown = string(quoted)
	return hidden
}

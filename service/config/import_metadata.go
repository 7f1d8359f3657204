package config

import (
	"net/url"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/service/base/textfile"
)

// Names of an archive's metadata file in the v1 format, in which Nacos stores only application
// names, and in the v2 format. Pharos adds fields to both formats in ways that Nacos ignores.
const (
	metadataFileV1 = ".meta.yml"
	metadataFileV2 = ".metadata.yml"
)

// metaItem is the archive metadata of one config. A nil field is absent from the archive.
type metaItem struct {
	DataID, Group                  string
	AppName, Desc, Type            *string
	Tags, Key, Use, Effect, Schema *string

	line int // where the item starts in v2 metadata
}

type metaField struct {
	name  string
	value **string
}

// allFields returns the item's fields, sorted by name.
func (m *metaItem) allFields() []metaField {
	id, group := &m.DataID, &m.Group
	return []metaField{
		{"appName", &m.AppName},
		{"configTags", &m.Tags},
		{"dataId", &id},
		{"desc", &m.Desc},
		{"effect", &m.Effect},
		{"encryptedDataKey", &m.Key},
		{"group", &group},
		{"schema", &m.Schema},
		{"type", &m.Type},
		{"use", &m.Use},
	}
}

// optionalFields returns all fields except the data ID and the group, sorted by name.
func (m *metaItem) optionalFields() []metaField {
	return slices.DeleteFunc(m.allFields(), func(f metaField) bool { return f.name == "dataId" || f.name == "group" })
}

// set sets a field by its name. It ignores unknown names.
func (m *metaItem) set(name, value string) {
	switch name {
	case "dataId":
		m.DataID = value
	case "group":
		m.Group = value
	case "appName":
		m.AppName = &value
	case "configTags":
		m.Tags = &value
	case "desc":
		m.Desc = &value
	case "effect":
		m.Effect = &value
	case "encryptedDataKey":
		m.Key = &value
	case "schema":
		m.Schema = &value
	case "type":
		m.Type = &value
	case "use":
		m.Use = &value
	}
}

// applyMetadataV1 attaches v1 metadata, which consists of name=value lines, to items and adds them
// to the archive. meta is empty if the archive has no metadata.
func (a *archive) applyMetadataV1(items []archivedConfig, meta string) error {
	values, err := parseMetadataV1(meta)
	if err != nil {
		return err
	}
	for _, m := range items {
		m.meta = &metaItem{}
		name := metaKeyPrefix(m.group, m.dataID)
		if app, ok := values[name+"app"]; ok {
			m.meta.AppName = &app
		}
		for _, f := range m.meta.optionalFields() {
			if v, ok := values[name+f.name]; ok {
				if v, err := url.QueryUnescape(v); err == nil {
					*f.value = &v
				}
			}
		}
		if !a.shouldSkip(&m, *m.meta != metaItem{}) {
			a.configs = append(a.configs, m)
		}
	}
	return nil
}

func parseMetadataV1(meta string) (map[string]string, error) {
	values, number := map[string]string{}, 0
	for line := range strings.SplitSeq(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(meta), "\n") {
		number++
		if isBlank(line) {
			continue
		}
		part := strings.Split(strings.TrimRight(line, "="), "=") // like Java's split, which drops trailing empty parts
		if len(part) != 2 {
			return nil, metadataError(metadataFileV1, number, "expected a line such as GROUP.NAME.app=APPLICATION")
		}
		// Two configs can have the same key, such as a.b/c.d and a/b.c.d, so only a contradiction is an error.
		if earlier, ok := values[part[0]]; ok && earlier != part[1] {
			return nil, duplicateMetadataError(metadataFileV1, number, part[0])
		}
		values[part[0]] = part[1]
	}
	return values, nil
}

// metaKeyPrefix returns the prefix of a config's keys in v1 metadata. The last dot of the data ID
// is written as a tilde.
func metaKeyPrefix(group, dataID string) string {
	if dot := strings.LastIndexByte(dataID, '.'); dot >= 0 {
		dataID = dataID[:dot] + "~" + dataID[dot+1:]
	}
	return group + "." + dataID + "."
}

// applyMetadataV2 attaches v2 metadata to items and adds them to the archive. Files without
// metadata, and metadata without a file, are reported as unrecognized.
func (a *archive) applyMetadataV2(items []archivedConfig, meta string) error {
	described, err := parseMetadata(meta)
	if err != nil {
		return err
	}
	byName, err := indexByName(described)
	if err != nil {
		return err
	}
	hasFile := make([]bool, len(described))
	var unlisted []Entry
	for _, m := range items {
		name := m.group + "/" + m.dataID
		i, ok := byName[name]
		if ok {
			hasFile[i], m.meta = true, &described[i]
		}
		switch {
		case a.shouldSkip(&m, ok):
		case ok:
			a.configs = append(a.configs, m)
		default:
			unlisted = append(unlisted, newEntry(name, SkipUnlisted, "the file is not listed in "+metadataFileV2+"; add it there, or delete "+metadataFileV2+" to import all files"))
		}
	}
	a.unrecognized = append(unlisted, a.unrecognized...)
	for i, d := range described {
		if !hasFile[i] {
			a.unrecognized = append(a.unrecognized, newEntry(d.Group+"/"+d.DataID, SkipMissing, "the file is listed in "+metadataFileV2+", but is not in the archive"))
		}
	}
	return nil
}

// indexByName returns the index of each item by GROUP/NAME.
func indexByName(items []metaItem) (map[string]int, error) {
	byName := make(map[string]int, len(items))
	for i, d := range items {
		if isBlank(d.DataID) || isBlank(d.Group) {
			return nil, metadataError(metadataFileV2, d.line, "the item needs both a dataId and a group")
		}
		name := d.Group + "/" + d.DataID
		if _, ok := byName[name]; ok {
			return nil, duplicateMetadataError(metadataFileV2, d.line, name)
		}
		byName[name] = i
	}
	return byName, nil
}

// Metadata is parsed in chunks of about metaChunkSize bytes, because a YAML tree needs some twenty
// times the memory of its source. Every value is followed by a delimiter, so maxDelimiters bounds
// the tree of a chunk.
const (
	metaChunkSize = 256 << 10
	maxDelimiters = 1_000_000
)

// parseMetadata parses the list under the first key of v2 metadata, whatever the key's name. It
// parses a long list in chunks if each item starts on a new line.
func parseMetadata(s string) ([]metaItem, error) {
	key, list, ok := strings.Cut(s, "\n")
	indent := list[:len(list)-len(strings.TrimLeft(list, " "))]
	if len(s) <= metaChunkSize || !ok || !strings.HasSuffix(strings.TrimSpace(key), ":") || !strings.HasPrefix(list[len(indent):], "- ") {
		return parseItems(s, 0)
	}
	var all []metaItem
	for skippedLines := 0; list != ""; {
		end := len(list)
		if end > metaChunkSize {
			if next := strings.Index(list[metaChunkSize:], "\n"+indent+"- "); next >= 0 {
				end = metaChunkSize + next + 1
			}
		}
		items, err := parseItems(key+"\n"+list[:end], skippedLines)
		if err != nil {
			return nil, err
		}
		skippedLines += strings.Count(list[:end], "\n")
		all, list = append(all, items...), list[end:]
	}
	return all, nil
}

// parseItems parses one chunk of YAML metadata. The parser limits the nesting depth. Aliases are
// rejected, because they allow unbounded expansion. skippedLines is the number of lines in earlier chunks.
func parseItems(s string, skippedLines int) ([]metaItem, error) {
	invalid := func(line int, cause string) error {
		return metadataError(metadataFileV2, skippedLines+max(line, 1), cause)
	}
	delimiters := 0
	for _, sign := range []string{"\n", "\r", ",", "[", "{"} {
		delimiters += strings.Count(s, sign)
	}
	if delimiters > maxDelimiters {
		return nil, invalid(1, "the list is too long to read in this layout; start each item on a new line")
	}
	var doc yaml.Node
	if err := yaml.Unmarshal([]byte(s), &doc); err != nil {
		fault := textfile.YAMLFault(s, err)
		return nil, invalid(fault.Line, fault.Cause)
	}
	if alias := findAlias(&doc); alias != nil {
		return nil, invalid(alias.Line, "anchors and aliases are not supported; write the values out")
	}
	root := &doc
	if len(doc.Content) > 0 {
		root = doc.Content[0]
	}
	if root.Kind != yaml.MappingNode || len(root.Content) < 2 || root.Content[1].Kind != yaml.SequenceNode {
		return nil, invalid(root.Line, `expected "metadata:", followed by a list of configs`)
	}
	list := root.Content[1].Content
	items := make([]metaItem, len(list))
	for i, n := range list {
		if n.Kind != yaml.MappingNode {
			return nil, invalid(n.Line, "the item needs both a dataId and a group")
		}
		items[i].fill(n)
		items[i].line = skippedLines + n.Line
	}
	return items, nil
}

// fill sets the known fields from a YAML mapping. It ignores null and non-scalar values.
func (m *metaItem) fill(n *yaml.Node) {
	for i := 0; i+1 < len(n.Content); i += 2 {
		if v := n.Content[i+1]; v.Kind == yaml.ScalarNode && v.ShortTag() != "!!null" {
			m.set(n.Content[i].Value, v.Value)
		}
	}
}

// findAlias returns the first node under n that is an alias or has an anchor, or nil.
func findAlias(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode || n.Anchor != "" {
		return n
	}
	for _, member := range n.Content {
		if alias := findAlias(member); alias != nil {
			return alias
		}
	}
	return nil
}

package config

import (
	"archive/zip"
	"context"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// Export selects the configs to export: by ID if IDs is set, and otherwise by its other fields.
type Export = persistence.ConfigExport

// Shown is a content filter, such as secret masking, that is applied before content is written to
// an archive.
type Shown func(k Key, content string) string

// Exported is a selection of configs that is ready to be written as an archive.
type Exported struct {
	service *Service
	ids     []int64
}

// Export selects the configs that match e, and fails if authorize denies any of them. If configs in
// different namespaces have the same group and data ID, only the one that the database returns
// first is exported.
func (s *Service) Export(ctx context.Context, e Export, authorize Permit) (*Exported, error) {
	if len(e.IDs) == 0 && e.DataID == "" {
		_ = s.db.Sync(ctx, persistence.SyncScope{Modified: true}) // rows may have just vanished; during an outage, the local copy is exported
	}
	x := &Exported{service: s}
	names := map[string]bool{}
	var denied error
	err := s.db.EachKey(ctx, e, func(id int64, k Key) error {
		denied = authorize(k)
		if denied != nil {
			return denied
		}
		if len(e.IDs) > 0 { // only a selection by ID can span namespaces
			name := k.Group + "/" + k.DataID
			if names[name] {
				return nil
			}
			names[name] = true
		}
		x.ids = append(x.ids, id)
		return nil
	})
	if denied != nil {
		return nil, denied
	}
	return x, service.Stored(err)
}

// WriteTo writes the archive: one entry with the current main version of each config, followed by
// the metadata, in the v2 format if v2 is set. shown filters each config's content, and may be nil.
func (e *Exported) WriteTo(ctx context.Context, w io.Writer, v2 bool, shown Shown) error {
	z := zip.NewWriter(w)
	name, describe := metadataFileV1, writeMetadataV1
	var meta strings.Builder
	if v2 {
		name, describe = metadataFileV2, writeMetadataV2
		meta.WriteString("metadata:\n")
	}
	headerLen := meta.Len()
	err := e.service.db.EachConfig(ctx, e.ids, func(r *Row) error {
		if r.Err != nil {
			return r.Err
		}
		describe(&meta, r)
		content := r.Content
		if shown != nil {
			content = shown(r.ConfigKey, content)
		}
		if strings.HasPrefix(content, utf8BOM) {
			content = utf8BOM + content // an import strips one byte order mark
		}
		return addEntry(z, escapeEntryName(r.Group)+"/"+escapeEntryName(r.DataID), content)
	})
	if err != nil {
		return service.Stored(err)
	}
	text := meta.String()
	if v2 && len(text) == headerLen {
		text = "metadata: []\n"
	}
	if text != "" {
		if err := addEntry(z, name, text); err != nil {
			return err
		}
	}
	return z.Close()
}

func addEntry(z *zip.Writer, name, content string) error {
	w, err := z.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: time.Now()})
	if err != nil {
		return err
	}
	_, err = io.WriteString(w, content)
	return err
}

// metaOf returns the metadata of a config. Empty values are included only where Nacos
// writes them too.
func metaOf(r *Row) metaItem {
	m := metaItem{
		AppName: &r.AppName, Desc: r.Desc, Type: r.Type, Tags: nonBlank(r.Tags), Key: nonBlank(&r.EncryptedDataKey), Use: nonBlank(r.Use),
		Effect: nonBlank(r.Effect), Schema: nonBlank(r.Schema), DataID: r.DataID, Group: r.Group,
	}
	if nonBlank(m.Type) == nil { // Nacos rejects metadata without a type
		m.Type = new(typeFromExtension(r.DataID))
	}
	return m
}

// nonBlank returns s, or nil if s is nil or blank.
func nonBlank(s *string) *string {
	if s == nil || isBlank(*s) {
		return nil
	}
	return s
}

// writeMetadataV1 writes a config's metadata in the v1 format. The application name is written
// verbatim, as in Nacos, unless it contains an equals sign or a line break. All other values are
// URL-encoded, because a line may contain only one equals sign.
func writeMetadataV1(b *strings.Builder, r *Row) {
	name, m := metaKeyPrefix(r.Group, r.DataID), metaOf(r)
	if !strings.ContainsAny(r.AppName, "=\r\n") {
		if !isBlank(r.AppName) {
			b.WriteString(name + "app=" + r.AppName + "\r\n")
		}
		m.AppName = nil
	}
	if *m.Type == typeFromExtension(r.DataID) && !isStray(r.Group+"/"+r.DataID) { // a stray-looking name is imported only if it has metadata
		m.Type = nil
	}
	for _, f := range m.optionalFields() {
		if v := nonBlank(*f.value); v != nil {
			b.WriteString(name + f.name + "=" + url.QueryEscape(*v) + "\r\n")
		}
	}
}

// writeMetadataV2 writes a config's metadata as a YAML list item in block style, omitting unset
// fields.
func writeMetadataV2(b *strings.Builder, r *Row) {
	m := metaOf(r)
	mark := "- "
	for _, f := range m.allFields() {
		if *f.value != nil {
			b.WriteString(mark + f.name + ": " + yamlScalar(**f.value) + "\n")
			mark = "  "
		}
	}
}

// yamlScalar formats s as a YAML scalar, with quotes unless it is safe without them.
func yamlScalar(s string) string {
	if isPlainScalar(s) {
		return s
	}
	if strings.ContainsFunc(s, func(r rune) bool {
		return r < ' ' || r == 0x7f || r == 0x85 || r == 0xa0 || r == 0x2028 || r == 0x2029 || r == 0xfeff
	}) {
		return doubleQuoted(s)
	}
	return "'" + strings.ReplaceAll(s, "'", "''") + "'"
}

// isPlainScalar conservatively reports whether s needs no quotes in YAML: it starts with a letter,
// has only simple characters, and is not a YAML keyword.
func isPlainScalar(s string) bool {
	if s == "" || strings.HasSuffix(s, " ") {
		return false
	}
	for i, r := range s {
		letter := (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z')
		if !letter && (i == 0 || !strings.ContainsRune("0123456789._- /", r)) {
			return false
		}
	}
	switch strings.ToLower(s) {
	case "null", "true", "false", "yes", "no", "on", "off", "y", "n":
		return false
	}
	return true
}

func doubleQuoted(s string) string {
	const digits = "0123456789abcdef"
	var b strings.Builder
	b.WriteByte('"')
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			b.WriteByte('\\')
			b.WriteRune(r)
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\r':
			b.WriteString(`\r`)
		case r == '\t':
			b.WriteString(`\t`)
		case r < ' ' || (r >= 0x7f && r <= 0xa0) || r == 0x2028 || r == 0x2029 || r == 0xfeff:
			b.WriteString(`\u`)
			for shift := 12; shift >= 0; shift -= 4 {
				b.WriteByte(digits[r>>shift&15])
			}
		default:
			b.WriteRune(r)
		}
	}
	b.WriteByte('"')
	return b.String()
}

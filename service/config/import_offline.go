package config

import (
	"archive/zip"
	"fmt"
)

// ReadArchive returns the configs in an exported archive, for offline use. Unlike an import, it
// rejects an archive that has entries other than configs.
func ReadArchive(z *zip.Reader, tenant string, maxContent int64) ([]*Publish, error) {
	a := &archive{maxChars: maxContent, maxBytes: maxContent, isExport: true}
	if _, err := a.checkLimits(z.File); err != nil {
		return nil, err
	}
	if err := a.read(normalizeEntries(z.File)); err != nil {
		return nil, err
	}
	if len(a.unrecognized) > 0 {
		return nil, fmt.Errorf("archive entry is not recognized as a config (%s); remove it from the archive", shortName(a.unrecognized[0].Name))
	}
	var all []*Publish
	for _, m := range a.configs {
		content, err := a.readContent(&m)
		if err != nil {
			return nil, err
		}
		all = append(all, m.toPublish(m.key(tenant), content, Author{}))
	}
	return all, nil
}

// StoredType returns the type that is stored when a config is published with typ.
func StoredType(typ string) string { return validType(typ) }

package config

import (
	"context"
	"errors"
)

// ArchiveItem is one config of an archive, compared with the existing config.
type ArchiveItem struct {
	Key     Key
	Type    string
	Content string
	Exists  bool
	Same    bool // the existing config has the same content, and the import would change none of its attributes
}

// ArchiveSummary is the result of ListArchive.
type ArchiveSummary struct {
	Exists       bool // the target namespace exists
	Unrecognized []Entry
}

// ListArchive calls report with each config in an archive. Unlike a dry run of Import, it also lists an archive
// that cannot be imported. It reveals that a config already exists only if authorize allows access to that config.
func (s *Service) ListArchive(ctx context.Context, tenant string, file Source, authorize Permit, report func(*ArchiveItem)) (*ArchiveSummary, error) {
	p := &ArchiveSummary{Exists: true}
	if err := s.checkNamespaceExists(ctx, tenant); errors.Is(err, ErrNoNamespace) {
		p.Exists = false
	} else if err != nil {
		return nil, err
	}
	a, err := s.openArchive(ctx, file)
	if err != nil {
		return nil, err
	}
	defer a.close()
	err = a.forEachConfig(ctx, func(m *archivedConfig, content string) error {
		x := &ArchiveItem{Key: m.key(tenant), Type: m.configType(), Content: content}
		if c := s.Copy(x.Key, ""); c != nil && authorize(x.Key) == nil {
			x.Exists, x.Same = true, c.Matches(Digest(content), m.toPublish(x.Key, content, Author{}).attributesOver(c.Attributes()))
		}
		report(x)
		return nil
	})
	p.Unrecognized = a.unrecognized
	return p, err
}

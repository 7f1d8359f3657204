package config

import (
	"context"
	"slices"
	"time"
)

// IsHeld reports whether this node serves a config that has vanished from the external database.
func (s *Service) IsHeld(ctx context.Context, k Key) bool {
	row, _, err := s.db.HeldConfig(ctx, k)
	return err == nil && row != nil
}

// isWriteBack reports whether p stores a held config again with the content that clients have.
func (s *Service) isWriteBack(ctx context.Context, p *Publish) bool {
	row, _, err := s.db.HeldConfig(ctx, p.Key)
	return err == nil && row != nil && row.Content == p.Content
}

// HoldWarning returns a warning if a config that matches is held, and otherwise "".
func (s *Service) HoldWarning(matches func(Key) bool) string {
	m := s.db.Missing()
	if !slices.ContainsFunc(m.Configs, matches) {
		return ""
	}
	return "some configs in this namespace have vanished from the database, and clients will lose them by " + m.Until.UTC().Format(time.RFC3339) +
		`. To keep them, an administrator must write them back; see "pharos database write-back --dry-run".`
}

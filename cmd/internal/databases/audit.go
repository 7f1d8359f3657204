package databases

import (
	"cmp"
	"fmt"
	"path/filepath"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/base/audit"
)

// AuditLogPath returns the file of the audit log.
func AuditLogPath(set *settings.Settings) string {
	return cmp.Or(set.Auth.Audit.File, filepath.Join(set.Data.Dir, "audit.log"))
}

// OpenAuditLog opens the configured audit log.
func OpenAuditLog(set *settings.Settings) (*audit.Log, error) {
	a := set.Auth.Audit
	l, err := audit.Open(AuditLogPath(set), a.MaxSize, a.MaxTotal)
	if err != nil {
		return nil, fmt.Errorf("failed to open the audit log: %w", err)
	}
	return l, nil
}

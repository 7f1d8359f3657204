package databases

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/operations/backup"
)

// External returns the connection options for the configured external database. The Log and Mirror
// (local copy) fields are left unset.
func External(cfg settings.Settings) (persistence.ExternalOptions, error) {
	set := cfg.Storage
	keys, err := Keys(cfg.Config)
	o := persistence.ExternalOptions{
		Keys: keys, OneGrayModel: !cfg.Config.GrayCompatible, Layout: set.Layout, Zone: set.Zone, Hold: set.Hold,
		Nacos: cfg.NacosVersion, Takeover: true,
		Pool: persistence.Pool{
			Max: set.Pool.Max, Idle: set.Pool.MinIdle, IdleTime: set.Pool.IdleTimeout, Lifetime: set.Pool.MaxLifetime,
			Wait: set.Pool.ConnectionTimeout, Test: set.Pool.ValidationTimeout,
		},
	}
	for _, s := range set.Sources {
		o.Sources = append(o.Sources, jdbc.Source{URL: s.URL, User: s.User, Password: s.Password})
	}
	return o, err
}

// Keys returns the keyring that encrypts content at rest, or nil if no key is configured. If only
// old keys are configured, the keyring decrypts existing content but does not encrypt new content.
func Keys(set settings.Config) (*seal.Keyring, error) {
	var keys []seal.Key
	for _, text := range append([]string{set.EncryptionKey}, set.EncryptionOldKeys...) {
		if text == "" {
			continue
		}
		secret, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return nil, errors.New("pharos.config.encryption.old-keys: each key must be 32 bytes, encoded in Base64")
		}
		keys = append(keys, seal.KeyOf(secret))
	}
	ring, err := seal.NewKeyring(keys, set.EncryptionKey == "")
	if err != nil {
		return nil, fmt.Errorf("pharos.config.encryption: %w", err)
	}
	return ring, nil
}

// OpenBackupStore returns the configured store for backups.
func OpenBackupStore(set *settings.Settings) (backup.Store, error) {
	rule, err := egress.New(set.Outbound.Allow, set.Outbound.Deny)
	if err != nil {
		return nil, err
	}
	return backup.NewStore(cmp.Or(set.Backup.Target, filepath.Join(set.Data.Dir, "backups")), backup.S3Options(set.Backup.S3), rule)
}

package offline

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"

	"github.com/pharos-registry/pharos/cmd/internal/databases"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/base/store"
)

// ValidTokensWarning names a user's tokens that a password reset leaves valid, or returns "" if there
// are none. It reads the embedded database of the stopped server, which holds the tokens even if the
// users are in an external database.
func ValidTokensWarning(ctx context.Context, set *settings.Settings, user string) (_ string, err error) {
	if !datadir.Exists(filepath.Join(set.Data.Dir, datadir.Database)) {
		return "", errors.New("the data directory has no embedded database")
	}
	log := slog.New(slog.DiscardHandler)
	db, release, err := databases.OpenEmbedded(*set, log) //nolint:contextcheck // opening a local file is not cancelable
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, release()) }()
	users, err := auth.New(ctx, auth.Options{Store: store.Plain(db), Records: records.Store{Store: store.Plain(db), Log: log}, MaxTokenLifetime: set.Auth.MaxTokenLifetime, Log: log})
	if err != nil {
		return "", err
	}
	return users.ValidTokensWarning(user), users.Close()
}

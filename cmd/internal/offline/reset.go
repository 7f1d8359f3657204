package offline

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/pharos-registry/pharos/cmd/internal/databases"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/pendingreset"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/store"
)

// ResetResult is the outcome of [ResetPassword].
type ResetResult struct {
	User    string // empty if nothing was changed
	Pending bool   // the reset takes effect when this node starts and reaches a quorum

	Promoted bool // the user was not an administrator, or did not exist
	Replaced bool // the user had another password
	Enabled  bool // the user was disabled
}

func newResetResult(r auth.PasswordReset, pending bool) ResetResult {
	return ResetResult{User: r.User, Pending: pending, Promoted: r.Promote, Replaced: r.ReplacesPassword(), Enabled: r.Enable}
}

// ResetPassword sets the password of a local administrator while the server is stopped. An empty
// user selects the default administrator. If no local administrator can log in, the user becomes
// one. The result is valid even if an error is returned.
//
// The embedded database of a cluster member may be changed only through the Raft log; otherwise
// the nodes would diverge, and a snapshot would undo the change. For a member, ResetPassword
// therefore stores the reset in the data directory, and the node commits it at startup.
func ResetPassword(ctx context.Context, set *settings.Settings, log *slog.Logger, user, password string) (_ ResetResult, err error) {
	db, external, release, err := openUserStore(ctx, set, log)
	if err != nil {
		return ResetResult{}, err
	}
	defer func() { err = errors.Join(err, release()) }()
	users, err := auth.New(ctx, auth.Options{Store: store.Plain(db), External: external, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return ResetResult{}, err
	}
	defer func() { err = errors.Join(err, users.Close()) }()
	if err := users.Reload(ctx); err != nil {
		return ResetResult{}, fmt.Errorf("failed to read users: %w", err)
	}
	reset, err := users.PreparePasswordReset(user, password)
	if err != nil {
		return ResetResult{}, err
	}
	switch member, err := raftlog.HasLog(filepath.Join(set.Data.Dir, datadir.Raft)); {
	case err != nil:
		return ResetResult{}, err
	case member && !set.Storage.External():
		if err := pendingreset.Store(set.Data.Dir, pendingreset.Reset{PasswordReset: reset}); err != nil {
			return ResetResult{}, err
		}
		return newResetResult(reset, true), nil
	}
	auditLog, err := databases.OpenAuditLog(set)
	if err != nil {
		return ResetResult{}, err
	}
	defer func() { err = errors.Join(err, auditLog.Close()) }()
	if err := users.ResetPassword(ctx, reset); err != nil {
		return ResetResult{}, err
	}
	// The rest of the reset needs a running node; see pendingreset.Reset.Applied.
	rest := pendingreset.Reset{User: reset.User, Hash: reset.Hash, Applied: true}
	return newResetResult(reset, false), errors.Join(pendingreset.Audit(auditLog, reset.User, nil), pendingreset.Store(set.Data.Dir, rest))
}

// openUserStore locks the data directory and opens the database that holds the users. external is nil
// if that is the embedded database.
func openUserStore(ctx context.Context, set *settings.Settings, log *slog.Logger) (db *persistence.DB, external *persistence.External, release func() error, err error) {
	dir := set.Data.Dir
	switch {
	case set.Storage.External(): // opened below
	case datadir.Exists(filepath.Join(dir, datadir.LocalCopy)): // the embedded users are unused, so a reset would have no effect
		return nil, nil, nil, fmt.Errorf("data directory %s belongs to a server with an external database; pass that server's settings, "+
			"or delete %s if the server no longer uses the external database", dir, datadir.LocalCopy)
	case !datadir.Exists(filepath.Join(dir, datadir.Database)):
		return nil, nil, nil, fmt.Errorf("no database found in %s; pass the server's --data and --config", dir)
	default:
		db, release, err = databases.OpenEmbedded(*set, log) //nolint:contextcheck // opening a local file is not cancelable
		return db, nil, release, err
	}
	o, err := databases.External(*set)
	if err != nil {
		return nil, nil, nil, err
	}
	lock, err := datadir.Open(dir)
	if err != nil {
		return nil, nil, nil, err
	}
	o.Log = log
	x, err := persistence.OpenExternal(ctx, o)
	if err != nil {
		return nil, nil, nil, errors.Join(err, lock.Close())
	}
	return x.DB, x, func() error { return errors.Join(x.Close(), lock.Close()) }, nil
}

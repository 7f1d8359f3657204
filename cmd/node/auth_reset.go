package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/pharos-registry/pharos/cmd/internal/databases"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/atomicfile"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/audit"
)

const (
	// pendingResetFile, in the data directory, holds a password reset that the node applies at its next startup.
	pendingResetFile = "pharos.password-reset"
	resetCommand     = "pharos storage reset-password"
	// maxResetAttempts limits how often a starting node tries to commit a pending reset.
	maxResetAttempts = 10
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
	db, release, err := openUserStore(ctx, set, log)
	if err != nil {
		return ResetResult{}, err
	}
	defer func() { err = errors.Join(err, release()) }()
	users, err := auth.New(ctx, auth.Options{Store: db, Write: db.Apply, Log: slog.New(slog.DiscardHandler)})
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
		if err := storePendingReset(set.Data.Dir, pendingReset{PasswordReset: reset}); err != nil {
			return ResetResult{}, err
		}
		return newResetResult(reset, true), nil
	}
	auditLog, err := openAuditLog(set)
	if err != nil {
		return ResetResult{}, err
	}
	defer func() { err = errors.Join(err, auditLog.Close()) }()
	if err := users.ResetPassword(ctx, reset); err != nil {
		return ResetResult{}, err
	}
	// The rest of the reset needs a running node; see pendingReset.Applied.
	rest := pendingReset{PasswordReset: auth.PasswordReset{User: reset.User, Hash: reset.Hash}, Applied: true}
	return newResetResult(reset, false), errors.Join(auditReset(auditLog, reset.User, nil), storePendingReset(set.Data.Dir, rest))
}

// openUserStore locks the data directory and opens the database that holds the users.
func openUserStore(ctx context.Context, set *settings.Settings, log *slog.Logger) (db *persistence.DB, release func() error, err error) {
	dir := set.Data.Dir
	switch {
	case set.Storage.External(): // opened below
	case datadir.Exists(filepath.Join(dir, datadir.LocalCopy)): // the embedded users are unused, so a reset would have no effect
		return nil, nil, fmt.Errorf("data directory %s belongs to a server with an external database; pass that server's settings, "+
			"or delete %s if the server no longer uses the external database", dir, datadir.LocalCopy)
	case !datadir.Exists(filepath.Join(dir, datadir.Database)):
		return nil, nil, fmt.Errorf("no database found in %s; pass the server's --data and --config", dir)
	default:
		return databases.OpenEmbedded(*set, log) //nolint:contextcheck // opening a local file is not cancelable
	}
	o, err := databases.External(*set)
	if err != nil {
		return nil, nil, err
	}
	lock, err := datadir.Open(dir)
	if err != nil {
		return nil, nil, err
	}
	o.Log = log
	if db, err = persistence.OpenExternal(ctx, o); err != nil {
		return nil, nil, errors.Join(err, lock.Close())
	}
	return db, func() error { return errors.Join(db.Close(), lock.Close()) }, nil
}

// pendingReset is the content of pendingResetFile.
type pendingReset struct {
	auth.PasswordReset

	// Applied is true if the password is already stored and audited. Only the exemption from the login
	// policy remains, which is a record and therefore needs a running node.
	Applied bool `json:"applied,omitempty"`
}

func storePendingReset(dir string, reset pendingReset) error {
	content, err := json.Marshal(reset)
	if err == nil {
		err = atomicfile.Write(filepath.Join(dir, pendingResetFile), content)
	}
	if err != nil {
		return fmt.Errorf("failed to store the password reset: %w", err)
	}
	return nil
}

// auditReset records a password reset in the audit log. If failure is not nil, the reset is
// recorded as failed for that reason.
func auditReset(auditLog *audit.Log, user string, failure error) error {
	r := audit.Record{
		Time: time.Now(), Method: "JOB", Path: resetCommand, Resource: "console/users",
		Params: map[string]string{"subject": "password " + user}, Outcome: audit.Done,
	}
	if failure != nil {
		r.Outcome, r.Error = audit.Failed, service.Text(failure)
	}
	if err := auditLog.Append(r); err != nil {
		return fmt.Errorf("failed to record the password reset in the audit log: %w", err)
	}
	return nil
}

// applyPendingReset commits the reset that ResetPassword stored, if any. On a cluster member, call
// it only after the node has caught up with the Raft log. A failure is logged and does not stop the
// server.
func (p *authPart) applyPendingReset(ctx context.Context) {
	path := filepath.Join(p.env.settings.Data.Dir, pendingResetFile)
	content, err := os.ReadFile(path) //nolint:gosec // the directory is a setting
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var reset pendingReset
	if err == nil && (json.Unmarshal(content, &reset) != nil || reset.Hash == "") {
		err = errors.New("the file is corrupt; run " + resetCommand + " again")
	}
	if err == nil {
		err = commitReset(ctx, p.service, reset.PasswordReset)
	}
	switch {
	case err == nil:
		p.env.log.Warn("administrator password was reset", "user", reset.User, "command", resetCommand)
	case service.Is(err, service.Conflict) && reset.Applied: // the user has since changed the password on another node
	case service.Is(err, service.Conflict):
		p.env.log.Error("discarded outdated password reset; stop this node and run the command again", "command", resetCommand, "error", err)
	default:
		p.env.log.Error("failed to apply password reset; will retry at next startup", "file", path, "error", err)
		return
	}
	var errAudit error
	if !reset.Applied {
		errAudit = auditReset(p.audit, reset.User, err)
	}
	if err := errors.Join(errAudit, os.Remove(path)); err != nil {
		p.env.log.Error("failed to finish password reset", "error", err)
	}
}

// commitReset applies a reset, and retries while the cluster elects a leader.
func commitReset(ctx context.Context, users *auth.Service, reset auth.PasswordReset) error {
	for attempt := 1; ; attempt++ {
		err := users.ResetPassword(ctx, reset)
		if !service.Is(err, service.Unavailable) || attempt == maxResetAttempts {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(time.Second):
		}
	}
}

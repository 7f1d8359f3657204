// Package pendingreset passes a password reset from the offline command to the next start of the
// server, through a file in the data directory, and records it in the audit log.
package pendingreset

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

	"github.com/pharos-registry/pharos/persistence/atomicfile"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/audit"
)

// file is the name of the file that holds a password reset that the node applies at its next startup.
const file = "pharos.password-reset"

// Command is the command that stores a reset.
const Command = "pharos storage reset-password"

// maxAttempts limits how often a starting node tries to commit a pending reset.
const maxAttempts = 10

// Reset is the content of file.
type Reset struct {
	auth.PasswordReset

	// Applied is true if the password is already stored and audited. Only the exemption from the login
	// policy remains, which is a record and therefore needs a running node.
	Applied bool `json:"applied,omitempty"`
}

// Store writes reset to the data directory dir.
func Store(dir string, reset Reset) error {
	content, err := json.Marshal(reset)
	if err == nil {
		err = atomicfile.Write(filepath.Join(dir, file), content)
	}
	if err != nil {
		return fmt.Errorf("failed to store the password reset: %w", err)
	}
	return nil
}

// Audit records a password reset in the audit log. If failure is not nil, the reset is
// recorded as failed for that reason.
func Audit(auditLog *audit.Log, user string, failure error) error {
	r := audit.Record{
		Time: time.Now(), Method: "JOB", Path: Command, Resource: "console/users",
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

// Apply commits the reset that is stored in dir, if any. On a cluster member, call
// it only after the node has caught up with the Raft log. A failure is logged and does not stop the
// server.
func Apply(ctx context.Context, dir string, users *auth.Service, auditLog *audit.Log, log *slog.Logger) {
	path := filepath.Join(dir, file)
	content, err := os.ReadFile(path) //nolint:gosec // the directory is a setting
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var reset Reset
	if err == nil && (json.Unmarshal(content, &reset) != nil || reset.Hash == "") {
		err = errors.New("the file is corrupt; run " + Command + " again")
	}
	if err == nil {
		err = commit(ctx, users, reset.PasswordReset)
	}
	switch {
	case err == nil:
		log.Warn("administrator password was reset", "user", reset.User, "command", Command)
	case service.Is(err, service.Conflict) && reset.Applied: // the user has since changed the password on another node
	case service.Is(err, service.Conflict):
		log.Error("discarded outdated password reset; stop this node and run the command again", "command", Command, "error", err)
	default:
		log.Error("failed to apply password reset; will retry at next startup", "file", path, "error", err)
		return
	}
	var errAudit error
	if !reset.Applied {
		errAudit = Audit(auditLog, reset.User, err)
	}
	if err := errors.Join(errAudit, os.Remove(path)); err != nil {
		log.Error("failed to finish password reset", "error", err)
	}
}

// commit applies a reset, and retries while the cluster elects a leader.
func commit(ctx context.Context, users *auth.Service, reset auth.PasswordReset) error {
	for attempt := 1; ; attempt++ {
		err := users.ResetPassword(ctx, reset)
		if !service.Is(err, service.Unavailable) || attempt == maxAttempts {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(time.Second):
		}
	}
}

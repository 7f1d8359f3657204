package selfcheck

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
)

// Access describes the authentication settings.
type Access struct {
	Open bool // the settings let unauthenticated callers in
	OIDC bool // users log in through an OIDC provider

	// These fields are true if the API's authentication mode is off.
	ClientOff, ManagementOff, AdminAPIOff, ConsoleAPIOff bool

	// At most one of these fields is true, and only if the nodes share no secret.
	ClusterClosed  bool // no other node can authenticate
	TrustsDatabase bool // the nodes authenticate each other through the external database
}

func (a Access) hasCondition(accounts *auth.Service, condition string) bool {
	return slices.Contains(alarm.AccessConditions(accounts, !a.Open), condition)
}

// CheckOpenAPIs adds a finding for each API that accepts unauthenticated callers.
func (a Access) CheckOpenAPIs(accounts *auth.Service, found *doctor.Findings) {
	if a.hasCondition(accounts, alarm.AuthOpen) {
		found.Add(alarm.AuthOpen, "")
	}
	if a.ClientOff && a.ManagementOff {
		found.Add("management_open", "")
		return
	}
	if a.AdminAPIOff {
		found.Add("admin_api_open", "")
	}
	if a.ConsoleAPIOff {
		found.Add("console_open", "")
	}
}

// checkAdministrator reports a missing administrator only if the management APIs stay open until one
// is created, or if no one can use them.
func (c *Checker) checkAdministrator(found *doctor.Findings) {
	a := c.o.Settings.Access
	if !a.hasCondition(c.o.Auth, alarm.SetupNeeded) || a.ManagementOff {
		return
	}
	if open := !c.o.Auth.Settled(); open || (c.o.Auth.SetupState().NeedsCode && !a.OIDC) {
		found.Add("no_admin", "")
	}
}

func (c *Checker) checkPasswords(found *doctor.Findings) {
	if len(c.o.Auth.PublicPasswordUsers()) > 0 {
		found.Add("public_password", "")
	}
	if c.o.Auth.HasShippedPassword() {
		found.Add("default_password", "")
	}
}

// checkPeerAuth reports how the nodes authenticate each other, if they share no secret.
func (c *Checker) checkPeerAuth(nodeKeyErr error, found *doctor.Findings) {
	switch a := c.o.Settings.Access; {
	case a.ClusterClosed:
		found.Add("cluster_closed", "")
	case a.TrustsDatabase:
		found.Add("cluster_trusts_database", "")
		if nodeKeyErr != nil {
			found.Add("node_key_unpublished", c.o.Self, "error", nodeKeyErr.Error())
		}
	}
}

// tokenRenewalTime is the time within which all SDKs log in again.
const tokenRenewalTime = 5 * time.Minute

// Rotation describes the progress of a secret rotation on a node.
type Rotation struct {
	OldKeys  []string  // the settings that have an old value; empty if there is no rotation
	Lagging  []string  // the members that are not known to have the new values
	Started  time.Time // when this node started
	SignsOld bool      // this node signs tokens with the old key
	Switched time.Time // when this node began to sign with the new key; zero if unknown
}

// check reports the next step of a rotation.
func (r *Rotation) check(self string, found *doctor.Findings) {
	if len(r.OldKeys) == 0 {
		return
	}
	if len(r.Lagging) > 0 {
		found.Add("rotation_incomplete", self, "nodes", strings.Join(r.Lagging, ", "))
		return
	}
	removable := r.Started
	if r.SignsOld { // the node is about to switch the key
		removable = time.Now().Add(tokenRenewalTime)
	} else if !r.Switched.IsZero() {
		removable = r.Switched.Add(tokenRenewalTime)
	}
	removable = removable.Truncate(time.Minute).Add(time.Minute) // the doctor merges the findings that name the same time
	found.Add("old_secret_accepted", self, "keys", strings.Join(r.OldKeys, ", "), "time", removable.UTC().Format(time.RFC3339))
}

// checkAuditLog reports the audit log files in which an earlier release recorded passwords.
func (c *Checker) checkAuditLog(ctx context.Context, found *doctor.Findings) {
	const timeout = 5 * time.Second // the next run continues with the remaining files
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	files, err := c.o.Audit.FilesWithPasswords(ctx)
	if len(files) > 0 {
		found.Add("audit_log_has_passwords", c.o.Self, "files", strings.Join(files, ", "))
	} else if err != nil {
		found.Add("audit_log_unchecked", c.o.Self, "error", err.Error())
	}
}

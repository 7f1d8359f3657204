// Package auth authenticates callers and authorizes their requests.
//
// # Model
//
// Users, roles and permissions are stored in the Nacos tables. A role has permissions, each of which
// allows actions on the resources that match a pattern (see [Resource]). Named tokens and external
// (LDAP and single sign-on) users are stored as records. An external user inherits the roles of its
// groups.
//
// An application is a user with the login policy's mark and a role of its own ([ApplicationRole]).
// During a rotation it has two passwords, and its login tokens name the one that they were issued for.
//
// A caller presents a password, a Nacos-compatible access token ([Signer]), a [NamedToken], a token
// from the identity provider, or a [ConsoleSession]. Each resolves to a name, which
// [Service.Authorize] evaluates against an in-memory snapshot of the tables and records.
//
// # Invariants
//
//   - A snapshot is immutable, and authorization performs no I/O. If the database is down, the last
//     snapshot stays in use.
//   - A change made on this node applies to the next request. A snapshot is built from the rows that
//     package persistence serves, and compiles only the permissions that have changed. An external
//     database is read as a whole every 15 seconds, and when a lookup finds a difference.
//   - A rejection causes no query beyond a rate-limited lookup of that account; see [Service.Recheck].
//   - Access tokens are not stored. Revoking them raises the cutoff of the user, which is checked
//     on every use, even if the token is cached.
//   - A named token never has more permissions than its creator currently has.
//   - The secret of a named token, its login tokens and its connections are all checked against the
//     token's record on every use. Only a user can move its expiry, apart from the idle expiry.
//   - A suspended account has no permissions, and none of its credentials is valid. An account is
//     suspended while it is disabled, or while it has the public password and is AdminName or holds AdminRole.
//   - A new local user does not inherit the login tokens, named tokens or uses of a deleted user.
//   - An operation of Pharos that can take access away calls [Service.CheckAccessChange] before its first
//     write. The operations that mirror Nacos, such as [Service.RemoveRole], do not.
//
// # Locks
//
// Readers load the snapshot atomically, and take snapshotStore.mu only to rebuild it after a record
// changed. The lock order is Service.roleRemovalMu, tableLoader.mu, snapshotStore.mu. Of these, only
// roleRemovalMu is held during database access. adminClients.mu is also acquired before
// snapshotStore.mu. No other lock is acquired under loginThrottle.mu, sessionTracker.mu, useLog.mu,
// lookupQueue.mu, requestLog.mu or accountLog.mu.
//
// # Files
//
// Start with service.go, snapshot.go, rbac_rule.go and login.go. The file name prefixes are:
//
//   - snapshot: the in-memory view, and how it is loaded
//   - login: password checks and throttling
//   - app: applications, and the rotation of their passwords
//   - credential: which password a caller depends on, and which clients use each password
//   - use: what each account has requested in the last 35 days
//   - guard: whom a change of access would cut off
//   - policy: how the login policy is changed and applied; internal/policy holds its rules and state
//   - token: access tokens, signing secrets and named tokens
//   - session: console sessions
//   - rbac: permissions, namespace owners and teams
//   - user: managing users and roles, and the records of external users
//   - ldap, oidc: external authentication; internal/idp implements the OpenID Connect protocol
package auth

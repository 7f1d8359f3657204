// Package offline implements the commands that use a server's settings or data directory without
// running a server: [Restore], [Rescue], [ResetPassword], and the cluster commands of [Operator].
package offline

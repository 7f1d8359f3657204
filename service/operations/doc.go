// Package operations groups the work on servers and their data: administering members, node status,
// replica comparison, node drains, backups, the recovery copy, point-in-time restore, and
// migration and replication.
package operations

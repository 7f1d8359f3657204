// Package databases opens the databases, the backup store and the audit log that the settings
// describe, in the same way for the server and for the offline commands.
package databases

// Package databases opens the databases and the backup store that the settings describe, in the same
// way for the server and for the offline commands.
package databases

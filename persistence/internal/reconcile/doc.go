// Package reconcile decides what a node serves from an external database that other nodes, Nacos
// servers and people with SQL access also write to.
//
// # Rules
//
//  1. A node serves what the primary stores, which a peer may have told it, except during a hold, or while a restore has yet to
//     load the canary versions.
//  2. A version that stops being served must be in the history. The node looks for an update or
//     deletion row with that version's content, in the same snapshot as the config. If there is none,
//     the node adds a row with the user "(SQL)", which is called a record. A peer's report is no
//     substitute for the row, and rows that are older than the version do not count. A race may add a
//     duplicate record, but must never lose content (record.go).
//  3. The one exception is a purge: content is not put back into a history that was just deleted.
//     Either the node has read the row of the config's last change and all its rows are gone, or a
//     cleanup has removed the row of the change while the node was stopped. A hold, a move or a
//     recognized restore is no purge, and neither is a change whose record waited through a restart
//     or a reconnect, or that was found just after a reconnect.
//  4. A row that keeps its ID and creation time under another name has moved. That is recorded as a
//     deletion and a creation (step.go).
//  5. Configs that vanish without a deletion in the history are held, which means still served, if at
//     least ten are missing, a dump is loading, or all configs and the history are gone. A hold ends on
//     all nodes when it expires, an operator decides, or a restore has settled (hold.go, peers.go).
//     Configs that vanish during a hold join it. Emptied account and namespace tables are held too.
//  6. A recent change is reported as lost if a restore or a failover has removed both its effect and
//     its history row. This report is best effort (history.go). Its record follows a substitute for
//     the removed row, because the result of each update is read from the next row (outbox.go).
//
// Records and holds need the local copy, which stores the content. At most 100 records wait per config.
//
// # Structure
//
// A [Tracker] holds the state of one node. It reads through [Database], and acts and tells the time
// through [Node]. It starts no goroutine, so TestSchedules can run three trackers in an order that a
// seed fixes. Calls to those interfaces must therefore not depend on the order of a map.
// Package persistence/tracker implements them.
//
// A served version is replaced by a look at the database (look.go), a local write (write.go), a peer's
// write (report.go), a peer's held version (peers.go), or a peer's newer version during an outage
// (outage.go). Each of these applies rule 2. A node
// that was stopped also drops a held config without a record if a peer witnessed the deletion.
//
// The rows of accounts and namespaces are replaced by a read (tables.go), the edits of a write (tables_edit.go), a
// lookup by key (tables_lookup.go), or a peer's newer rows during an outage (tables_outage.go).
//
// Times of type int64 are Unix milliseconds.
package reconcile

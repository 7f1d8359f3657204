// Package base groups the mechanisms that every other area may use: durable writes, the audit log, records,
// requests to all nodes, limits on outbound connections, hand-edited files, the slow log and tracing.
package base

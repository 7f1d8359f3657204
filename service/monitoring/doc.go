// Package monitoring groups the features that find and report problems: alarms and their notifications,
// availability, the doctor, the support bundle, explain, and the list of clients with their denials.
package monitoring

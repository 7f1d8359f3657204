// Package monitoring groups the features that find and report problems: alarms and their notifications,
// availability, the doctor, the support bundle and explain.
package monitoring

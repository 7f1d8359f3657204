// Package namespace manages namespaces, which isolate the configs and services of one tenant from
// those of others. The public namespace always exists and has no database row.
package namespace

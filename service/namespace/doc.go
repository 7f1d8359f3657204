// Package namespace manages namespaces, which keep each tenant's configs and services separate.
// The public namespace always exists and has no database row.
package namespace

package persistence

import "context"

// isLoading reports whether a dump is loading.
func (*externalDB) isLoading(context.Context) (bool, error) { return false, nil }

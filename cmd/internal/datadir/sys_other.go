//go:build !unix

package datadir

import "os"

// TryLock does nothing: the data directory is not locked on this platform.
func TryLock(*os.File) error { return nil }

// OwnerOf always returns root, because this platform has no numeric file owners.
func OwnerOf(os.FileInfo) Owner { return Owner{} }

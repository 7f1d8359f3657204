//go:build !unix

package node

import "os"

// lockFile does nothing: the database's own lock has to suffice.
func lockFile(*os.File) error { return nil }

// openFiles returns a number of files that any system allows.
func openFiles() int { return 8192 }

// ownerOf returns root: files have no owner by number here.
func ownerOf(os.FileInfo) owner { return owner{} }

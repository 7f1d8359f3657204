//go:build !unix

package node

import "os"

// lockFile does nothing on this platform, which relies on the database's own lock.
func lockFile(*os.File) error { return nil }

// maxOpenFiles returns a conservative limit on open files.
func maxOpenFiles() int { return 8192 }

// ownerOf always returns root, because this platform has no numeric file owners.
func ownerOf(os.FileInfo) fileOwner { return fileOwner{} }

//go:build !unix

package agent

import "os"

// preserveOwner does nothing, because files on these systems inherit their directory's permissions.
func preserveOwner(string, os.FileInfo) {}

//go:build !unix

package agent

import "os"

// tryLock always returns true, because child processes do not inherit file locks on these systems.
func tryLock(*os.File) bool { return true }

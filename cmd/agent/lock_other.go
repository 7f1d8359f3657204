//go:build !unix

package agent

import "os"

// tryLock returns true on systems whose locks are not inherited.
func tryLock(*os.File) bool { return true }

//go:build unix

package writable

import "golang.org/x/sys/unix"

// checkWritable returns an error if this process cannot create files in dir. One of the two system
// calls may ignore capabilities and the other one ACLs, so both must fail.
func checkWritable(dir string) error {
	const mode = unix.W_OK | unix.X_OK
	if unix.Access(dir, mode) == nil {
		return nil
	}
	return unix.Faccessat(unix.AT_FDCWD, dir, mode, unix.AT_EACCESS)
}

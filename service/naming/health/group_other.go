//go:build !unix

package health

import "os/exec"

// OwnGroup does nothing on systems without process groups.
func OwnGroup(*exec.Cmd) {}

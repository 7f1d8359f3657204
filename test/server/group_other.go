//go:build !unix

package server

import (
	"os/exec"
)

// InGroup does nothing where there are no process groups.
func InGroup(*exec.Cmd) {}

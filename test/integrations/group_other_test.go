//go:build !unix

package integrations

import "os/exec"

func inGroup(*exec.Cmd) {}

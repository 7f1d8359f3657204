// Package rules runs the manual's traffic rule example against the pharos binary.
package rules

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/test/need"
	"github.com/pharos-registry/pharos/test/server"
)

func TestDocumentedExample(t *testing.T) {
	need.Program(t, "curl")
	page, err := os.ReadFile("../../docs/reference/traffic-behavior.md")
	example := regexp.MustCompile("(?s)```sh\n(.*?)```\n\n```json\n(.*?)```").FindStringSubmatch(string(page))
	if example == nil {
		t.Fatalf("no example with its output: %v", err)
	}
	s := server.Start(t, server.Options{})
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", strings.ReplaceAll(example[1], "localhost:8848", s.Addr()))
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != example[2] {
		t.Errorf("%v:\n%s\nwant\n%s", err, out, example[2])
	}
}

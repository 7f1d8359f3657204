package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPasswordsAreReusedOnlyByAnUnfinishedApplyOnTheSameServer(t *testing.T) {
	path := filepath.Join(t.TempDir(), "passwords")
	prod, staging := passwordFile{path, "prod"}, passwordFile{path, "staging"}
	first, err := prod.add([]string{"a", "b"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := staging.add([]string{"a"}); err == nil {
		t.Error("another server gets the same password")
	}
	if second, err := prod.add([]string{"b", "c"}); err != nil || second["b"] != first["b"] || second["c"] == "" {
		t.Errorf("the repetition got %v, %v after %v", second, err, first)
	}
	if err := prod.finish(); err != nil {
		t.Fatal(err)
	}
	if _, err := prod.add([]string{"a"}); err == nil || !strings.Contains(err.Error(), ":2: a already has a password") {
		t.Errorf("an application that is created again: %v", err)
	}
	if content, _ := os.ReadFile(path); strings.Count(string(content), "=pharos_app_") != 3 || !strings.Contains(string(content), "\na="+first["a"]+"\n") {
		t.Errorf("the file has:\n%s", content)
	}
}

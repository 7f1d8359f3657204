package apply

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func commitAt(n int) Commit { return Commit{ID: fmt.Sprintf("%040x", n), Time: int64(n)} }

// A commit that was recorded after the client read the list is never replaced, whatever the flags.
func TestUnseenCommitIsAPrecondition(t *testing.T) {
	t.Parallel()
	names := []string{"G/a"}
	r := (*commitRecord)(nil).with(commitAt(2), names)
	for _, source := range []Source{{Commit: commitAt(3)}, {Commit: commitAt(1), AllowOlder: true}} {
		if err := r.check(&source, names); !errors.Is(err, errCommitRaced) {
			t.Errorf("%+v: got %v, want errCommitRaced", source, err)
		}
		if err := r.check(&source, []string{"G/b"}); err != nil {
			t.Errorf("%+v, another config: %v", source, err)
		}
		source.Known = map[string]Relation{commitAt(2).ID: Unrelated}
		if err := r.check(&source, names); err != nil {
			t.Errorf("%+v: %v", source, err)
		}
	}
}

func TestCommitRecordIsBounded(t *testing.T) {
	t.Parallel()
	var same, distinct *commitRecord
	for n := range maxCommits + 1 {
		same, distinct = same.with(commitAt(n), []string{"G/a"}), distinct.with(commitAt(n), []string{fmt.Sprint("G/", n)})
	}
	if len(same.Commits) != 1 || len(distinct.Commits) != maxCommits {
		t.Errorf("the records have %d and %d commits, want 1 and %d", len(same.Commits), len(distinct.Commits), maxCommits)
	}
	if _, isKept := distinct.byName()[keyDigest("G/0")]; isKept {
		t.Error("the first commit was kept instead of a later one")
	}
}

func TestParseSourceRejectsInvalidInput(t *testing.T) {
	t.Parallel()
	id := commitAt(1).ID
	for _, text := range []string{
		"null", "[]", `{"id":"HEAD"}`, `{"id":"` + id + `","time":-1}`, `{"id":"` + id + `","known":{"` + id + `":"cousin"}}`,
		`{"id":"` + id + `"}` + strings.Repeat(" ", 1<<20),
	} {
		if _, err := ParseSource(text); err == nil {
			t.Errorf("%.120s was accepted", text)
		}
	}
}

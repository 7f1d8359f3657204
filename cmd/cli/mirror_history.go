package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
)

// mirrorBacklog is the number of pending changes above which a round shows progress and batches
// commits. Git stores a group's full listing with each commit, so one commit per change would make
// a large apply or restore quadratic.
const mirrorBacklog = 500

// commitPending commits the pending history entries, oldest first.
func (m *mirror) commitPending(ctx context.Context, pending []client.TimelineEntry) error {
	tell := m.progress("Committing config changes", len(pending))
	for done := 0; done < len(pending); {
		act := pending[done : done+1]
		if len(pending) > mirrorBacklog {
			act = firstAct(pending[done:])
		}
		files := tree{}
		for _, e := range act {
			tell(done)
			content, err := m.timeline.Content(ctx, e)
			if err != nil && !errors.Is(err, client.ErrNotFound) {
				return err
			}
			if done++; content != "" || e.Kind == "remove" { // otherwise the entry has just expired
				files[pathOf(e.ConfigKey)] = content
			}
		}
		if err := m.commitAct(ctx, act, files); err != nil {
			return err
		}
	}
	if len(pending) > mirrorBacklog {
		m.c.Notef("Pushing %d config changes.", len(pending))
	}
	return nil
}

// nextBatch returns the leading entries that can share a commit. They have the same author, note
// and approval, are within a minute of the first, and change distinct configs.
func firstAct(pending []client.TimelineEntry) []client.TimelineEntry {
	first, seen := pending[0], map[client.ConfigKey]bool{}
	for i, e := range pending {
		alike := e.User == first.User && e.Note == first.Note && e.Draft == first.Draft && e.Approver == first.Approver
		if !alike || seen[e.ConfigKey] || i == mirrorBacklog || time.UnixMilli(e.At).Sub(time.UnixMilli(first.At)).Abs() > time.Minute {
			return pending[:i]
		}
		seen[e.ConfigKey] = true
	}
	return pending
}

func (m *mirror) commitAct(ctx context.Context, act []client.TimelineEntry, files tree) error {
	last := act[len(act)-1]
	subject := map[string]string{"create": "Create ", "publish": "Update ", "remove": "Delete "}[last.Kind] + pathOf(last.ConfigKey)
	if len(act) > 1 {
		subject = fmt.Sprintf("Change %d configs", len(act))
	}
	author, ids := gitIdent(last.User, Flag[string](m.c, "mail-domain")), strings.Join(mapped(act, publishID), " ")
	return m.branch.commit(ctx, author, time.UnixMilli(last.At), cmp.Or(last.Note, subject), approvalOf(&last)+ids, files)
}

// progress returns a function that reports the progress of a large operation at most once a second.
func (m *mirror) progress(what string, total int) func(done int) {
	told := time.Now()
	return func(done int) {
		if total > mirrorBacklog && time.Since(told) >= time.Second {
			told = time.Now()
			m.c.Notef("%s: %d of %d.", what, done, total)
		}
	}
}

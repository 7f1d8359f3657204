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
// commits. It also limits the changes in one batch. Git stores a group's full listing with each
// commit, so one commit per change would make a large apply or restore quadratic.
const mirrorBacklog = 500

// commitPending commits the pending history entries, oldest first.
func (m *gitMirror) commitPending(ctx context.Context, pending []client.ChangeEntry) error {
	report := m.progress("Committing config changes", len(pending))
	for done := 0; done < len(pending); {
		batch := pending[done : done+1]
		if len(pending) > mirrorBacklog {
			batch = nextBatch(pending[done:])
		}
		files := fileTree{}
		for _, e := range batch {
			report(done)
			content, err := m.publishedContent(ctx, e)
			if err != nil && !errors.Is(err, client.ErrNotFound) {
				return err
			}
			done++
			if content != "" || e.Kind == "remove" { // empty content otherwise means that the entry has just expired
				files[pathOf(e.ConfigKey)] = content
			}
		}
		if err := m.commitBatch(ctx, batch, files); err != nil {
			return err
		}
	}
	if len(pending) > mirrorBacklog {
		m.c.Notef("Pushing %d config changes.", len(pending))
	}
	return nil
}

// publishedContent returns the content of an entry, masked for the branch. It downloads only content that the
// config no longer has.
func (m *gitMirror) publishedContent(ctx context.Context, e client.ChangeEntry) (string, error) {
	if current := m.configs[pathOf(e.ConfigKey)]; e.Kind != "remove" && e.MD5 != "" && e.MD5 == current.MD5 {
		return current.Content, nil
	}
	content, err := m.changeHistory.Content(ctx, e)
	return m.secrets.hide(e.DataID, content), err
}

// nextBatch returns the leading entries that can share a commit, at most mirrorBacklog of them.
// They have the same author, note and approval, are within a minute of the first entry, and change
// distinct configs.
func nextBatch(pending []client.ChangeEntry) []client.ChangeEntry {
	first, seen := pending[0], map[client.ConfigKey]bool{}
	for i, e := range pending {
		alike := e.User == first.User && e.Note == first.Note && e.ChangeRequest == first.ChangeRequest && e.Approver == first.Approver
		if !alike || seen[e.ConfigKey] || i == mirrorBacklog || time.UnixMilli(e.At).Sub(time.UnixMilli(first.At)).Abs() > time.Minute {
			return pending[:i]
		}
		seen[e.ConfigKey] = true
	}
	return pending
}

func (m *gitMirror) commitBatch(ctx context.Context, batch []client.ChangeEntry, files fileTree) error {
	last := batch[len(batch)-1]
	subject := map[string]string{"create": "Create ", "publish": "Update ", "remove": "Delete "}[last.Kind] + pathOf(last.ConfigKey)
	if len(batch) > 1 {
		subject = fmt.Sprintf("Change %d configs", len(batch))
	}
	author, ids := gitAuthor(last.User, Flag[string](m.c, "mail-domain")), strings.Join(mapSlice(batch, historyEntryID), " ")
	return m.branch.commit(ctx, author, time.UnixMilli(last.At), cmp.Or(last.Note, subject), approvalTrailer(&last)+ids, files)
}

// progress returns a function that reports progress at most once a second. The function prints
// nothing unless total exceeds mirrorBacklog.
func (m *gitMirror) progress(what string, total int) func(done int) {
	lastReport := time.Now()
	return func(done int) {
		if total > mirrorBacklog && time.Since(lastReport) >= time.Second {
			lastReport = time.Now()
			m.c.Notef("%s: %d of %d.", what, done, total)
		}
	}
}

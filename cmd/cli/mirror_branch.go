package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/pharos-registry/pharos/service/base/textfile"
)

const (
	mirrorCommitter      = "Pharos <mirror@pharos.invalid>"
	mirrorTrailer        = "Pharos-Mirror:" // followed by the namespace, store ID and history entry IDs
	storeIDPrefix        = "store="         // precedes the ID of the server's data store
	mirrorRef            = "refs/mirror/work"
	gitTimeout           = 10 * time.Minute
	gitStallTimeout      = 2 * time.Minute // how long an HTTP transfer may make no progress
	maxImportScriptBytes = 16 << 20
)

// gitBranch is a remote branch, accessed through a temporary repository. The mirror's only durable
// state is in its commit trailers, and a push is a compare-and-set, so the mirror may be killed at
// any time or run concurrently.
type gitBranch struct {
	dir, remote, ref, namespace string

	stall time.Duration // overrides gitStallTimeout in tests

	tip              string          // empty if the branch does not exist yet
	lastMirrorCommit string          // the mirror's last commit, or ""
	committedStore   string          // store ID most recently recorded in a trailer
	serverStore      string          // store ID to record in new commits
	tipTree          *treeSource     // result of reading the tree at tip
	ignored          []string        // ignored files pushed since lastMirrorCommit
	files            fileTree        // files at tip
	base             fileTree        // files at lastMirrorCommit
	committed        map[string]bool // history entries that have a commit
	head             string          // last local commit; the parent of the script's first commit
	script           strings.Builder // input for git fast-import
}

// isMirrorPath reports whether a path has the form GROUP/NAME and is a valid file name. The mirror
// ignores all other paths.
func isMirrorPath(name string) bool {
	return strings.Count(name, "/") == 1 && !isHidden(name) && !strings.ContainsFunc(name, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("/_-.:", r)
	})
}

// includes reports whether a path is a mirror path that the ignore rules at the tip do not exclude.
func (b *gitBranch) includes(name string) bool {
	_, reason := b.tipTree.skipReason(name)
	return reason == "" && isMirrorPath(name)
}

func (b *gitBranch) git(ctx context.Context, args ...string) (string, error) {
	limited, cancel := context.WithTimeout(ctx, gitTimeout)
	defer cancel()
	out, err := git(limited, b.dir, "", append([]string{
		"-c", "gc.autoDetach=false", "-c", "log.showSignature=false",
		"-c", "http.lowSpeedLimit=1", "-c", fmt.Sprintf("http.lowSpeedTime=%.0f", cmp.Or(b.stall, gitStallTimeout).Seconds()),
	}, args...)...)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("git %s did not finish within %s; check the connection to the repository", args[0], gitTimeout)
	}
	return strings.TrimSpace(out), err
}

func (b *gitBranch) remoteTip(ctx context.Context) (string, error) {
	refs, err := b.git(ctx, "ls-remote", "--", b.remote, b.ref)
	for line := range strings.SplitSeq(refs, "\n") {
		if id, ok := strings.CutSuffix(line, "\t"+b.ref); ok {
			return id, err
		}
	}
	return "", err
}

// fetch reads the branch if it has moved, and drops the commits that were not pushed.
func (b *gitBranch) fetch(ctx context.Context) error {
	b.script.Reset()
	b.head = b.tip
	tip, err := b.remoteTip(ctx)
	if err != nil || tip == b.tip {
		return err
	}
	// Forget the previous state. b.tip is set last, so that the next fetch repeats a failed read.
	b.tip, b.head, b.lastMirrorCommit = "", "", ""
	b.files, b.base = nil, nil
	b.committed = map[string]bool{}
	b.tipTree = newTreeSource("")
	b.ignored = nil
	b.committedStore = ""
	if tip == "" { // the branch does not exist
		return nil
	}
	if _, err = b.git(ctx, "fetch", "--quiet", "--no-tags", "--", b.remote, "+"+b.ref+":"+mirrorRef); err != nil {
		return err
	}
	if err = b.readLog(ctx, tip); err != nil {
		return err
	}
	if err = b.read(ctx, tip); err == nil {
		b.tip, b.head = tip, tip
	}
	return err
}

// read reads the files at the tip into b.files, and the files at the mirror's last commit into
// b.base. Files ignored at the tip are omitted from both sets, so that ignoring a file does not
// count as deleting it.
func (b *gitBranch) read(ctx context.Context, tip string) error {
	b.tipTree.forMirror = true
	if err := b.tipTree.readGit(ctx, b.dir, tip); err != nil || len(b.tipTree.faults) > 0 {
		return errors.Join(err, b.tipTree.faults.Err())
	}
	b.files, b.base = b.tipTree.files, b.tipTree.files
	if b.lastMirrorCommit == tip {
		return nil
	}
	before := newTreeSource("")
	before.forMirror = true
	if b.lastMirrorCommit != "" {
		err := before.readGit(ctx, b.dir, b.lastMirrorCommit)
		// Tolerate file errors in the older commit, because the tip no longer has them.
		if _, fixedLater := errors.AsType[textfile.Faults](err); err != nil && !fixedLater {
			return err
		}
		b.base = before.files
		maps.DeleteFunc(b.base, func(name, _ string) bool { return !b.includes(name) })
	}
	// List only the ignored files that were added or modified since the mirror's last commit.
	b.ignored = slices.DeleteFunc(sortedKeys(b.tipTree.unread, fileTree{}), func(name string) bool { return b.tipTree.unread[name] == before.unread[name] })
	return nil
}

// readLog reads the mirror's state from its commit trailers. It uses only the last line of each
// message, because the mirror always writes that line itself, so a user's note cannot forge it.
// The trailer's format is "Pharos-Mirror: NAMESPACE [store=ID] [ID...]". The log is newest first, so the
// first commit ID and the first store ID that are found take precedence.
func (b *gitBranch) readLog(ctx context.Context, tip string) error {
	log, err := b.git(ctx, "log", "-z", "--topo-order", "--fixed-strings", "--committer="+mirrorCommitter, "--format=%H%n%B", tip, "--")
	for entry := range strings.SplitSeq(log, "\x00") {
		lines := strings.Split(strings.TrimSpace(entry), "\n")
		trailer := strings.Fields(lines[len(lines)-1])
		if len(trailer) < 2 || trailer[0] != mirrorTrailer {
			continue
		}
		if trailer[1] != b.namespace {
			return Usagef("this branch already mirrors namespace %s; select another branch with --branch", trailer[1])
		}
		b.lastMirrorCommit = cmp.Or(b.lastMirrorCommit, lines[0])
		for _, id := range trailer[2:] {
			b.committed[id] = true
		}
		// The store ID is the third field. min keeps the index in range for a trailer with two fields.
		if store, ok := strings.CutPrefix(trailer[min(2, len(trailer)-1)], storeIDPrefix); ok {
			b.committedStore = cmp.Or(b.committedStore, store)
		}
	}
	return err
}

// commit queues a commit that writes files. An empty content deletes the file. id holds the trailer's
// remaining fields, such as history entry IDs, and may be empty.
func (b *gitBranch) commit(ctx context.Context, author string, at time.Time, message, id string, files fileTree) error {
	first := b.script.Len() == 0
	if b.serverStore != "" {
		id = storeIDPrefix + b.serverStore + " " + id
	}
	message = strings.TrimSpace(fmt.Sprintf("%s\n\n%s %s %s", escapeControls(message), mirrorTrailer, b.namespace, id)) + "\n"
	fmt.Fprintf(&b.script, "commit %s\nauthor %s %d +0000\ncommitter %s %d +0000\ndata %d\n%s",
		mirrorRef, author, max(at.Unix(), 0), mirrorCommitter, time.Now().Unix(), len(message), message)
	if first && b.head != "" {
		fmt.Fprintf(&b.script, "from %s\n", b.head)
	}
	for name, content := range files {
		if content == "" {
			fmt.Fprintf(&b.script, "D %s\n", name)
		} else {
			fmt.Fprintf(&b.script, "M 100644 inline %s\ndata %d\n%s\n", name, len(content), content)
		}
	}
	if b.script.Len() < maxImportScriptBytes {
		return nil
	}
	return b.flush(ctx)
}

func (b *gitBranch) flush(ctx context.Context) error {
	if b.script.Len() == 0 {
		return nil
	}
	_, err := git(ctx, b.dir, b.script.String(), "-c", "core.ignoreCase=false", "fast-import", "--quiet", "--force")
	b.script.Reset()
	if err == nil {
		b.head, err = b.git(ctx, "rev-parse", mirrorRef)
	}
	return err
}

// push pushes the new commits. It fails with ExitConflict if the branch has moved since fetch.
func (b *gitBranch) push(ctx context.Context) error {
	if err := b.flush(ctx); err != nil || b.head == b.tip {
		return err
	}
	_, err := b.git(ctx, "push", "--quiet", "--", b.remote, b.head+":"+b.ref)
	if err != nil {
		if tip, tipErr := b.remoteTip(ctx); tipErr == nil && tip != b.tip {
			return Exitf(ExitConflict, "push rejected because the branch received new commits during the sync")
		}
	}
	return err
}

// gitAuthor formats a user name as a Git commit author.
func gitAuthor(user, domain string) string {
	words := strings.FieldsFunc(user, func(r rune) bool { return r == '<' || r == '>' || unicode.IsSpace(r) || unicode.IsControl(r) })
	name := cmp.Or(strings.Join(words, " "), "anonymous")
	mail := strings.ReplaceAll(name, " ", ".")
	if !strings.Contains(mail, "@") {
		mail += "@" + domain
	}
	return name + " <" + mail + ">"
}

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

	"github.com/pharos-registry/pharos/service/textfile"
)

const (
	mirrorCommitter = "Pharos <mirror@pharos.invalid>"
	mirrorTrailer   = "Pharos-Mirror:" // followed by the namespace, store ID and history entry IDs
	mirrorStore     = "store="         // precedes the ID of the server's data store
	mirrorRef       = "refs/mirror/work"
	gitTimeout      = 10 * time.Minute
	gitStall        = 2 * time.Minute // how long an HTTP transfer may make no progress
	maxImportScript = 16 << 20
)

// gitBranch is a remote branch, accessed through a temporary repository. The mirror's only durable
// state is in its commit trailers, and a push is a compare-and-set, so the mirror may be killed at
// any time or run concurrently.
type branch struct {
	dir, remote, ref, namespace string

	stall time.Duration // overrides gitStallTimeout in tests

	tip    string          // empty if the branch does not exist yet
	mine   string          // the mirror's last commit, or ""
	store  string          // store ID most recently recorded in a trailer
	source string          // store ID to record in new commits
	at     *treeSource     // result of reading the tree at tip
	passed []string        // ignored files pushed since lastMirrorCommit
	files  tree            // files at tip
	base   tree            // files at lastMirrorCommit
	have   map[string]bool // history entries that have a commit
	head   string          // the parent of the script's first commit
	script strings.Builder // input for git fast-import
}

// isMirrorPath reports whether a path has the form GROUP/NAME and is a valid file name. The mirror
// ignores all other paths.
func mirrored(name string) bool {
	return strings.Count(name, "/") == 1 && !hidden(name) && !strings.ContainsFunc(name, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("/_-.:", r)
	})
}

// includes reports whether a path is a mirror path that the ignore rules at the tip do not exclude.
func (b *branch) takes(name string) bool {
	_, why := b.at.why(name)
	return why == "" && mirrored(name)
}

func (b *branch) git(ctx context.Context, args ...string) (string, error) {
	limited, cancel := context.WithTimeout(ctx, gitTimeout)
	defer cancel()
	out, err := git(limited, b.dir, "", append([]string{
		"-c", "gc.autoDetach=false", "-c", "log.showSignature=false",
		"-c", "http.lowSpeedLimit=1", "-c", fmt.Sprintf("http.lowSpeedTime=%.0f", cmp.Or(b.stall, gitStall).Seconds()),
	}, args...)...)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("git %s did not finish within %s; check the connection to the repository", args[0], gitTimeout)
	}
	return strings.TrimSpace(out), err
}

func (b *branch) remoteTip(ctx context.Context) (string, error) {
	refs, err := b.git(ctx, "ls-remote", "--", b.remote, b.ref)
	for line := range strings.SplitSeq(refs, "\n") {
		if id, ok := strings.CutSuffix(line, "\t"+b.ref); ok {
			return id, err
		}
	}
	return "", err
}

// fetch reads the branch if it has moved, and drops the commits that were not pushed.
func (b *branch) fetch(ctx context.Context) error {
	b.script.Reset()
	b.head = b.tip
	tip, err := b.remoteTip(ctx)
	if err != nil || tip == b.tip {
		return err
	}
	b.tip, b.head, b.mine, b.files, b.base, b.have = "", "", "", nil, nil, map[string]bool{}
	b.at, b.passed = newTreeSource(""), nil
	if b.store = ""; tip == "" {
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

// read reads the files at the tip and at the mirror's last commit. Files ignored at the tip are
// omitted from both, so that ignoring a file does not count as deleting it.
func (b *branch) read(ctx context.Context, tip string) error {
	b.at.mirror = true
	if err := b.at.readGit(ctx, b.dir, tip); err != nil || len(b.at.faults) > 0 {
		return errors.Join(err, b.at.faults.Err())
	}
	b.files, b.base = b.at.files, b.at.files
	if b.mine == tip {
		return nil
	}
	before := newTreeSource("")
	if before.mirror = true; b.mine != "" {
		err := before.readGit(ctx, b.dir, b.mine)
		if _, mended := errors.AsType[textfile.Faults](err); err != nil && !mended {
			return err
		}
		b.base = before.files
		maps.DeleteFunc(b.base, func(name, _ string) bool { return !b.takes(name) })
	}
	b.passed = slices.DeleteFunc(pathsOf(b.at.unread, tree{}), func(name string) bool { return b.at.unread[name] == before.unread[name] })
	return nil
}

// readLog reads the mirror's state from its commit trailers. It uses only the last line of each
// message, which a user's note can never be.
func (b *branch) readLog(ctx context.Context, tip string) error {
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
		b.mine = cmp.Or(b.mine, lines[0])
		for _, id := range trailer[2:] {
			b.have[id] = true
		}
		if store, ok := strings.CutPrefix(trailer[min(2, len(trailer)-1)], mirrorStore); ok {
			b.store = cmp.Or(b.store, store)
		}
	}
	return err
}

// commit queues a commit that writes files. An empty content deletes the file.
func (b *branch) commit(ctx context.Context, author string, at time.Time, message, id string, files tree) error {
	first := b.script.Len() == 0
	if b.source != "" {
		id = mirrorStore + b.source + " " + id
	}
	message = strings.TrimSpace(fmt.Sprintf("%s\n\n%s %s %s", visible(message), mirrorTrailer, b.namespace, id)) + "\n"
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
	if b.script.Len() < maxImportScript {
		return nil
	}
	return b.flush(ctx)
}

func (b *branch) flush(ctx context.Context) error {
	if b.script.Len() == 0 {
		return nil
	}
	_, err := git(ctx, b.dir, b.script.String(), "-c", "core.ignoreCase=false", "fast-import", "--quiet", "--force")
	if b.script.Reset(); err == nil {
		b.head, err = b.git(ctx, "rev-parse", mirrorRef)
	}
	return err
}

// push pushes the new commits. It fails with ExitConflict if the branch has moved since fetch.
func (b *branch) push(ctx context.Context) error {
	if err := b.flush(ctx); err != nil || b.head == b.tip {
		return err
	}
	_, err := b.git(ctx, "push", "--quiet", "--", b.remote, b.head+":"+b.ref)
	if err != nil {
		if tip, unknown := b.remoteTip(ctx); unknown == nil && tip != b.tip {
			return Exitf(ExitConflict, "push rejected because the branch received new commits during the sync")
		}
	}
	return err
}

// gitAuthor formats a user name as a Git commit author.
func gitIdent(user, domain string) string {
	words := strings.FieldsFunc(user, func(r rune) bool { return r == '<' || r == '>' || unicode.IsSpace(r) || unicode.IsControl(r) })
	name := cmp.Or(strings.Join(words, " "), "anonymous")
	mail := strings.ReplaceAll(name, " ", ".")
	if !strings.Contains(mail, "@") {
		mail += "@" + domain
	}
	return name + " <" + mail + ">"
}

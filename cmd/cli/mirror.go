package cli

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

const (
	// mirrorOverlap is the number of already mirrored history entries after which the search for
	// new entries stops. Stopping at the first mirrored entry could miss some, because in MySQL a
	// row may become visible after rows with higher IDs.
	mirrorOverlap   = 100
	maxSyncAttempts = 5 // maximum attempts at a sync round that keeps hitting conflicts
)

func mirrorFlags(f *flag.FlagSet) {
	f.String("branch", "main", "Git branch `name`")
	f.Bool("once", false, "sync once and exit")
	f.Bool("two-way", false, "also publish changes that are pushed to the branch")
	f.Bool("prune", false, "with --two-way, delete a config when its file is deleted")
	f.String("accept-loss", "", "after data loss on the server, delete the files of the lost configs if the branch is at this `commit`")
	f.Bool("secrets", false, "commit secrets in plain text instead of masking them")
	f.Bool("masked", false, "mask secrets although the branch has them in plain text; its earlier commits keep them")
	f.String("mail-domain", "pharos.invalid", "`domain` for the email addresses of commit authors")
	f.String("confirm", "", "with --two-way, confirm writes to a protected namespace by repeating its `id`")
	skipCheckFlag(f)
}

// gitMirror keeps a Git branch in sync with a namespace.
type gitMirror struct {
	c             *Call
	branch        *gitBranch
	changeHistory client.ChangeHistory
	secrets       differ                   // masks what is committed
	configs       map[string]client.Config // the server's configs as last read, by path
	skipped       map[string]bool          // paths already reported as skipped
	rejection     string                   // why the last round did not publish the pushed changes

	checkedTip     string   // the last tip that passed checkPlainSecrets
	exposedSecrets []string // names the secrets that checkedTip has in plain text
}

func runMirror(ctx context.Context, c *Call) error {
	switch {
	case c.Group != "":
		return Usagef("--group is not supported, because all groups in the namespace are mirrored")
	case c.isOn(secretsFlagName) && c.isOn("masked"):
		return Usagef("specify either --secrets or --masked, but not both")
	case c.Getenv("GIT_DIR") != "": // set inside Git hooks, for example
		return Usagef("GIT_DIR must not be set, because the mirror uses its own temporary repository")
	case strings.ContainsAny(Flag[string](c, "mail-domain"), "<>@ \n"):
		return Usagef("--mail-domain must be a domain name, such as example.com")
	}
	dir, err := os.MkdirTemp("", "pharos-mirror-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	b := &gitBranch{tipTree: newTreeSource(""), dir: dir, remote: c.Args[0], ref: "refs/heads/" + Flag[string](c, "branch"), namespace: cmp.Or(c.Namespace, publicNamespace)}
	if _, statErr := os.Stat(b.remote); statErr == nil { // a local path must be absolute, because Git runs in dir
		b.remote, err = filepath.Abs(b.remote)
	}
	if _, failed := b.git(ctx, "init", "--quiet", "--template="); cmp.Or(err, failed) != nil {
		return cmp.Or(err, failed)
	}
	if _, err := b.git(ctx, "check-ref-format", b.ref); err != nil {
		return Usagef("--branch must be a valid Git branch name, such as main")
	}
	m := &gitMirror{c: c, branch: b, skipped: map[string]bool{}}
	m.changeHistory = client.ChangeHistory{Client: c.Client, Namespace: b.namespace, Masked: !Flag[bool](c, "secrets")}
	if m.secrets, err = newDiffer(ctx, c); err != nil {
		return err
	}
	if !Flag[bool](c, "once") {
		return m.follow(ctx)
	}
	if err = m.sync(ctx); err == nil && m.rejection != "" {
		return ErrFindings
	}
	return err
}

// follow syncs until ctx is canceled. It retries after a failure, except in the first round, where
// the likely cause is a wrong argument and the error is returned.
func (m *gitMirror) follow(ctx context.Context) error {
	var cursor client.Cursor
	topic := "configs/" + url.PathEscape(m.branch.namespace)
	failure := "" // the error that was printed last, so that it is not repeated
	for tick, first := time.Tick(pollInterval), true; ; first = false {
		var err error
		if cursor, err = m.c.Client.Await(ctx, topic, cursor, min(longPollTimeout, Flag[time.Duration](m.c, "timeout")/2)); err == nil {
			err = m.sync(ctx)
		}
		switch {
		case err == nil, ctx.Err() != nil:
			failure = ""
		case first:
			return err
		case err.Error() != failure:
			failure = err.Error()
			m.c.Notef("pharos: %v; retrying", withHint(err))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
	}
}

// errPublished ends a round that published pushed changes, and makes sync start another round,
// which commits them from the config history. The user sees its message only if sync runs out of
// attempts.
var errPublished = Exitf(ExitConflict, "the branch keeps receiving new commits during the sync; try again")

// sync runs a sync round, and repeats it after a conflict, up to maxSyncAttempts in all.
func (m *gitMirror) sync(ctx context.Context) (err error) {
	for range maxSyncAttempts {
		if err = m.syncRound(ctx); ExitCode(err) != ExitConflict {
			break
		}
	}
	return err
}

// syncRound publishes or reverts the changes pushed to the branch, and commits and pushes the
// server's changes. It reads the branch, the configs and the history in that order, so a config
// change made between the reads appears in the history, which takes precedence.
func (m *gitMirror) syncRound(ctx context.Context) error {
	b := m.branch
	if err := checkNamespaceInUse(ctx, m.c, m.c.Namespace); err != nil {
		return err
	}
	if err := b.fetch(ctx); err != nil {
		return err
	}
	if err := m.checkPlainSecrets(); err != nil {
		return err
	}
	m.reportSkipped()
	pending, err := m.readServer(ctx)
	if err != nil {
		return err
	}
	if err := m.checkDataLoss(pending); err != nil {
		return err
	}
	if err := m.checkGitFilters(ctx, pending); err != nil {
		return err
	}
	if m.rejection, err = m.publishPushed(ctx, pending); err != nil {
		return err
	}
	if err = m.reconcile(ctx, pending); err == nil {
		err = m.commitPending(ctx, pending)
	}
	if err == nil {
		err = b.push(ctx)
	}
	if err != nil || b.head == b.tip {
		return err
	}
	if m.rejection != "" {
		m.c.Notef("Reverted the pushed changes: %s", m.rejection)
	}
	m.c.Notef("Pushed %.12s; new config changes: %d.", b.head, len(pending))
	return nil
}

func (m *gitMirror) noteOnce(name, note string) {
	if !m.skipped[name] {
		m.c.Notef("%s", note)
	}
	m.skipped[name] = true
}

// reportSkipped reports the pushed files that the mirror ignores.
func (m *gitMirror) reportSkipped() {
	for _, name := range m.branch.ignored {
		at, reason := m.branch.tipTree.skipReason(name)
		if reason == "" {
			at, reason = name, "the path is not a valid GROUP/NAME"
		}
		if !isMetadataFile(at) {
			m.noteOnce(at, "Skipped "+at+": "+reason+".")
		}
	}
}

// checkGitFilters fails if the round would commit plain text to a path that has a Git filter, such
// as for encryption. Files already on the branch were checked when it was read.
func (m *gitMirror) checkGitFilters(ctx context.Context, pending []client.ChangeEntry) error {
	b := m.branch
	if !b.tipTree.hasAttributes {
		return nil
	}
	names := slices.DeleteFunc(sortedKeys(m.configs, latestByPath(pending)), func(name string) bool { return b.files[name] != "" })
	faults, err := findPathsWithGitFilter(ctx, b.dir, b.tip, names)
	if len(faults) > 0 {
		return faults
	}
	return err
}

// readServer reads the configs and the pending history entries, and fails if the server's data
// store changed in between.
func (m *gitMirror) readServer(ctx context.Context) (pending []client.ChangeEntry, err error) {
	if m.branch.serverStore, err = m.changeHistory.Store(ctx); err != nil {
		return nil, err
	}
	if err := m.readConfigs(ctx); err != nil {
		return nil, err
	}
	if pending, err = m.pendingEntries(ctx); err != nil {
		return nil, err
	}
	after, err := m.changeHistory.Store(ctx)
	if err == nil && after != m.branch.serverStore {
		err = Exitf(ExitConflict, "the server switched to a different database during the sync; try again")
	}
	return pending, err
}

// checkDataLoss fails if the round would delete files because the server seems to have lost data. A
// file counts as lost if its config is gone and no pending history entry explains that. Lost files
// are suspicious in two cases:
//   - The server's store ID differs from the one in the mirror's commits.
//   - All mirrored files are lost, and either there are more than two of them or a store ID is
//     unknown.
//
// Every later round fails too, until the configs are back or --accept-loss names the branch's tip.
func (m *gitMirror) checkDataLoss(pending []client.ChangeEntry) error {
	const (
		few            = 2 // the loss of this many files is not suspicious by itself
		shortestCommit = 7 // minimum length of the commit ID in --accept-loss
	)
	b, last := m.branch, latestByPath(pending)
	lost := slices.DeleteFunc(sortedKeys(b.base, fileTree{}), func(name string) bool {
		return m.configs[name].Content != "" || b.files[name] == "" || last[name] != nil
	})
	storesKnown := b.committedStore != "" && b.serverStore != ""
	storeChanged := storesKnown && b.committedStore != b.serverStore
	allLost := len(lost) == len(b.base)
	suspect := storeChanged || (allLost && (!storesKnown || len(lost) > few))
	acceptedCommit := Flag[string](m.c, "accept-loss")
	accepted := len(acceptedCommit) >= shortestCommit && strings.HasPrefix(b.tip, acceptedCommit)
	if b.lastMirrorCommit == "" || len(lost) == 0 || !suspect || accepted {
		return nil
	}
	return fmt.Errorf("mirroring stopped because the server seems to have lost data: %d of the branch's files, such as %s, have no config; "+
		"publish them with \"pharos config apply\", or delete them with --accept-loss %.12s", len(lost), lost[0], b.tip)
}

// readConfigs refreshes m.configs, downloading only the content that is not cached. It also
// requests the config of each branch file that the server's config list lacks, because pagination
// can skip a row during concurrent deletions.
func (m *gitMirror) readConfigs(ctx context.Context) error {
	listed, err := listConfigsByPath(ctx, m.c, m.c.Namespace)
	if err != nil {
		return err
	}
	masker, err := serverMasker(ctx, m.c)
	if err != nil {
		return err
	}
	now := map[string]client.Config{}
	var unknown []client.ConfigKey
	for _, name := range sortedKeys(listed, m.branch.files) {
		group, dataID, _ := strings.Cut(name, "/")
		switch row, known, file := listed[name], m.configs[name], m.branch.files[name]; {
		case !isMirrorPath(name):
			m.noteOnce(name, "Skipped "+name+": the config name is not a valid file name.")
		case !m.branch.includes(name):
			_, reason := m.branch.tipTree.skipReason(name)
			m.noteOnce(name, "Skipped "+name+": "+reason+".")
		case row != nil && known.MD5 != "" && row.MD5 == known.MD5 && known.Content == file:
			// The cached config matches both the server's digest and the branch's file.
			now[name] = known
		case row != nil && row.MD5 == textutil.MD5(file) && masker.Hide(name, file).Shown == file:
			// The file is the config. Only the server can tell how much of a file with secrets this user may see.
			row.Content = file
			now[name] = *row
		default:
			unknown = append(unknown, client.ConfigKey{Namespace: m.branch.namespace, Group: group, DataID: dataID})
		}
	}
	read, err := readInBatches(ctx, m.c, unknown, m.changeHistory.Masked, m.progress("Reading configs", len(unknown)))
	if err != nil {
		return err
	}
	for i := range read {
		read[i].Content = m.secrets.hide(unknown[i].DataID, read[i].Content)
		now[pathOf(unknown[i])] = read[i]
	}
	m.configs = now
	return nil
}

// historyEntryID identifies a history entry. It includes the time, because entry numbers repeat
// after a restore from backup.
func historyEntryID(e client.ChangeEntry) string { return fmt.Sprintf("h%s@%d", e.NID, e.At/1000) }

// pendingEntries returns the history entries that have no commit yet, oldest first. It omits
// rollout entries and the configs that the branch excludes.
func (m *gitMirror) pendingEntries(ctx context.Context) (all []client.ChangeEntry, _ error) {
	known := 0
	for e, err := range m.changeHistory.Entries(ctx) {
		switch {
		case err != nil:
			return nil, err
		case m.branch.committed[historyEntryID(e)]:
			known++
		case !strings.HasPrefix(e.Kind, "gray") && m.branch.includes(pathOf(e.ConfigKey)):
			all = append(all, e)
		}
		if known == mirrorOverlap {
			break
		}
	}
	slices.Reverse(all)
	return all, nil
}

// latestByPath returns the last entry for each path.
func latestByPath(pending []client.ChangeEntry) map[string]*client.ChangeEntry {
	last := map[string]*client.ChangeEntry{}
	for i := range pending {
		last[pathOf(pending[i].ConfigKey)] = &pending[i]
	}
	return last
}

// reconcile commits the differences that no pending history entry explains: rejected pushes, and
// changes whose history has expired.
func (m *gitMirror) reconcile(ctx context.Context, pending []client.ChangeEntry) error {
	b, last := m.branch, latestByPath(pending)
	files := fileTree{} // the changes to commit; an empty content deletes the file
	for _, name := range sortedKeys(m.configs, b.files) {
		want := m.configs[name].Content
		// commitPending commits the changes to a config that has pending history entries. If a push was
		// rejected, the file is first reverted to its content at the mirror's last commit.
		if last[name] != nil {
			if m.rejection == "" {
				continue
			}
			want = b.base[name]
		}
		if have, ok := b.files[name]; have != want || (ok && want == "") {
			files[name] = want
		}
	}
	hasCurrentTrailer := b.lastMirrorCommit != "" && (b.serverStore == "" || b.serverStore == b.committedStore)
	// Without changes, an empty commit is needed only to record the mirror's trailer. A pending entry's
	// commit also records it.
	if len(files) == 0 && (hasCurrentTrailer || len(pending) > 0) {
		return nil
	}
	message := "Sync with namespace " + b.namespace
	if m.rejection != "" {
		message = "Revert unpublished changes\n\n" + m.rejection
	}
	if m.exposedSecrets != nil {
		message += "\n\n" + strings.Join(m.exposedSecrets, "\n")
	}
	return b.commit(ctx, mirrorCommitter, time.Now(), message, "", files)
}

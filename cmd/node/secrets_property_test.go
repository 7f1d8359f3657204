package node

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/apply"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/console/changes"
	"github.com/pharos-registry/pharos/service/operations/backup"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// secretValues holds the password and the secret in the URL of a secretSchedule's config.
type secretValues [2]string

var scheduleSecret = regexp.MustCompile(`(?m)^(password|url): .*(hush\d+).*\n`)

// secretsIn returns the secrets of a schedule's content. A value is empty if its key is absent.
func secretsIn(content string) (all secretValues) {
	for _, m := range scheduleSecret.FindAllStringSubmatch(content, -1) {
		all[map[string]int{"password": 0, "url": 1}[m[1]]] = m[2]
	}
	return all
}

// recordedChange is a change to the main version.
type recordedChange struct {
	event         *changes.Event
	nid           string
	at            time.Time
	before, after secretValues
}

// secretSchedule performs random operations on one config, none with an overriding flag.
type secretSchedule struct {
	*shopNode

	name    string
	rand    *rand.Rand
	want    secretValues // the values that were last set
	counter int
	steps   []string
	counts  map[string]int // by operation and outcome

	changes []recordedChange
	commits []string // the file of each commit, oldest first
	backups []string
	pending []changerequest.Request
}

func TestSecretsChangeOnlyWhenSet(t *testing.T) {
	t.Parallel()
	f, counts := newMaskingShop(t), map[string]int{}
	for seed := range uint64(6) {
		s := &secretSchedule{shopNode: f, name: fmt.Sprintf("seed%d.yaml", seed), rand: rand.New(rand.NewPCG(seed, 1)), counts: counts}
		s.start()
		restores := []func(){s.restore, s.restoreBackup, s.restoreTime, s.undo}
		operations := append([]func(){
			s.publish, s.rotate, s.rotate, s.rotate, s.undo, s.rollOut, s.rollOut, s.propose, s.decide, s.commit, s.applyOld, s.revertCommit, s.remove, s.dropKey,
		}, restores...)
		for range 160 {
			if s.content() == "" {
				s.check(restores[s.rand.IntN(len(restores))])
			} else {
				s.check(operations[s.rand.IntN(len(operations))])
			}
		}
	}
	for _, outcome := range []string{
		"publish 200", "rotate 200", "restore 409", "restore keep 200", "backup 409", "backup keep 200", "undo 200", "undo 409", "undo of a rotation",
		"promote 200", "promote 409", "approve 200", "resubmit 200", "apply 200", "apply old 409",
		"time 409", "time keep 200", "revert 409", "delete 200", "drop 200", "deleted config returns", "dropped key returns",
	} {
		if counts[outcome] == 0 {
			t.Errorf("no schedule has the outcome %q: %v", outcome, counts)
		}
	}
}

// start applies a commit that has the secrets in plain text, and then a masked one.
func (s *secretSchedule) start() {
	s.want = secretValues{"hush1", "hush2"}
	s.counter = 2
	s.commits = []string{"password: hush1\nuser: app\npool: 0\nname: a\nurl: redis://app:hush2@cache/0\nmode: b\nlimit: 0\n"}
	s.check(func() { s.apply("apply", 0) })
	s.check(s.commit)
}

func (s *secretSchedule) content() string {
	row, err := s.config.service.Detail(s.t.Context(), st.Config("shop", s.name))
	st.Must(s.t, err)
	if row == nil {
		return ""
	}
	return row.Content
}

// check performs an operation, and verifies and records its effect on the main version.
func (s *secretSchedule) check(operation func()) {
	before := s.content()
	operation()
	after := s.content()
	for i, got := range secretsIn(after) {
		if got != "" && got != s.want[i] {
			s.t.Fatalf("%s has the secret %v, want %v, after:\n%s", s.name, got, s.want[i], strings.Join(s.steps, "\n"))
		}
		if got != "" && secretsIn(before)[i] == "" && len(s.changes) > 0 {
			s.counts[map[bool]string{true: "deleted config returns", false: "dropped key returns"}[before == ""]]++
		}
	}
	if after != before {
		nid := s.newestVersion(s.name)
		s.changes = append(s.changes, recordedChange{&changes.Event{ID: "config-" + nid}, nid, time.Now(), secretsIn(before), secretsIn(after)})
	}
}

// send reports whether a request succeeded. It decodes the response into out, unless out is nil.
func (s *secretSchedule) send(operation, user string, r request, out any) bool {
	status, body := s.sendAs(user, r)
	s.counts[fmt.Sprint(strings.TrimSpace(operation), " ", status)]++
	s.steps = append(s.steps, fmt.Sprintf("%s %s: %d", r.line, r.body, status))
	if status >= http.StatusInternalServerError {
		s.t.Fatalf("%s: %s", r.line, body)
	}
	if status == http.StatusOK && out != nil {
		st.Must(s.t, json.Unmarshal([]byte(body), &struct{ Data any }{out}))
	}
	return status == http.StatusOK
}

// edited returns the masked content with a new value for one setting.
func (s *secretSchedule) edited() string {
	s.counter++
	key := []string{"pool", "limit"}[s.rand.IntN(2)]
	return regexp.MustCompile(key+`: \d+`).ReplaceAllString(s.masker.Hide(s.name, s.content()).Shown, fmt.Sprint(key, ": ", s.counter))
}

func (s *secretSchedule) publishRequest(params ...string) request {
	return formRequest("POST /v3/console/ext/config/publish"+secretsQuery+s.name, append(params, "expect", "any", "content", s.edited())...)
}

func (s *secretSchedule) publish() { s.send("publish", "carl", s.publishRequest(), nil) }

func (s *secretSchedule) rotate() {
	s.counter++
	i, secret := s.rand.IntN(2), fmt.Sprint("hush", s.counter)
	r := []request{setSecretRequest(s.name, "password", secret), setSecretRequest(s.name, "url", "redis://app:"+secret+"@cache/0")}[i]
	if s.send("rotate", "carl", r, nil) {
		s.want[i] = secret
	}
}

func (s *secretSchedule) choice() config.SecretsChoice {
	return []config.SecretsChoice{config.SecretsUndecided, config.SecretsKeep}[s.rand.IntN(2)]
}

func (s *secretSchedule) restore() {
	choice := s.choice()
	s.send("restore "+string(choice), "carl", restoreRequest(s.name, s.changes[s.rand.IntN(len(s.changes))].nid, choice), nil)
}

func (s *secretSchedule) restoreBackup() {
	if len(s.backups) < 2 {
		var file backup.File
		if s.send("create backup", "ann", request{line: "POST /v3/console/ext/backups"}, &file) {
			s.backups = append(s.backups, file.Name)
		}
		return
	}
	choice := string(s.choice())
	s.send("backup "+choice, "ann", formRequest("POST /v3/console/ext/timemachine/restore?namespaceId=shop&groupName=G",
		"name", s.name, "backup", s.backups[s.rand.IntN(len(s.backups))], "secrets", choice), nil)
}

func (s *secretSchedule) restoreTime() {
	choice, at := string(s.choice()), s.changes[s.rand.IntN(len(s.changes))].at
	s.send("time "+choice, "ann", formRequest("POST /v3/console/ext/timemachine/restore?namespaceId=shop&groupName=G",
		"name", s.name, "at", strconv.FormatInt(at.UnixMilli(), 10), "secrets", choice), nil)
}

func (s *secretSchedule) remove() { s.send("delete", "carl", configStep(s.name, "delete"), nil) }

// dropKey publishes the content without one of its secrets.
func (s *secretSchedule) dropKey() {
	line := regexp.MustCompile(`(?m)^` + []string{"password", "url"}[s.rand.IntN(2)] + `: .*\n`)
	s.send("drop", "carl", formRequest("POST /v3/console/ext/config/publish"+secretsQuery+s.name, "expect", "any", "content", line.ReplaceAllString(s.edited(), "")), nil)
}

// undo reverts one of the recent changes, but never the creation.
func (s *secretSchedule) undo() {
	recent := s.changes[max(1, len(s.changes)-4):]
	c := recent[s.rand.IntN(len(recent))]
	if !s.send("undo", "carl", undoRequest(c.event), nil) {
		return
	}
	for i := range s.want {
		if c.before[i] != "" && c.before[i] != c.after[i] && s.want[i] == c.after[i] {
			s.want[i] = c.before[i]
			s.counts["undo of a rotation"]++
		}
	}
}

// rollOut starts a rollout, or ends the one that is running.
func (s *secretSchedule) rollOut() {
	if s.config.service.MD5(st.Config("shop", s.name), "beta") == "" {
		s.send("start", "carl", s.publishRequest("betaIps", "share:10"), nil)
	} else if !s.send("promote", "carl", configStep(s.name, "promote"), nil) {
		s.mustSucceed("carl", configStep(s.name, "abort"), nil)
	}
}

func (s *secretSchedule) propose() {
	var d changerequest.Request
	if len(s.pending) < 2 && s.send("propose", "ann", s.publishRequest().proposed(), &d) {
		s.pending = append(s.pending, d)
	}
}

// decide approves the oldest change request. If that is outdated, it merges the request with the current content.
func (s *secretSchedule) decide() {
	if len(s.pending) == 0 {
		return
	}
	var next changerequest.Request
	d := s.pending[0]
	s.pending = s.pending[1:]
	if !s.send("approve", "bob", approvalRequest("approve", d), nil) && s.send("resubmit", "ann", approvalRequest("resubmit", d), &next) {
		s.send("approve", "bob", approvalRequest("approve", next), nil)
	}
}

func (s *secretSchedule) commit() {
	s.commits = append(s.commits, s.masker.Hide(s.name, s.content()).Shown+fmt.Sprintln("# commit", len(s.commits)))
	s.apply("apply", len(s.commits)-1)
}

// revertCommit applies a new commit that has the first secrets in plain text again.
func (s *secretSchedule) revertCommit() {
	s.commit()
	s.commits = append(s.commits, s.commits[0])
	s.apply("revert", len(s.commits)-1)
}

func (s *secretSchedule) applyOld() { s.apply("apply old", s.rand.IntN(len(s.commits))) }

func (s *secretSchedule) apply(operation string, commit int) {
	id := func(i int) string { return config.Digest(s.name) + fmt.Sprintf("%08x", i) }
	known := map[string]apply.Relation{}
	for i := range s.commits {
		known[id(i)] = map[bool]apply.Relation{true: apply.Ancestor, false: apply.Descendant}[i <= commit]
	}
	source, err := json.Marshal(apply.Source{ID: id(commit), Time: int64(commit + 1), Known: known})
	st.Must(s.t, err)
	steps, err := json.Marshal([]config.Step{{Group: "G", DataID: s.name, Content: s.commits[commit], Expect: config.ExpectAny}})
	st.Must(s.t, err)
	s.send(operation, "ann", formRequest("POST /v3/console/ext/config/apply?namespaceId=shop&track=true", "commit", string(source), "content", string(steps)), nil)
}

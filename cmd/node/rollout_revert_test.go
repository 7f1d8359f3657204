package node

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/operations/restore"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

const (
	setPayRollout      = "PUT /v3/admin/governance/split" + payQuery + "&instances=version=2&share="
	rollBackPayRollout = "POST /v3/admin/governance/split/back" + payQuery
)

// payCanaryServes reports whether callers of the service pay get its version 2.
func (s *shopNode) payCanaryServes() bool {
	_, body := s.sendAs("ann", request{line: "GET /v1/ns/instance/list" + payQuery})
	return strings.Contains(body, `"127.0.0.2"`)
}

func TestUndoReversesARollbackOnlyIfNothingElseIsSelected(t *testing.T) {
	t.Parallel()
	f := newPayNode(t, 2)
	f.mustDo(setPayRollout+"10", setPayRollout+"50", rollBackPayRollout)
	events := f.events("ann", "kinds=split")
	f.wantError("ann", undoRequest(events...), "pharos rollout end")
	f.wantError("ann", undoRequest(events[:2]...), "pharos rollout set")
	st.Equal(t, "traffic after the rejections", f.payCanaryServes(), false)
	f.mustSucceed("ann", undoRequest(events[0]), nil)
	st.Equal(t, "traffic after undoing the rollback", f.payCanaryServes(), true)
	f.mustSucceed("ann", undoRequest(events[1:]...), nil)
}

func TestRestoreSkipsARolledBackRollout(t *testing.T) {
	t.Parallel()
	f := newPayNode(t, 2)
	newBackup := func() string {
		file, err := f.operations.backups.Create(t.Context())
		st.Must(t, err)
		return file.Name
	}
	expect := func(backup string, done, skipped int) {
		t.Helper()
		var out restore.Restored
		f.mustSucceed("ann", request{line: "POST /v3/console/ext/timemachine/restore?namespaceId=shop&prune=true&backup=" + backup}, &out)
		st.Equal(t, "done and skipped", [2]int{out.Done, len(out.Skipped)}, [2]int{done, skipped})
		st.Equal(t, "traffic of the rolled-back version", f.payCanaryServes(), false)
	}
	before := newBackup()
	f.mustDo(setPayRollout + "10")
	during := newBackup()
	f.mustDo(rollBackPayRollout, "POST /v1/cs/configs"+appQuery+"&content=later")
	expect(before, 1, 1)
	expect(during, 0, 1)

	f.mustDo("DELETE /v1/ns/instance" + payInstance(2))
	expect(during, 0, 1) // the instance may restart
	expect(before, 1, 0) // as "rollout end" would
}

package operate

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/server"
)

// The files exceed both the size of a change set and the size of an uncompressed request.
func TestLargeApplyAndReplace(t *testing.T) {
	t.Parallel()
	d := newWorkspace(t, server.Start(t, server.Options{}))
	comments := strings.Repeat("# "+strings.Repeat("x", 900)+"\n", 10)
	for i := range 1000 {
		d.write(fmt.Sprintf("conf/G/%03d.properties", i), comments+"cache=old-host\nall="+strings.Repeat("common ", 6)+"\n")
	}
	d.runTranscript(`
$ ! pharos config apply conf --yes --propose
pharos: the plan has 1000 changes, but a change request is limited to 200; propose one group at a time with --group
$ pharos config apply conf --yes 2>/dev/null | tail -n 4
create G/099.properties
and 900 more to create
The plan is too long to show every diff (-o json lists all).
Plan: 1000 to create, 0 to update, 0 to delete, 0 unchanged.
$ pharos config replace --old common --new rare --yes 2>&1 | grep -c 'the search reached its limit'
1
$ pharos config replace 007.properties 'G/99*' --old common --new rare --yes 2>&1 | tail -n 1
value replaced in 11 configs of namespace public
$ pharos config replace --old old-host --new new-host --dry-run 2>&1 | grep -c 'too long to show the other'
1
$ pharos config replace --old old-host --new new-host --yes 2>&1 | tail -n 1
value replaced in 1000 configs of namespace public
$ pharos config apply conf --yes 2>&1 | grep -c 'and 990 more configs'
1`)
}

func TestApplyStatementCount(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "counts the statements of one server")
	const files = 500
	db := mariadb.Start(t)
	c := clientOf(t, server.Start(t, server.Options{Settings: db.Settings(db.Create("nacos"))}))
	status := db.DB("nacos")
	statements := func() (n int) {
		const query = "SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'QUESTIONS'"
		must(t, status.QueryRowContext(t.Context(), query).Scan(&n))
		return n
	}
	expect := client.Absent
	for _, content := range []string{"action: create\n", "action: update\n"} {
		changes := make([]client.Change, files)
		for i := range changes {
			changes[i] = client.Change{Group: "G", DataID: fmt.Sprint(i, ".yaml"), Expect: expect, Content: content, Type: "yaml"}
		}
		before := statements()
		_, err := c.Apply(t.Context(), "", changes, client.Consent{Track: true, DryRun: true})
		if _, ok := errors.AsType[*client.DryRunError](err); !ok {
			t.Fatalf("preview: %v", err)
		}
		skipped, err := c.Apply(t.Context(), "", changes, client.Consent{Track: true})
		must(t, err)
		if n := statements() - before; n > files/2 || len(skipped) > 0 {
			t.Errorf("%q: %d statements for %d configs, skipped %v", content, n, files, skipped)
		}
		expect = textutil.MD5(content)
	}
}

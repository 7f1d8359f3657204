//go:build linux

package cluster

import (
	"archive/zip"
	"cmp"
	"crypto/md5"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	_ "github.com/ncruces/go-sqlite3/driver" // reads backups

	"github.com/pharos-registry/pharos/test/support/wait"
)

// md5Of returns the MD5 with which a client listens. It is empty for a missing config.
func md5Of(content string) string {
	if content == "" {
		return ""
	}
	return fmt.Sprintf("%x", md5.Sum([]byte(content)))
}

// await polls problem until it returns "". It slows down during the long waits that follow a restore.
func (m *model) await(what string, problem func() string) {
	m.s.t.Helper()
	began, last := time.Now(), ""
	wait.Eventually(m.s.t, func() error {
		sleep(min(time.Since(began)/4, time.Second))
		reason := problem()
		if reason == "" {
			return nil
		}
		last = reason
		return errors.New(what + ": " + reason)
	})
	if d := time.Since(began); d > time.Second {
		m.s.l.logf("%s: after %v; the last problem was %q", what, d.Round(time.Millisecond), last)
	}
}

func (m *model) awaitNodes(nodes []*node, what string, problem func(*node) string) {
	m.s.t.Helper()
	for _, n := range nodes {
		m.await(fmt.Sprintf("%s of node %d match the model", what, n.number), func() string { return problem(n) })
	}
}

// verify waits until clients, lists, exports and the database match the model.
func (m *model) verify() {
	m.s.t.Helper()
	m.verifyAt(m.s.l.running()...)
}

// verifyAt is like verify, but checks only the listeners of the other nodes. Listeners come first,
// because a read can make a node notice a change.
func (m *model) verifyAt(nodes ...*node) {
	m.s.t.Helper()
	m.awaitClients()
	m.awaitNodes(nodes, "the reads", m.findReadMismatch)
	m.awaitNodes(nodes, "the lists", m.findListMismatch)
	m.awaitNodes(nodes, "the exports", m.findExportMismatch)
	m.await("the history is complete", m.findHistoryMismatch)
	stored := m.mainContents()
	maps.DeleteFunc(stored, func(v version, _ string) bool { return m.held[v.name] })
	if problem := diffVersions(m.readTable(m.db, false), stored); problem != "" {
		m.s.t.Fatalf("config_info differs from the model: %s", problem)
	}
	m.s.l.logf("the cluster matches the model")
}

// awaitClients waits until every node offers the expected content, which then counts as delivered.
func (m *model) awaitClients() {
	m.s.t.Helper()
	m.awaitListeners()
	clear(m.unseen)
	clear(m.replaced)
	for v, content := range m.served {
		m.delivered[revision{v.name, content}] = true
	}
}

// clientOf returns n as reached by a client that betas select, or by another client.
func (m *model) clientOf(n *node, beta bool) *node {
	if beta {
		return &node{Server: n.Server, client: m.betaClient}
	}
	return n
}

// awaitListeners waits until no node reports a change to listeners that have the expected content.
func (m *model) awaitListeners() {
	m.s.t.Helper()
	for _, beta := range []bool{false, true} {
		var listening strings.Builder
		for _, name := range m.names {
			content := cmp.Or(m.served[version{name, beta}], m.served[version{name: name}])
			listening.WriteString(name + "\x02" + group + "\x02" + md5Of(content) + "\x02" + m.namespace + "\x01")
		}
		m.awaitNodes(m.s.l.running(), "the listeners", func(n *node) string {
			r := m.clientOf(n, beta).callPatiently(m.s.t.Context(), http.MethodPost, "/v1/cs/configs/listener", values("Listening-Configs", listening.String()),
				"Long-Pulling-Timeout", "30000", "Long-Pulling-Timeout-No-Hangup", "true")
			if !r.ok() || strings.TrimSpace(r.body) != "" {
				return fmt.Sprintf("beta %t: %s", beta, r)
			}
			return ""
		})
	}
}

func (m *model) findReadMismatch(n *node) string {
	got := map[version]string{}
	for _, name := range m.names {
		for _, v := range bothVersions(name) {
			if v.beta && m.served[v] == "" { // the listeners have shown that no beta version exists
				continue
			}
			if r := m.clientOf(n, v.beta).callPatiently(m.s.t.Context(), http.MethodGet, "/v1/cs/configs", m.form(name)); r.ok() {
				got[v] = r.body
			} else if r.status != http.StatusNotFound {
				return name + ": " + r.String()
			}
		}
	}
	return diffVersions(got, m.served)
}

func (m *model) mainContents() map[version]string {
	all := maps.Clone(m.served)
	maps.DeleteFunc(all, func(v version, _ string) bool { return v.beta })
	return all
}

func (m *model) findListMismatch(n *node) string {
	r := n.callPatiently(m.s.t.Context(), http.MethodGet, "/v1/cs/configs", m.form("", "search", "accurate", "pageNo", "1", "pageSize", "500"), m.s.l.bearer()...)
	var page struct {
		TotalCount int
		PageItems  []struct{ DataID, Content string }
	}
	err, got := json.Unmarshal([]byte(r.body), &page), map[version]string{}
	for _, item := range page.PageItems {
		got[version{name: item.DataID}] += item.Content // a duplicate becomes a mismatch
	}
	if !r.ok() || err != nil || page.TotalCount != len(got) {
		return r.String()
	}
	return diffVersions(got, m.mainContents())
}

func (m *model) download(n *node, endpoint string) (*zip.Reader, error) {
	r := n.callPatiently(m.s.t.Context(), http.MethodGet, endpoint, nil, m.s.l.console()...)
	if !r.ok() {
		return nil, errors.New(r.String())
	}
	return zip.NewReader(strings.NewReader(r.body), int64(len(r.body)))
}

func (m *model) findExportMismatch(n *node) string {
	archive, err := m.download(n, "/v1/cs/configs?exportV2=true&ids=&tenant="+m.namespace)
	if err != nil {
		return err.Error()
	}
	got := map[version]string{}
	for _, f := range archive.File {
		if path.Dir(f.Name) == group {
			content, err := fs.ReadFile(archive, f.Name)
			noError(m.s.t, err)
			got[version{name: path.Base(f.Name)}] = string(content)
		}
	}
	return diffVersions(got, m.mainContents())
}

// verifyBackups checks a new backup of each node. A backup may fail for a while, but one that succeeds
// must contain exactly the served configs.
func (m *model) verifyBackups(nodes ...*node) {
	m.s.t.Helper()
	for _, n := range nodes {
		var archive *zip.Reader
		wait.Eventually(m.s.t, func() (err error) {
			archive, err = m.download(n, "/v3/console/ext/backups/file")
			return err
		})
		image, err := fs.ReadFile(archive, "pharos.db")
		file := filepath.Join(m.s.dir, "backup.db")
		noError(m.s.t, cmp.Or(err, os.WriteFile(file, image, 0o600)))
		db, err := sql.Open("sqlite3", file)
		noError(m.s.t, err)
		got := m.readTable(db, false)
		maps.Copy(got, m.readTable(db, true))
		noError(m.s.t, db.Close())
		if problem := diffVersions(got, m.served); problem != "" {
			m.s.t.Fatalf("the backup of node %d differs from the model: %s", n.number, problem)
		}
	}
}

func (m *model) readTable(db *sql.DB, beta bool) map[version]string {
	all := map[version]string{}
	for row := range slices.Chunk(cells(m.s.t, db, "SELECT data_id, content FROM "+version{beta: beta}.table()+m.where(m.names...)), 2) {
		all[version{row[0], beta}] += row[1]
	}
	return all
}

// findHistoryMismatch describes destroyed content, and SQL changes with too few or too many records.
// As in Nacos, the history row of an update or a deletion has the previous content.
func (m *model) findHistoryMismatch() string {
	destroyed, records, rows := maps.Clone(m.delivered), map[revision]int{}, map[string][][]string{}
	for v, content := range m.served {
		delete(destroyed, revision{v.name, content})
	}
	for r := range m.minRecords {
		records[r] = 0
	}
	query := "SELECT data_id, content, TRIM(op_type), src_user, nid FROM his_config_info" + m.where(m.names...) + " ORDER BY nid"
	for row := range slices.Chunk(cells(m.s.t, m.db, query), 5) {
		r := revision{row[0], row[1]}
		rows[r.name] = append(rows[r.name], row[1:])
		delete(destroyed, r)
		if row[2] != "I" && row[3] == "(SQL)" {
			records[r]++
		}
	}
	var wrong []string
	for r := range destroyed {
		wrong = append(wrong, fmt.Sprintf("%v was served and is destroyed: %v", r, rows[r.name]))
	}
	for r, got := range records {
		if got < m.minRecords[r] || got > m.maxRecords[r] {
			wrong = append(wrong, fmt.Sprintf("%v has %d SQL records, want %d to %d: %v", r, got, m.minRecords[r], m.maxRecords[r], rows[r.name]))
		}
	}
	return formatProblems("history", wrong)
}

func diffVersions(got, want map[version]string) string {
	var wrong []string
	all := maps.Clone(got)
	maps.Copy(all, want)
	for v := range all {
		if got[v] != want[v] {
			wrong = append(wrong, fmt.Sprintf("%v is %q, want %q", v, got[v], want[v]))
		}
	}
	return formatProblems("configs", wrong)
}

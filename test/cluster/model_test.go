//go:build linux

package cluster

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	holdThreshold = 10 // the documented number of vanished configs that starts a hold
	manyConfigs   = holdThreshold + 2
	betaIP        = "127.0.0.2"
)

// version identifies the main or the beta version of a config.
type version struct {
	name string
	beta bool
}

func mainVersions(names []string) (all []version) {
	for _, name := range names {
		all = append(all, version{name: name})
	}
	return all
}

func bothVersions(name string) []version { return []version{{name, false}, {name, true}} }

func (v version) table() string {
	if v.beta {
		return "config_info_gray"
	}
	return "config_info"
}

// revision is a content of a config. Each change writes a new content.
type revision struct{ name, content string }

// model changes the configs of one namespace through the API and with SQL, and predicts the result.
type model struct {
	modelState

	s          *site
	db         *sql.DB
	betaClient *http.Client
	namespace  string
	names      []string // every config that has ever existed
	changes    int
	held       map[string]bool
	unseen     map[version]bool     // written with SQL, and perhaps not yet served
	replaced   map[version][]string // replaced through the API, and perhaps still served
	maxRecords map[revision]int     // how often SQL may have replaced a revision on some node
}

// modelState is the part of a model that loading a dump reverts.
type modelState struct {
	served     map[version]string
	delivered  map[revision]bool // must be served or in the history
	minRecords map[revision]int  // how often SQL has replaced a revision that clients had received
}

// modelDump is a dump of the database, with the state that it contains.
type modelDump struct {
	modelState

	dump string
}

// newModel creates an empty namespace with a unique ID.
func (s *site) newModel(prefix string) *model {
	namespace := fmt.Sprint(prefix, "-", len(s.models))
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(betaIP)}}
	s.l.must(s.nodes[0], http.MethodPost, "/v1/console/namespaces", values("customNamespaceId", namespace, "namespaceName", namespace))
	m := &model{
		modelState: modelState{map[version]string{}, map[revision]bool{}, map[revision]int{}},
		s:          s, db: s.db.DB(databaseName), namespace: namespace, betaClient: &http.Client{Transport: &http.Transport{DialContext: dialer.DialContext}},
		held: map[string]bool{}, unseen: map[version]bool{}, replaced: map[version][]string{}, maxRecords: map[revision]int{},
	}
	s.models = append(s.models, m)
	return m
}

// close releases the model's connections before the test ends.
func (m *model) close() {
	_ = m.db.Close()
	m.betaClient.CloseIdleConnections()
}

func (m *model) newName() string {
	m.names = append(m.names, fmt.Sprint("c", len(m.names)))
	return m.names[len(m.names)-1]
}

func (m *model) newContent() string {
	m.changes++
	return fmt.Sprint("v", m.changes)
}

func (m *model) form(name string, more ...string) url.Values {
	return values(append(more, "tenant", m.namespace, "group", group, "dataId", name)...)
}

// create publishes new configs, and waits until every node serves them.
func (m *model) create(count int) (names []string) {
	for i := range count {
		names = append(names, m.newName())
		m.publish(m.s.nodes[i%siteSize], version{name: names[i]})
	}
	m.awaitClients()
	return names
}

func (m *model) publish(n *node, v version) {
	content, header := m.newContent(), m.s.l.bearer()
	if v.beta {
		header = append(header, "betaIps", betaIP)
	}
	m.s.l.logf("publish %v = %s at node %d", v, content, n.number)
	m.write(n, http.MethodPost, m.form(v.name, "content", content), header)
	if old := m.served[v]; old != "" {
		m.replaced[v] = append(m.replaced[v], old)
	}
	m.served[v], m.delivered[revision{v.name, content}] = content, true
	delete(m.held, v.name)
	delete(m.unseen, v)
}

// remove stops a beta, or deletes a config with its beta.
func (m *model) remove(n *node, v version) {
	form := m.form(v.name)
	if v.beta {
		form.Set("beta", "true")
	}
	m.s.l.logf("delete %v at node %d", v, n.number)
	m.write(n, http.MethodDelete, form, m.s.l.bearer())
	delete(m.served, v)
	delete(m.served, version{v.name, true})
	delete(m.held, v.name)
}

// write repeats a request while the node responds with 503, as it does just after a restore.
func (m *model) write(n *node, method string, form url.Values, header []string) {
	m.await("a write succeeds", func() string {
		r := n.callPatiently(m.s.t.Context(), method, "/v1/cs/configs", form, header...)
		if r.status == http.StatusServiceUnavailable {
			return r.String()
		}
		if !r.ok() || !strings.Contains(r.body, "true") {
			m.s.t.Fatalf("%s %v at node %d: %s", method, form, n.number, r)
		}
		return ""
	})
}

func (m *model) where(names ...string) string {
	return fmt.Sprintf(" WHERE tenant_id = '%s' AND group_id = '%s' AND data_id IN ('%s')", m.namespace, group, strings.Join(names, "','"))
}

// transact runs statements in one transaction.
func (m *model) transact(statements ...string) {
	ctx, cancel := context.WithTimeout(m.s.t.Context(), wait.Limit)
	defer cancel()
	tx, err := m.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	noError(m.s.t, err)
	for _, statement := range statements {
		m.s.l.logf("SQL: %s", statement)
		_, err := tx.ExecContext(ctx, statement)
		noError(m.s.t, err)
	}
	noError(m.s.t, tx.Commit())
}

// setBySQL notes a change that the cluster must record. An empty content is a deletion.
func (m *model) setBySQL(v version, content string) {
	old := revision{v.name, m.served[v]}
	if old.content == content {
		return
	}
	if old.content != "" {
		m.maxRecords[old]++
		if !m.unseen[v] {
			m.minRecords[old]++
		}
	}
	m.served[v], m.unseen[v] = content, true
	if content == "" {
		delete(m.served, v)
		m.allowOutdatedRecords(v)
	}
}

// allowOutdatedRecords notes that the row of v has vanished. Until a restore is complete, a node that
// has not read the last publish may hold the previous content, and record it again when the hold ends.
func (m *model) allowOutdatedRecords(v version) {
	if time.Now().Before(m.s.restoreEnd) {
		for _, content := range m.replaced[v] {
			m.maxRecords[revision{v.name, content}]++
		}
	}
	delete(m.replaced, v)
}

func (m *model) insertRow() {
	v, content := version{name: m.newName()}, m.newContent()
	m.transact(fmt.Sprintf("INSERT INTO config_info (tenant_id, group_id, data_id, content, gmt_create, gmt_modified) VALUES ('%s', '%s', '%s', '%s', NOW(), NOW())",
		m.namespace, group, v.name, content))
	m.setBySQL(v, content)
}

// editRows changes content. Only a careful DBA also updates the MD5 and the modification time.
func (m *model) editRows(careful bool, versions ...version) {
	var statements []string
	for _, v := range versions {
		content := m.newContent()
		set := " SET content = '" + content + "'"
		if careful {
			set += ", md5 = '" + md5Of(content) + "', gmt_modified = NOW()"
		}
		statements = append(statements, "UPDATE "+v.table()+set+m.where(v.name))
		m.setBySQL(v, content)
	}
	m.transact(statements...)
}

// moveRows renames configs together with their betas.
func (m *model) moveRows(names ...string) {
	var statements []string
	for _, name := range names {
		target := m.newName()
		for _, v := range bothVersions(name) {
			if content := m.served[v]; content != "" {
				statements = append(statements, "UPDATE "+v.table()+" SET data_id = '"+target+"', gmt_modified = NOW()"+m.where(name))
				m.setBySQL(version{target, v.beta}, content)
				m.setBySQL(v, "")
			}
		}
	}
	m.transact(statements...)
}

// deleteRows deletes configs together with their betas. If that starts or extends a hold, every node
// must already serve their current content.
func (m *model) deleteRows(names ...string) {
	m.transact("DELETE FROM config_info"+m.where(names...), "DELETE FROM config_info_gray"+m.where(names...))
	isHeld := len(m.held) > 0 || len(names) >= holdThreshold
	for _, name := range names {
		m.held[name] = true
	}
	if !isHeld {
		m.dropHeld()
	}
}

func (m *model) dropHeld() {
	for name := range m.held {
		for _, v := range bothVersions(name) {
			m.setBySQL(v, "")
		}
	}
	clear(m.held)
}

func (m *model) accept(n *node) {
	m.s.resolve(n, "accept")
	m.dropHeld()
}

func (m *model) writeBack(n *node) {
	m.s.resolve(n, "write-back")
	clear(m.held)
}

// resolve previews and confirms an operator's decision about the data that the database has lost.
func (s *site) resolve(n *node, decision string) {
	s.l.logf("%s at node %d", decision, n.number)
	const endpoint = "/v3/console/ext/database/"
	s.l.waitUntil("the decision is carried out", func() string {
		var preview struct {
			Data struct{ Held, Lost struct{ Digest string } }
		}
		noError(s.t, json.Unmarshal([]byte(s.l.must(n, http.MethodGet, endpoint+"missing", nil)), &preview))
		digest := preview.Data.Held.Digest
		if decision == "dismiss" {
			digest = preview.Data.Lost.Digest
		}
		// A concurrent publish can outdate the preview, and a slow write-back takes several requests.
		var progress struct{ Data struct{ Remaining int } }
		r := n.callPatiently(s.t.Context(), http.MethodPost, endpoint+decision, values("expect", digest), s.l.console()...)
		if !r.ok() || (json.Unmarshal([]byte(r.body), &progress) == nil && progress.Data.Remaining > 0) {
			return r.String()
		}
		return ""
	})
}

// rescan makes nodes compare their configs with the database in the background.
func (m *model) rescan(nodes ...*node) {
	for _, n := range nodes {
		m.s.l.logf("rescan at node %d", n.number)
		m.s.l.must(n, http.MethodPost, "/v1/cs/ops/localCache", nil)
	}
}

func (m *model) forgetHistory() {
	clear(m.delivered)
	clear(m.minRecords)
}

// takeDump requires that every change has been recorded, and that nothing is held.
func (m *model) takeDump() modelDump {
	return modelDump{modelState{maps.Clone(m.served), maps.Clone(m.delivered), maps.Clone(m.minRecords)}, m.s.dump()}
}

// revertTo notes that d was loaded. The history since d is gone, but the load is itself a change made
// with SQL, so the content that it replaces must be recorded.
func (m *model) revertTo(d modelDump) {
	m.delivered, m.minRecords = maps.Clone(d.delivered), maps.Clone(d.minRecords)
	for _, name := range m.names {
		for _, v := range bothVersions(name) {
			m.setBySQL(v, d.served[v])
		}
	}
	clear(m.held)
}

// storedNames returns the configs in the database, oldest first.
func (m *model) storedNames() []string {
	return slices.DeleteFunc(slices.Clone(m.names), func(name string) bool { return m.served[version{name: name}] == "" || m.held[name] })
}

package storage

import (
	"archive/zip"
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// bulkSite is a server on MariaDB.
type bulkSite struct {
	client

	db *sql.DB
}

func startBulkSite(t *testing.T, settings ...string) bulkSite {
	t.Helper()
	server.OneNode(t, "counts the statements of one server")
	db := mariadb.Start(t)
	set := db.Settings(db.Create("nacos"))
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		set[key] = value
	}
	return bulkSite{clientOf(server.Start(t, server.Options{Settings: set})), db.DB("nacos")}
}

// post sends a request that may outlive the server, and returns the response body or the error.
func (b bulkSite) post(ctx context.Context, path, contentType string, body io.Reader) string {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, b.s.URL(path), body)
	if err != nil {
		return err.Error()
	}
	req.Header.Set("Content-Type", contentType)
	req.Header.Set("X-Console", "1")
	res, err := b.http.Do(req)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = res.Body.Close() }()
	text, _ := io.ReadAll(res.Body) // the caller checks the text
	return string(text)
}

// importConfigs imports the configs G/config-N into the public namespace, and returns the response.
func (b bulkSite) importConfigs(ctx context.Context, n int, content string) string {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	part, _ := form.CreateFormFile("file", "configs.zip") // writes to a buffer cannot fail
	archive := zip.NewWriter(part)
	for i := range n {
		file, _ := archive.Create("G/" + configName(i))
		_, _ = io.WriteString(file, content)
	}
	_, _ = archive.Close(), form.Close()
	return b.post(ctx, "/v1/cs/configs?import=true&namespace=&policy=OVERWRITE", form.FormDataContentType(), &body)
}

func (b bulkSite) number(t *testing.T, query string) (n int) {
	t.Helper()
	st.Must(t, b.db.QueryRowContext(t.Context(), query).Scan(&n))
	return n
}

// ids returns the comma-separated IDs of the configs in a namespace.
func (b bulkSite) ids(t *testing.T, tenant string) string {
	t.Helper()
	rows, err := b.db.QueryContext(t.Context(), "SELECT id FROM config_info WHERE tenant_id = ?", tenant) // MySQL truncates GROUP_CONCAT
	st.Must(t, err)
	defer func() { st.Must(t, rows.Close()) }()
	var all []string
	for rows.Next() {
		var id string
		st.Must(t, rows.Scan(&id))
		all = append(all, id)
	}
	st.Must(t, rows.Err())
	return strings.Join(all, ",")
}

// statements returns the number of statements that the database has received.
func (b bulkSite) statements(t *testing.T) (n int) {
	t.Helper()
	st.Must(t, b.db.QueryRowContext(t.Context(), "SHOW GLOBAL STATUS LIKE 'Questions'").Scan(new(string), &n))
	return n
}

func TestBulkStatementCounts(t *testing.T) {
	t.Parallel()
	const n = 1000
	b := startBulkSite(t)
	b.expect(t, "POST /v1/console/namespaces?customNamespaceId=copy&namespaceName=copy", "true")
	count := func(name, want string, work func() string) {
		t.Helper()
		before := b.statements(t)
		if response := work(); !strings.Contains(response, want) {
			t.Fatalf("%s: %.300s", name, response)
		}
		if got := b.statements(t) - before; got > n/2 {
			t.Errorf("%s: %d statements for %d configs", name, got, n)
		}
	}
	count("import", `"succCount":1000`, func() string { return b.importConfigs(t.Context(), n, strings.Repeat("a", 2000)) })
	count("overwrite", `"succCount":1000`, func() string { return b.importConfigs(t.Context(), n, strings.Repeat("b", 2000)) })
	count("clone", `"succCount":1000`, func() string {
		chosen := `[{"cfgId":` + strings.ReplaceAll(b.ids(t, ""), ",", `},{"cfgId":`) + `}]`
		return b.post(t.Context(), "/v1/cs/configs?clone=true&tenant=copy", "application/json", strings.NewReader(chosen))
	})
	count("deletion by ID", "true", func() string { return b.expect(t, "DELETE /v1/cs/configs?delType=ids&ids="+b.ids(t, "copy"), "true") })
	count("bulk deletion", `"applied"`, func() string {
		var plan struct{ Data struct{ PlanID string } }
		st.Must(t, json.Unmarshal([]byte(b.post(t.Context(), consoleAPI+"bulk/plan?action=config.delete&query=true&namespaceId=public", "", http.NoBody)), &plan))
		if preview := b.post(t.Context(), consoleAPI+"bulk/"+plan.Data.PlanID+"/apply/dry-run", "", http.NoBody); !strings.Contains(preview, `"effects"`) {
			return preview
		}
		return b.post(t.Context(), consoleAPI+"bulk/"+plan.Data.PlanID+"/apply", "", http.NoBody)
	})
	st.Equal(t, "configs", b.number(t, "SELECT COUNT(*) FROM config_info"), 0)
	st.Equal(t, "history rows", b.number(t, "SELECT COUNT(*) FROM his_config_info"), 5*n)
	st.Equal(t, "usage", b.number(t, "SELECT SUM(`usage`) FROM group_capacity"), 0)
}

// The command line deletes many configs as one change, whose undo reads the history in batches.
func TestDeletionAndUndoStatementCounts(t *testing.T) {
	t.Parallel()
	const n = 1000
	b := startBulkSite(t)
	b.importConfigs(t.Context(), n, "x")
	b.send(t, apiRequest{"POST", "/v1/auth/users/admin", "password=" + adminPassword})
	b.token = b.login(t, "password="+adminPassword)
	args := []string{"config", "delete", "-g", "G"}
	for i := range n {
		args = append(args, configName(i))
	}
	before := b.statements(t)
	b.command(t, server.Binary(t), args...)
	st.Equal(t, "configs after the deletion", b.number(t, "SELECT COUNT(*) FROM config_info"), 0)
	var newest struct {
		Data struct{ Items []struct{ ID string } }
	}
	st.Must(t, json.Unmarshal([]byte(b.expect(t, "GET "+consoleAPI+"timeline?namespaceId=public&limit=1", `"count":1000`)), &newest))
	b.command(t, server.Binary(t), "changes", "undo", newest.Data.Items[0].ID, "--yes")
	st.Equal(t, "configs after the undo", b.number(t, "SELECT COUNT(*) FROM config_info"), n)
	if got := b.statements(t) - before; got > n {
		t.Errorf("%d statements to delete and restore %d configs", got, n)
	}
}

// blockImport starts an import of 250 configs that waits for a row lock after its second batch, which leaves that
// row out. Committing or rolling back the returned transaction releases the lock.
func (b bulkSite) blockImport(t *testing.T) (*sql.Tx, <-chan string) {
	t.Helper()
	st.Equal(t, "first import", strings.Contains(b.importConfigs(t.Context(), 250, "old"), `"succCount":250`), true)
	tx, err := b.db.BeginTx(t.Context(), nil)
	st.Must(t, err)
	id := b.number(t, "SELECT id FROM config_info WHERE data_id = '"+configName(150)+"'")
	_, err = tx.ExecContext(t.Context(), "UPDATE config_info SET c_desc = 'locked' WHERE id = ?", id)
	st.Must(t, err)
	response := make(chan string, 1)
	go func() { response <- b.importConfigs(t.Context(), 250, "new") }()
	wait.Equal(t, "configs of the first two batches", 199, func() int { return b.number(t, "SELECT COUNT(*) FROM config_info WHERE content = 'new'") })
	return tx, response
}

// An import that waits for a row holds one connection, and blocks no other config.
func TestBlockedBatchDelaysNoOtherWrite(t *testing.T) {
	t.Parallel()
	b := startBulkSite(t, "db.pool.config.maximumPoolSize=3")
	tx, response := b.blockImport(t)
	b.expect(t, "POST /v1/console/namespaces?customNamespaceId=other&namespaceName=other", "true")
	for i := range 20 {
		b.expect(t, "POST /v1/cs/configs?"+url.Values{"dataId": {fmt.Sprint("other", i)}, "group": {"G"}, "content": {"x"}}.Encode(), "true")
	}
	b.expect(t, "POST /v1/cs/configs?group=G&content=later&dataId="+configName(249), "true") // conflicts with the third batch
	st.Equal(t, "imported meanwhile", b.number(t, "SELECT COUNT(*) FROM config_info WHERE content = 'new'"), 199)
	b.expect(t, "POST /v1/cs/configs?group=G&content=later&dataId="+configName(151), "true") // was in the batch of the locked row
	st.Must(t, tx.Rollback())
	want := `"succCount":249,"skipCount":1,"skipData":[{"dataId":"` + configName(249) + `"`
	if got := wait.Receive(t, "the import's response", response); !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
	st.Equal(t, "imported", b.number(t, "SELECT COUNT(*) FROM config_info WHERE content = 'new'"), 248)
	b.expect(t, "GET /v1/cs/configs?group=G&dataId="+configName(249), "later")
}

func TestKilledBatchIsCompleted(t *testing.T) {
	t.Parallel()
	b := startBulkSite(t)
	tx, _ := b.blockImport(t)
	b.s.Kill()
	st.Must(t, tx.Rollback())
	b.s.Restart()
	wait.Equal(t, "imported configs", 250, func() int { return b.number(t, "SELECT COUNT(*) FROM config_info WHERE content = 'new'") })
	st.Equal(t, "history rows", b.number(t, "SELECT COUNT(*) FROM his_config_info"), 500)
	wait.Equal(t, "served content", "new", func() string {
		_, content := b.get(t.Context(), configName(249))
		return content
	})
}

func TestBatchStopsAtTheQuota(t *testing.T) {
	t.Parallel()
	b := startBulkSite(t, "isCapacityLimitCheck=true", "defaultGroupQuota=130")
	if response := b.importConfigs(t.Context(), 250, "x"); !strings.Contains(response, "Configuration limit exceeded") {
		t.Errorf("import: %.300s", response)
	}
	st.Equal(t, "configs", b.number(t, "SELECT COUNT(*) FROM config_info"), 130)
}

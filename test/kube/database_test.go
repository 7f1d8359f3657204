package kube

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// startDatabase starts MariaDB on the node's address, with an empty database named nacos. Pods log
// in as "pods" with the password "secret".
func startDatabase(t *testing.T) *mariadb.Server {
	t.Helper()
	setup := filepath.Join(t.TempDir(), "account.sql")
	must(t, os.WriteFile(setup, []byte("CREATE USER pods IDENTIFIED BY 'secret';\nGRANT ALL ON nacos.* TO pods;\n"), 0o600))
	db := mariadb.Start(t, "--bind-address=127.0.0.1,"+nodeIP, "--init-file="+setup)
	db.Create("nacos")
	return db
}

// checkStored checks the content of a config in the database.
func checkStored(t *testing.T, db *sql.DB, dataID, want string) {
	t.Helper()
	var got string
	must(t, db.QueryRow("SELECT content FROM config_info WHERE data_id = ?", dataID).Scan(&got))
	if got != want {
		t.Errorf("the database has %q for %s, want %q", got, dataID, want)
	}
}

func TestExternalDatabase(t *testing.T) {
	sh := newScenario(t)
	db := startDatabase(t)
	sh.withEnv(fmt.Sprintf("DB_URL=jdbc:mysql://%s:%d/nacos", nodeIP, db.Port), "DB_USER=pods", "DB_PASSWORD=secret").
		run(withHelmFlags(sh.manual("External database", 1)[0], ""))
	must(t, publish(sh.serviceIP("pharos"), "app", "hello"))
	checkStored(t, db.DB("nacos"), "app", "hello")
	for _, ip := range sh.awaitCluster("pharos", 3) {
		awaitConfig(t, ip, "app", "hello")
	}
}

// The StatefulSet starts with a placeholder instead of Nacos, and with a database that Nacos wrote.
func TestNacosStatefulSet(t *testing.T) {
	sh := newScenario(t)
	db := startDatabase(t)
	db.Load("nacos", filepath.Join(server.Root(), "persistence/testdata/mysql/nacos-3.0.3.sql"))
	var dataID, content string
	must(t, db.DB("nacos").QueryRow(`SELECT data_id, content FROM config_info
		WHERE group_id = 'DEFAULT_GROUP' AND tenant_id = 'public' ORDER BY id`).Scan(&dataID, &content))
	sh.run("kubectl create configmap nacos-db --from-literal MYSQL_SERVICE_HOST=" + nodeIP + " --from-literal MYSQL_SERVICE_PORT=" + strconv.Itoa(db.Port))
	sh.run("kubectl apply -f '" + server.Root() + "/test/kube/testdata/nacos.yaml'")
	sh.await("kubectl wait pod/nacos-0 --for 'jsonpath={.status.phase}=Running'")

	sh.withEnv("AUTH_MODE=observe").run(sh.manual("Replace the image in a Nacos StatefulSet", 1)[0])
	ips := sh.awaitCluster("nacos", 3)
	wait.Eventually(t, func() error { return publish(ips[0], "after-the-move", "hello") })
	checkStored(t, db.DB("nacos"), "after-the-move", "hello")
	for _, ip := range ips {
		awaitConfig(t, ip, dataID, content)
		awaitConfig(t, ip, "after-the-move", "hello")
	}
}

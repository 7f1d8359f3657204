package backup

import (
	"archive/zip"
	"bytes"
	"flag"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/bucket"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// backupUnderLoad saves a backup while each of several writers stores an increasing counter in a
// config, an instance and a second config, in that order. The returned function checks that a
// restored server has a consistent snapshot from a single moment during the backup.
func backupUnderLoad(t *testing.T, s *adminSession) (file string, check func(*adminSession)) {
	t.Helper()
	const counter, instance = " /v1/cs/configs?group=load&dataId=", " /v1/ns/instance?ephemeral=false&ip=127.0.0.1&port=1&serviceName=s"
	dump := s.dumpAll()
	var acked [3]atomic.Int64
	var before [3]int64
	var stop atomic.Bool
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop.Store(true)
	for w := range acked {
		writers.Go(func() {
			for n := int64(1); !stop.Load(); n = acked[w].Add(1) + 1 {
				for _, line := range []string{counter + "a%d&content=n%d", instance + "%d&metadata=at=n%d", counter + "b%d&content=n%d"} {
					if status, body := s.try(fmt.Sprintf("POST"+line, w, n)); status != http.StatusOK {
						t.Errorf("a write during the backup: %d %s", status, body)
						return
					}
				}
			}
		})
	}
	for w := range acked {
		wait.True(t, "the load", func() bool { before[w] = acked[w].Load(); return before[w] > 2 })
	}
	return s.downloadBackup(), func(r *adminSession) {
		checkEqual(t, r.dumpAll(), dump)
		for w := range acked {
			read := func(path string) int64 {
				n, _ := strconv.ParseInt(regexp.MustCompile(`(?:\bn|"totalCount":)(\d+)`).FindStringSubmatch(r.do("GET" + path + strconv.Itoa(w)))[1], 10, 64)
				return n
			}
			a, in, b, versions := read(counter+"a"), read(instance), read(counter+"b"), read(" /v1/cs/history?search=accurate&group=load&dataId=a")
			if a < in || in < b || b < a-1 || b < before[w] || versions != a {
				t.Errorf("no moment had %d (%d versions), %d, %d; %d was acknowledged before", a, versions, in, b, before[w])
			}
		}
	}
}

// damageAndRestore modifies everything in a namespace and restores it, then deletes the namespace
// and restores it again.
func damageAndRestore(t *testing.T, s *adminSession) {
	t.Helper()
	want, undo := s.dumpShop(), "POST "+ext+"/timemachine/restore?namespaceId=shop&backup="+s.createBackup()
	s.do("POST"+configPath+"app&content=bad&type=text&config_tags=c&desc=x&use=y", "POST"+configPath+"app&content=bad&tag=blue", "POST"+configPath+"new&content=x",
		"DELETE"+configPath+"cipher-aes-db", "PUT"+instancePath+"&weight=9", "POST"+instancePath+"2", "PUT /v1/ns/service"+ordersQuery+"&protectThreshold=1",
		"PUT /v3/admin/governance/intention"+ordersQuery+"&allow=app:other&confirm=shop", "POST /v1/cs/configs?group=G&dataId=app&content=stays")
	s.do("PUT /v1/ns/cluster" + ordersQuery + `&clusterName=DEFAULT&checkPort=9&useInstancePort4Check=false&healthChecker={"type":"REDIS","pwd":"a\"b"}`)
	checkContains(t, s.do(strings.NewReplacer("POST", "GET", "restore", "item").Replace(undo)+"&kind=cluster&groupName=DEFAULT_GROUP&name=orders&part=DEFAULT"), `\"___MASKED___\"}`)
	_, rejection := s.try(undo)
	checkContains(t, rejection, "protected")
	_, rejection = s.try(undo + "&confirm=shop&expect=stale")
	checkContains(t, rejection, "nothing was written")
	checkContains(t, s.do(undo+"&confirm=shop"), `{"done":7,"skipped":[]}`)
	s.do("GET"+configPath+"new", "GET"+instancePath+"2")
	checkContains(t, s.do(undo+"&confirm=shop&prune=true"), `{"done":2,"skipped":[]}`)
	checkEqual(t, s.dumpShop(), want)

	s.do("DELETE"+configPath+"app", "DELETE"+configPath+"cipher-aes-db", "DELETE"+instancePath, "DELETE /v1/ns/service"+ordersQuery, "DELETE /v3/admin/governance/card"+ordersQuery,
		"DELETE /v1/console/namespaces?namespaceId=shop", undo)
	checkEqual(t, s.dumpShop(), want)
	checkContains(t, s.read(" "+ext+"/namespace/policies", " /v3/admin/governance/card"+ordersQuery, " /v1/cs/configs?group=G&dataId=app"), `"protected":true`, `"ann"`, "stays")
}

func TestEmbeddedBackupAndRestore(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restores into the data directory of a stopped server")
	s := start(t, nil).seed()
	file, check := backupUnderLoad(t, s)
	damageAndRestore(t, s)
	s.Stop()
	restore(t, "already contains data", s.Dir, withEncryption(), file)
	if bytes.Contains(readZipEntry(t, file, "pharos.db"), []byte("canary")) {
		t.Error("the backup has a sealed content in plain text")
	}

	c := server.NewCluster(t, 3, server.ClusterOptions{Settings: withEncryption(s3Settings(bucket.Start(t).URL))})
	restore(t, "Restored", c.Nodes[2].Dir, c.Settings, file)
	for _, i := range []int{2, 1} { // a node with data needs only a quorum
		c.Nodes[i].Launch()
	}
	c.Nodes[1].WaitReady(wait.Limit)
	c.Nodes[0].Launch()
	var nodes []*adminSession
	for _, n := range c.Nodes {
		n.WaitReady(wait.Limit)
		nodes = append(nodes, logIn(t, n))
		check(nodes[len(nodes)-1])
	}
	name := nodes[0].createBackup()
	nodes[1].do("DELETE" + configPath + "app")
	wait.True(t, "a restore on another node", func() bool {
		status, _ := nodes[2].try("POST " + ext + "/timemachine/restore?namespaceId=shop&confirm=shop&backup=" + name)
		_, content := nodes[1].try("GET" + configPath + "app&tag=blue")
		return status == http.StatusOK && content == "gray"
	})
}

func readZipEntry(t *testing.T, file, name string) []byte {
	t.Helper()
	z, err := zip.OpenReader(file)
	st.Must(t, err)
	b, err := fs.ReadFile(z, name)
	st.Must(t, err)
	st.Must(t, z.Close())
	return b
}

var newSample = flag.String("sample", "", "write a backup of this version to that file")

// Every backup format must stay restorable. Never replace a sample backup; add a sample for each
// new format.
func TestSamplesOfAllFormats(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restores into the data directory of a stopped server")
	if *newSample != "" {
		s := start(t, settingMap{"nacos.inetutils.ip-address": "127.0.0.1"}).seed()
		st.Must(t, os.WriteFile(*newSample, []byte(s.do("GET "+ext+"/backups/file")), 0o600))
	}
	s := startFromBackup(t, settingMap{"nacos.config.retention.days": "36500"}, sampleBackup())
	checkContains(t, s.dumpAll(), "canary: 秘密", "\ngray\n", `"content":"old"`, "wrapped", `"weight":3`, `"owner":"ann"`, "hello", "shop:*:*", "商店", `"protected":true`)
}

func sampleBackup() string { return server.Root() + "/test/backup/testdata/format-1.zip" }

func TestUnusableBackups(t *testing.T) {
	t.Parallel()
	image, manifest := readZipEntry(t, sampleBackup(), "pharos.db"), readZipEntry(t, sampleBackup(), "manifest.json")
	pack := func(image, manifest []byte) []byte {
		var b bytes.Buffer
		z := zip.NewWriter(&b)
		for name, data := range map[string][]byte{"pharos.db": image, "manifest.json": manifest} {
			w, _ := z.CreateHeader(&zip.FileHeader{Name: name})
			_, _ = w.Write(data)
		}
		st.Must(t, z.Close())
		return b.Bytes()
	}
	dir, file := t.TempDir(), t.TempDir()+"/bad.zip"
	for want, data := range map[string][]byte{
		"not a valid zip":             pack(image, manifest)[:len(image)],
		"checksum":                    pack(bytes.ReplaceAll(image, []byte("hello"), []byte("jello")), manifest),
		"use a newer version":         pack(image, []byte(`{"format":99}`)),
		"failed to read the manifest": pack(image, nil),
		"cannot decrypt 4 of":         pack(image, manifest),
	} {
		st.Must(t, os.WriteFile(file, data, 0o600))
		restore(t, want, dir, nil, file)
	}
	restore(t, "Restored", dir, nil, sampleBackup(), "--without-keys") // succeeds only if the failed restores left no data
}

package nacosdata

import (
	"archive/zip"
	"encoding/binary"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
)

const allKinds = persistentInstances + "," + instanceOverrides + "," + serviceSettings

// extract returns a data directory that Nacos wrote; see testdata/README.md.
func extract(t *testing.T, state string) string {
	t.Helper()
	archive, err := zip.OpenReader("testdata/nacos-2.5.1.zip")
	st.Must(t, err)
	files, err := fs.Sub(archive, state)
	st.Must(t, err)
	dir := t.TempDir()
	st.Must(t, os.CopyFS(dir, files))
	st.Must(t, archive.Close())
	return dir
}

func kindsIn(t *testing.T, dir string) string {
	t.Helper()
	var kinds []string
	for _, d := range Find(dir) {
		st.Must(t, d.Err)
		kinds = append(kinds, d.Kinds...)
	}
	return strings.Join(kinds, ",")
}

func TestStoresOfNacos2(t *testing.T) {
	for state, want := range map[string]string{
		"unused":           "",
		"unused-snapshot":  "",
		"used":             allKinds,
		"used-snapshot":    allKinds,
		"emptied":          allKinds, // until the next snapshot
		"emptied-snapshot": "",       // although the log files still have the writes
		"reused":           allKinds,
		"restarted":        allKinds,
	} {
		st.Equal(t, state, kindsIn(t, extract(t, state)), want)
	}
}

func TestEntryAcrossLogBlocks(t *testing.T) {
	dir := extract(t, "used")
	path := filepath.Join(dir, "protocol/raft/naming_instance_metadata/log/000004.log")
	log, err := os.ReadFile(path)
	st.Must(t, err)
	fragment := func(payload []byte) []byte {
		return slices.Concat(binary.LittleEndian.AppendUint16(make([]byte, 4), uint16(len(payload))), []byte{1}, payload)
	}
	records := joinFragments(log)
	head, tail := records[:len(records)-20], records[len(records)-20:]
	padding := make([]byte, 32<<10-7-len(head))
	st.Must(t, os.WriteFile(path, slices.Concat(fragment(slices.Concat(padding, head)), fragment(tail)), 0o600))
	st.Equal(t, "kinds", kindsIn(t, dir), allKinds)
}

func TestDamagedSnapshotIsReported(t *testing.T) {
	dir := extract(t, "unused-snapshot")
	st.Must(t, os.Truncate(filepath.Join(dir, "protocol/raft/naming_instance_metadata/snapshot/snapshot_1/instance_metadata.zip"), 50))
	found := Find(dir)
	if len(found) != 1 || found[0].Err == nil || !strings.Contains(found[0].Err.Error(), "instance_metadata.zip") {
		t.Errorf("got %v, want an error that names the snapshot", found)
	}
}

// These files are not recordings. They have the fields that Nacos 1 writes.
func TestFilesOfNacos1(t *testing.T) {
	for _, tt := range []struct{ name, value, want string }{
		{"iplist", `{"instanceList":[{"ip":"127.0.0.1","port":3306,"ephemeral":false}]}`, persistentInstances},
		{"iplist", `{"instanceList":[]}`, ""},
		{"domains.meta", `{"protectThreshold":0.0,"metadata":{},"selector":{"type":"none"}}`, ""},
		{"domains.meta", `{"protectThreshold":0.5,"metadata":{}}`, serviceSettings},
		{"domains.meta", `{"protectThreshold":0.0,"metadata":{"team":"pay"}}`, serviceSettings},
	} {
		dir := t.TempDir()
		namespace := filepath.Join(dir, "naming", "data", "public")
		st.Must(t, os.MkdirAll(namespace, 0o700))
		key := "com.alibaba.nacos.naming." + tt.name + ".public##DEFAULT_GROUP@@db"
		st.Must(t, os.WriteFile(filepath.Join(namespace, key), []byte(`{"key":"`+key+`","timestamp":1,"value":`+tt.value+`}`), 0o600))
		st.Equal(t, tt.value, kindsIn(t, dir), tt.want)
	}
}

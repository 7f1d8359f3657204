package backup

import (
	"crypto/md5"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// killDelays returns, for each round, the delay between the start of an operation and the kill. The
// operation may finish or not, but it must not leave a partial result.
func killDelays() (all []time.Duration) {
	rounds, _ := strconv.Atoi(os.Getenv("PHAROS_KILLS"))
	for i := range max(rounds, need.Size(1, 20)) {
		all = append(all, time.Duration(i*i%400)*time.Millisecond/2)
	}
	return all
}

func fileExists(dir, pattern string) bool {
	found, _ := filepath.Glob(filepath.Join(dir, pattern))
	return len(found) > 0
}

// killDuring kills the server during a request and restarts it. It reports whether the request was
// interrupted.
func (s *adminSession) killDuring(request string, delay time.Duration, begun func() bool) bool {
	statuses := make(chan int, 1)
	go func() {
		status, _ := s.try(request)
		statuses <- status
	}()
	wait.True(s.t, request, func() bool { return len(statuses) > 0 || begun() })
	time.Sleep(delay)
	s.Kill()
	defer s.Restart()
	return <-statuses == 0
}

func killBackups(t *testing.T, s *adminSession) {
	t.Helper()
	for _, delay := range killDelays() {
		t.Log("backup cut off:", s.killDuring("POST "+ext+"/backups", delay, func() bool { return fileExists(s.Dir, "pharos.tmp/*/pharos.db") }))
		checkEqual(t, fileExists(s.Dir, "pharos.tmp/backup-*"), false)
		all, _, err := s.backups.List(t.Context())
		st.Must(t, err)
		for _, b := range all {
			s.do("GET "+ext+"/backups/verify?backup="+b.Name, "DELETE "+ext+"/backups?backup="+b.Name)
		}
		if len(all) > 0 {
			s.Restart() // a restart removes unpacked backups
		}
	}
}

func killNamespaceRestores(t *testing.T, s *adminSession) {
	t.Helper()
	const configs = 24
	write := func(content string) {
		for i := range configs {
			s.do(fmt.Sprintf("POST%sk%d&content=%s", configPath, i, content))
		}
		s.do("POST" + instancePath + "3&metadata=is=" + content)
	}
	write("good")
	undo := "POST " + ext + "/timemachine/restore?namespaceId=shop&confirm=shop&backup=" + s.createBackup()
	begun := func() bool { // long-poll, so that the kill closely follows the first write
		return s.do(fmt.Sprintf("POST /v1/cs/configs/listener?Listening-Configs=k0%%02G%%02%x%%02shop%%01", md5.Sum([]byte("bad")))) != ""
	}
	for _, delay := range killDelays() {
		write("bad")
		t.Log("restore of a namespace cut off:", s.killDuring(undo, delay/20, begun))
		wait.True(t, "the rest of the restore", func() bool {
			return strings.Count(s.read(configPath+"k*&search=blur&pageNo=1&pageSize=99", instancePath+"3"), `"good"`) == configs+1
		})
		checkContains(t, s.do(undo), `"done":0`)
	}
}

func TestKills(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "kills the server")
	s := startFromBackup(t, settingMap{"nacos.config.retention.days": "36500"}, sampleBackup())
	s.addBallast()
	file, dump := s.downloadBackup(), s.dumpAll()
	killBackups(t, s)
	killNamespaceRestores(t, s)
	for _, delay := range killDelays() {
		dir := t.TempDir()
		p := server.Spawn(t, dir, server.Binary(t), commandArgs(dir, withEncryption(), "storage", "restore", file)...)
		wait.True(t, "the restore", func() bool { return fileExists(dir, "pharos.tmp/*/pharos.db") || fileExists(dir, "pharos.db") })
		time.Sleep(delay)
		p.End(os.Kill)
		t.Log("restore cut off:", !fileExists(dir, "pharos.db"))
		if !fileExists(dir, "pharos.db") {
			restore(t, "Restored", dir, withEncryption(), file)
		}
		s.Dir = dir
		s.Restart()
		checkEqual(t, s.dumpAll(), dump)
		s.Stop()
	}
}

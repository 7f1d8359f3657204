package backup

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/bucket"
	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// s3Settings returns the settings that store backups in the S3-compatible service at url.
func s3Settings(url string) settingMap {
	return settingMap{
		"pharos.backup.target": "s3://backups/pharos/prod", "pharos.backup.s3.endpoint": url,
		"pharos.backup.s3.access-key": bucket.AccessKey, "pharos.backup.s3.secret-key": bucket.SecretKey,
	}
}

// startWithScheduledBackups starts a server with the manual's backup settings, except that it backs
// up every second.
func startWithScheduledBackups(t *testing.T, url string) *adminSession {
	t.Helper()
	set := settingMap{}
	for line := range strings.FieldsSeq(manual.Code(t, "storage.md#Schedule backups", "properties")) {
		k, v, _ := strings.Cut(line, "=")
		set[k] = v
	}
	return start(t, withEncryption(set, s3Settings(url), settingMap{"pharos.backup.interval": "1s", "pharos.backup.keep": "1"}))
}

func checkS3Backups(t *testing.T, s *adminSession, url string) {
	t.Helper()
	s.do("POST" + configPath + "app&content=kept")
	name, oldest := s.createBackup(), ""
	wait.True(t, "a scheduled backup to replace another", func() bool {
		list := s.do("GET " + ext + "/backups")
		if oldest == "" {
			oldest = regexp.MustCompile(`pharos-[\d.-]+auto`).FindString(list)
		}
		return !strings.Contains(list, oldest)
	})
	s.do("GET " + ext + "/backups/verify?backup=" + name)
	checkEqual(t, startFromBackup(t, s3Settings(url), name).do("GET"+configPath+"app"), "kept")
	s.do("DELETE " + ext + "/backups?backup=" + name)
	restore(t, ".zip not found in", t.TempDir(), s3Settings(url), name)
}

func TestS3(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "restores into the data directory of a stopped server")
	b := bucket.Start(t)
	url := b.URL
	b.Denies.Store(true)
	s := startWithScheduledBackups(t, url)
	const doctor = "GET /v3/admin/core/doctor"
	wait.True(t, "the finding", func() bool { return strings.Contains(s.do(doctor), "backup_failing") })
	output := s.read(" /v3/admin/core/doctor", " "+ext+"/settings", " /actuator/prometheus") + s.Log()
	checkContains(t, output, "403 AccessDenied", "pharos_backup_last_success_timestamp_seconds 0\n")
	checkEqual(t, regexp.MustCompile(bucket.AccessKey+"|"+bucket.SecretKey+"|pharos_backup_failures_total 0").FindString(output), "")
	b.Denies.Store(false)
	checkS3Backups(t, s, url)
	checkEqual(t, regexp.MustCompile(`"check":"backup_failing"|pharos_backup_last_\w+ 0`).FindString(s.do(doctor)+s.do("GET /actuator/prometheus")), "")
	s.Stop()
	for key, value := range (settingMap{"pharos.outbound.allow": "none", "pharos.backup.target": "s3://a/../b", "pharos.backup.s3.endpoint": "", "pharos.backup.s3.secret-key": ""}) {
		restore(t, key, t.TempDir(), withEncryption(s3Settings(url), settingMap{key: value}), "any.zip")
	}
}

func TestSeaweedFS(t *testing.T) {
	server.OneNode(t, "restores into the data directory of a stopped server")
	weed := os.Getenv("PHAROS_WEED")
	if weed == "" {
		need.Target(t, "backup-s3")
	}
	dir, port := t.TempDir(), strconv.Itoa(server.FreePort(t))
	st.Must(t, os.WriteFile(dir+"/s3.json", fmt.Appendf(nil,
		`{"identities":[{"name":"test","credentials":[{"accessKey":%q,"secretKey":%q}],"actions":["Admin"]}]}`, bucket.AccessKey, bucket.SecretKey), 0o600))
	server.Spawn(t, dir, weed, "server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=.", "-master.telemetry=false", "-master.volumeSizeLimitMB=16", "-volume.max=32",
		"-s3", "-s3.port="+port, "-s3.config=s3.json")
	url, curl := "http://127.0.0.1:"+port, need.Program(t, "curl")
	wait.True(t, "the bucket", func() bool {
		return exec.Command(curl, "-fsS", "--noproxy", "*", "-X", "PUT", "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", bucket.AccessKey+":"+bucket.SecretKey, url+"/backups").Run() == nil
	})
	checkS3Backups(t, startWithScheduledBackups(t, url), url)
	restore(t, "SignatureDoesNotMatch", t.TempDir(), withEncryption(s3Settings(url), settingMap{"pharos.backup.s3.secret-key": "wrong"}), "any.zip")
}

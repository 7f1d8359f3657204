package backup

import (
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/server"
)

const accessKey, secretKey = "the-access-key", "the-secret-key"

// bucket is a mock of S3 with one object to a page. Only TestSeaweedFS checks signatures.
type bucket struct {
	url    string
	denies atomic.Bool

	mu      sync.Mutex
	objects map[string][]byte
}

func newBucket(t *testing.T) *bucket {
	t.Helper()
	b := &bucket{objects: map[string][]byte{}}
	s := httptest.NewServer(b)
	t.Cleanup(s.Close)
	b.url = s.URL
	return b
}

func (b *bucket) settings() keys {
	return keys{
		"pharos.backup.target": "s3://backups/pharos/prod", "pharos.backup.s3.endpoint": b.url,
		"pharos.backup.s3.access-key": accessKey, "pharos.backup.s3.secret-key": secretKey,
	}
}

func (b *bucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	b.mu.Lock()
	defer b.mu.Unlock()
	switch key := strings.TrimPrefix(r.URL.Path, "/backups/"); {
	case b.denies.Load(), !strings.Contains(r.Header.Get("Authorization"), accessKey), r.Header.Get("X-Amz-Content-Sha256") != fmt.Sprintf("%x", sha256.Sum256(body)):
		http.Error(w, "<Error><Code>AccessDenied</Code><Message>"+accessKey+"</Message></Error>", http.StatusForbidden)
	case r.Method == http.MethodPut:
		b.objects[key] = body
	case r.Method == http.MethodDelete:
		delete(b.objects, key)
	case key == "":
		page := ""
		for _, key := range slices.Sorted(maps.Keys(b.objects)) {
			if page == "" && key > r.URL.Query().Get("continuation-token") {
				page = "<IsTruncated>true</IsTruncated><NextContinuationToken>" + key + "</NextContinuationToken><Contents><Key>" + key + "</Key></Contents>"
			}
		}
		_, _ = io.WriteString(w, "<ListBucketResult>"+page+"</ListBucketResult>")
	case b.objects[key] == nil:
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
	default:
		_, _ = w.Write(b.objects[key])
	}
}

// scheduled starts a server with the settings of the manual, but with a backup each second.
func scheduled(t *testing.T, b *bucket) *site {
	t.Helper()
	set := keys{}
	for line := range strings.FieldsSeq(blocks(t, "properties")) {
		k, v, _ := strings.Cut(line, "=")
		set[k] = v
	}
	return start(t, sealed(set, b.settings(), keys{"pharos.backup.interval": "1s", "pharos.backup.keep": "1"}))
}

func useStore(t *testing.T, s *site, b *bucket) {
	t.Helper()
	s.do("POST" + config + "app&content=kept")
	name, oldest := s.create(), ""
	await(t, "a scheduled backup to replace another", func() bool {
		list := s.do("GET " + ext + "/backups")
		if oldest == "" {
			oldest = regexp.MustCompile(`pharos-[\d.-]+auto`).FindString(list)
		}
		return !strings.Contains(list, oldest)
	})
	s.do("GET " + ext + "/backups/verify?backup=" + name)
	same(t, restored(t, b.settings(), name).do("GET"+config+"app"), "kept")
	s.do("DELETE " + ext + "/backups?backup=" + name)
	restore(t, "there is no backup", t.TempDir(), b.settings(), name)
}

func TestS3(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	b.denies.Store(true)
	s := scheduled(t, b)
	const doctor = "GET /v3/admin/core/doctor"
	await(t, "the finding", func() bool { return strings.Contains(s.do(doctor), "backup_failing") })
	said := s.read(" /v3/admin/core/doctor", " "+ext+"/settings", " /actuator/prometheus") + s.Log()
	contains(t, said, "403 AccessDenied", "pharos_backup_last_success_timestamp_seconds 0\n")
	same(t, regexp.MustCompile(accessKey+"|"+secretKey+"|pharos_backup_failures_total 0").FindString(said), "")
	b.denies.Store(false)
	useStore(t, s, b)
	same(t, regexp.MustCompile(`backup_failing|pharos_backup_last_\w+ 0`).FindString(s.do(doctor)+s.do("GET /actuator/prometheus")), "")
	s.Stop()
	for key, value := range (keys{"pharos.outbound.allow": "none", "pharos.backup.target": "s3://a/../b", "pharos.backup.s3.endpoint": "", "pharos.backup.s3.secret-key": ""}) {
		restore(t, key, t.TempDir(), sealed(b.settings(), keys{key: value}), "any.zip")
	}
}

func TestSeaweedFS(t *testing.T) {
	weed := os.Getenv("PHAROS_WEED")
	if weed == "" {
		t.Skip("make backup-s3 runs it")
	}
	dir, port := t.TempDir(), strconv.Itoa(server.FreePort(t))
	st.Must(t, os.WriteFile(dir+"/s3.json", fmt.Appendf(nil,
		`{"identities":[{"name":"test","credentials":[{"accessKey":%q,"secretKey":%q}],"actions":["Admin"]}]}`, accessKey, secretKey), 0o600))
	server.Spawn(t, dir, weed, "server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=.", "-master.telemetry=false", "-master.volumeSizeLimitMB=16", "-volume.max=32",
		"-s3", "-s3.port="+port, "-s3.config=s3.json")
	b := &bucket{url: "http://127.0.0.1:" + port}
	await(t, "the bucket", func() bool {
		return exec.Command("curl", "-fsS", "--noproxy", "*", "-X", "PUT", "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", accessKey+":"+secretKey, b.url+"/backups").Run() == nil
	})
	useStore(t, scheduled(t, b), b)
	restore(t, "SignatureDoesNotMatch", t.TempDir(), sealed(b.settings(), keys{"pharos.backup.s3.secret-key": "wrong"}), "any.zip")
}

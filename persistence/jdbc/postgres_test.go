package jdbc_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/persistence/jdbc"
)

func TestPostgresURLs(t *testing.T) {
	t.Setenv("PGHOST", "elsewhere")
	t.Setenv("PGSSLROOTCERT", "nowhere")
	t.Setenv("PGOPTIONS", "-c search_path=other")
	t.Setenv("HOME", t.TempDir())
	for url, want := range map[string]string{
		"//db/nacos":                      "u:p@db:5432/nacos tls,plain",
		"//a:1,[::1]:2,[::2]/n%20m":       "u:p@a:1/n m tls,plain; u:p@[::1]:2/n m tls,plain; u:p@[::2]:5432/n m tls,plain",
		"nacos":                           "u:p@localhost:5432/nacos tls,plain",
		"//db/":                           "u:p@db:5432/u tls,plain",
		"//db/n?user=v&password=a@b%26":   "v:a@b&@db:5432/n tls,plain",
		"//db/n?sslmode=disable&ssl=true": "u:p@db:5432/n plain",
		"//db:1/n?host=a,b&port=2":        "u:p@a:2/n tls,plain; u:p@b:2/n tls,plain",
		"//db/n?sslmode=allow":            "u:p@db:5432/n plain,tls",
		"//db/n?sslmode=require":          "u:p@db:5432/n tls",
		"//db/n?ssl":                      "u:p@db:5432/n verified",
		"//db/n?ssl=true&sslfactory=org.postgresql.ssl.NonValidatingFactory": "u:p@db:5432/n tls",
		"//db/n?useSSL=true&serverTimezone=Y&reWriteBatchedInserts=true":     "u:p@db:5432/n tls,plain",
	} {
		var got []string
		for _, target := range must(jdbc.Source{URL: "jdbc:postgresql:" + url, User: "u", Password: "p"}.Targets())(t) {
			c, way := target.Postgres, "tls"
			if c.TLSConfig == nil {
				way = "plain"
			} else if c.TLSConfig.VerifyConnection != nil {
				way = "verified"
			}
			if len(c.Fallbacks) > 0 {
				way += map[bool]string{true: ",plain", false: ",tls"}[c.Fallbacks[0].TLSConfig == nil]
			}
			got = append(got, fmt.Sprintf("%s:%s@%s/%s%s %s", c.User, c.Password, target.Addr, c.Database, c.RuntimeParams["options"], way))
		}
		if got := strings.Join(got, "; "); got != want {
			t.Errorf("%s: %s, want %s", url, got, want)
		}
	}
}

func TestPostgresRejectsInvalidURLs(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	for url, want := range map[string]string{
		"//u:hunter2@db/n":         "db.user and db.password",
		"//u:1/hunter2@db/n":       "expected jdbc:postgresql://host",
		"//u:hunter2?x@db/n":       "expected jdbc:postgresql://host",
		"//db":                     "expected jdbc:postgresql://host",
		"//db:0/n":                 "expected jdbc:postgresql://host",
		"//db/n?user=":             "set db.user",
		"//db/n?sslmode=REQUIRED":  "verify-ca or verify-full",
		"//db/n?sslmode=verify-ca": "failed to read the sslrootcert file",
		"//db/n?sslcert=c":         "must be set together",
		"//db/n?sslkey=k.p12&sslpassword=hunter2": "failed to read the sslkey file",
		"//db/n?connectTimeout=1s":                "seconds",
		"//db/n?socketTimeout=-1":                 "seconds",
		"//db/n?prepareThreshold=no":              "expected an integer",
		"//db/n?channelBinding=yes":               "channelBinding",
		"//db/n?pharosTimeZone=Y":                 "Asia/Shanghai",
		"//db/n?targetServerType=secondary":       "read-only server",
		"//db/n?gssEncMode=require":               "Kerberos",
		"//db/n?socketFactory=com.example.F":      "Java class",
		"//db/n?sslfactory=com.example.F":         "Java class",
	} {
		_, err := jdbc.Source{URL: "jdbc:postgresql:" + url, User: "u", Password: "hunter2"}.Targets()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", url, err)
		}
	}
}

func FuzzPostgresURL(f *testing.F) {
	f.Add("//a:1,[::1]/n?currentSchema=s&socketTimeout=3&prepareThreshold=0&options=-c+a=b")
	f.Fuzz(func(t *testing.T, rest string) {
		if strings.Contains(strings.ToLower(rest), "ssl") || strings.Contains(rest, "%") {
			return // the URL may refer to a file
		}
		targets, err := jdbc.Source{URL: "jdbc:postgresql:" + rest, User: "u", Password: "hunter2"}.Targets()
		if (err == nil) == (len(targets) == 0) || (err != nil && strings.Contains(err.Error(), "hunter2") && !strings.Contains(rest, "hunter2")) {
			t.Errorf("%d targets: %v", len(targets), err)
		}
	})
}

package persistence_test

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"software.sslmate.com/src/go-pkcs12"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/test/support/mariadb"
	"github.com/pharos-registry/pharos/test/support/need"
)

// The server from mariadb.Start has unusual TLS, character set and packet size settings, which must
// all work.
func TestMySQLUnusualServerSettings(t *testing.T) {
	if mariadb.IsMySQL() { // the options that imitate MySQL 5.7 are MariaDB's
		need.Target(t, "test")
	}
	s, plain := mariadb.Start(t), mariadb.Start(t, mariadb.Plain()...)
	name := s.Create("nacos")
	src := jdbcSource(s, name)
	t.Run("TLS of a MySQL 5.7", func(t *testing.T) {
		src := src
		src.URL += "&sslMode=REQUIRED"
		mustApply(t, openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{src}}), publish("tls", "one"))
	})
	t.Run("a key store of Java", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "trust.p12")
		text, err := pkcs12.Modern.EncodeTrustStore([]*x509.Certificate{s.Certificate()}, "changeit")
		if err != nil || os.WriteFile(file, text, 0o600) != nil {
			t.Fatal(err)
		}
		for more, want := range map[string]string{
			"sslMode=VERIFY_CA": "certificate is not trusted",
			"sslMode=VERIFY_CA&trustCertificateKeyStorePassword=changeit&trustCertificateKeyStoreUrl=file:" + file:       "",
			"sslMode=VERIFY_IDENTITY&trustCertificateKeyStorePassword=changeit&trustCertificateKeyStoreUrl=file:" + file: "certificate is not trusted",
		} {
			src := src
			src.URL += "&" + more
			db, err := openTracked(t.Context(), persistence.ExternalOptions{Sources: []jdbc.Source{src}})
			if (want == "" && err != nil) || (want != "" && (err == nil || !strings.Contains(err.Error(), want))) {
				t.Errorf("%s: %v", more, err)
			}
			if err == nil && db.Close() != nil {
				t.Error("it does not close")
			}
		}
	})
	t.Run("no TLS where it is demanded", func(t *testing.T) {
		src := jdbcSource(plain, plain.Create("nacos"))
		mustApply(t, openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{src}}), publish("a", "one"))
		src.URL += "&requireSSL=true"
		if _, err := openTracked(t.Context(), persistence.ExternalOptions{Sources: []jdbc.Source{src}}); err == nil || !strings.Contains(err.Error(), "db.url requires TLS") {
			t.Errorf("%v", err)
		}
	})
	t.Run("the server's time zone", func(t *testing.T) {
		if _, err := plain.DB("").ExecContext(t.Context(), "SET GLOBAL time_zone = '+05:30'"); err != nil {
			t.Fatal(err)
		}
		name := plain.Create("zoned")
		src := jdbcSource(plain, name)
		src.URL = strings.Replace(src.URL, "serverTimezone=UTC", "connectionTimeZone=SERVER", 1)
		db := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{src}})
		mustApply(t, db, publish("zoned", "text"))
		var stored string
		if err := plain.DB(name).QueryRowContext(t.Context(), "SELECT CAST(gmt_modified AS CHAR) FROM config_info").Scan(&stored); err != nil {
			t.Fatal(err)
		}
		if want := now.UTC().Add(5*time.Hour + 30*time.Minute).Format(time.DateTime); stored != want {
			t.Errorf("%s is stored, not %s", stored, want)
		}
		if c := must(db.Config(t.Context(), key("zoned")))(t); !c.Modified.Equal(now.Truncate(time.Second)) {
			t.Errorf("%v is read, not %v", c.Modified, now)
		}
	})
	db := openExternal(t, persistence.ExternalOptions{Sources: []jdbc.Source{src}})
	t.Run("letters", func(t *testing.T) {
		const text = "配置中心 héllo"
		mustApply(t, db, publish("letters", text))
		if c := must(db.Config(t.Context(), key("letters")))(t); c.Content != text {
			t.Errorf("%q", c.Content)
		}
		var stored string
		if err := s.DB(name).QueryRowContext(t.Context(), "SELECT HEX(content) FROM config_info WHERE data_id = 'letters'").Scan(&stored); err != nil || stored != fmt.Sprintf("%X", text) {
			t.Errorf("%s, %v", stored, err)
		}
	})
	t.Run("max_allowed_packet", func(t *testing.T) {
		escaped := strings.Repeat("\"\n", 3<<19) // 3 MB, or 6 MB after escaping
		mustApply(t, db, publish("large", escaped))
		if c := must(db.Config(t.Context(), key("large")))(t); c.Content != escaped {
			t.Errorf("%d bytes", len(c.Content))
		}
		_, err := db.Apply(t.Context(), publish("large", strings.Repeat("x", 5<<20)))
		size, ok := errors.AsType[persistence.SizeError](err)
		if !ok || size.Limit != "4194304" || errors.Is(err, persistence.ErrUnavailable) {
			t.Errorf("%v", err)
		}
	})
}

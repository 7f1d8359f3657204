package jdbc_test

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/pharos-registry/pharos/persistence/jdbc"
)

// A URL must mean the same as in Connector/J 8.2. Each expected value lists
// user:password@host/database for every host, with db.user set to "nacos".
func TestJDBC(t *testing.T) {
	for url, want := range map[string]string{
		"jdbc:mysql://db:3307/nacos":                                                "nacos:s@db:3307/nacos",
		"jdbc:mysql://db/nacos?useSSL=false":                                        "nacos:s@db:3306/nacos",
		"jdbc:mysql://db:/nacos":                                                    "nacos:s@db:3306/nacos",
		"jdbc:mysql:///nacos":                                                       "nacos:s@localhost:3306/nacos",
		"jdbc:mysql://:3307/nacos":                                                  "nacos:s@localhost:3307/nacos",
		"JDBC:MySQL://db/nacos":                                                     "nacos:s@db:3306/nacos",
		" jdbc:mysql://db/nacos?useSSL=false  # the old one":                        "nacos:s@db:3306/nacos",
		"jdbc:mysql://db/my%20nacos":                                                "nacos:s@db:3306/my nacos",
		"jdbc:mysql://db?dbname=nacos":                                              "nacos:s@db:3306/nacos",
		"jdbc:mysql://[::1]:3307/nacos":                                             "nacos:s@[::1]:3307/nacos",
		"jdbc:mysql://[2001:db8::1]/nacos":                                          "nacos:s@[2001:db8::1]:3306/nacos",
		"jdbc:mariadb://db/nacos?a=b&&=&c":                                          "nacos:s@db:3306/nacos",
		"jdbc:mysql://a:1,b:2/nacos":                                                "nacos:s@a:1/nacos nacos:s@b:2/nacos",
		"jdbc:mysql://[a:1, b]/nacos":                                               "nacos:s@a:1/nacos nacos:s@b:3306/nacos",
		"jdbc:mysql:loadbalance://a,b:2/nacos?x":                                    "nacos:s@a:3306/nacos nacos:s@b:2/nacos",
		"jdbc:mysql:replication://a,b:2/nacos":                                      "nacos:s@a:3306/nacos",
		"jdbc:mysql:replication://(host=a,type=replica),(host=b,type=source)/nacos": "nacos:s@b:3306/nacos",
		"jdbc:mysql://(host=a,port=3307)/nacos":                                     "nacos:s@a:3307/nacos",
		"jdbc:mysql://(host=a,port=1),(port=2,host=b,dbname=other)/nacos":           "nacos:s@a:1/nacos nacos:s@b:2/other",
		"jdbc:mysql://address=(host=a)(port=3307)(user=ann)/nacos":                  "ann:s@a:3307/nacos",
		"jdbc:mysql://ADDRESS=(protocol=tcp)(host=::1),address=(host=b)/n":          "nacos:s@[::1]:3306/n nacos:s@b:3306/n",
		"jdbc:mysql://ann:p%40q@db/nacos":                                           "ann:p@q@db:3306/nacos", // credentials in the host part override db.user
		"jdbc:mysql://ann:p@[a,b]/nacos":                                            "ann:p@a:3306/nacos ann:p@b:3306/nacos",
		"jdbc:mysql://db/nacos?user=ann&password=x":                                 "nacos:s@db:3306/nacos", // db.user overrides credentials in the parameters
	} {
		cfgs, err := jdbc.Source{URL: url, User: "nacos", Password: "s"}.Targets()
		var got []string
		for _, c := range cfgs {
			got = append(got, fmt.Sprintf("%s:%s@%s/%s", c.User, c.Passwd, c.Addr, c.DBName))
			if !c.ClientFoundRows || !c.ParseTime {
				t.Errorf("%s: %+v", url, c)
			}
		}
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: %v, %v", url, got, err)
		}
	}
}

// Each case gives the effect of some parameters. An empty string means no effect.
func TestJDBCParameters(t *testing.T) {
	read := func(query string) *mysql.Config {
		t.Helper()
		return must(jdbc.Source{URL: "jdbc:mysql://db/nacos?" + query}.Targets())(t)[0].Config
	}
	show := func(c *mysql.Config) string {
		zone := c.Loc.String()
		if c.Loc != time.Local { //nolint:gosmopolitan // the default
			_, s := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).In(c.Loc).Zone()
			zone = strconv.Itoa(s)
		}
		delete(c.Params, "collation_connection")
		return fmt.Sprint(c.User, " ", c.Passwd, " ", c.Timeout, " ", c.ReadTimeout, c.WriteTimeout, " ", zone, " ", c.Params, c.ConnectionAttributes, c.DialFunc != nil)
	}
	std := show(read(""))
	for query, part := range map[string]string{
		"characterEncoding=utf8&useUnicode=true&autoReconnect=true&rewriteBatchedStatements=true&allowPublicKeyRetrieval=true&cachePrepStmts=true": "",
		"zeroDateTimeBehavior=convertToNull&allowMultiQueries=true&nullCatalogMeansCurrent=true&tinyInt1isBit=false&useAffectedRows=true":          "",
		"characterEncoding=GBK&connectionCollation=utf8mb4_bin&maxAllowedPacket=1000000&socketFactory=&dnsSrv=false&whatever=1":                    "",
		"user=ann&password=p%26q":                    "ann p&q ",
		"connectTimeout=1000&socketTimeout=3000.0":   " 1s 3s 3s ",
		"ConnectTimeout=1000":                        " 1s ",
		"serverTimezone=Asia/Shanghai":               " 28800 ",
		"serverTimezone=CTT":                         " 28800 ",
		"serverTimezone=GMT%2B8":                     " 28800 ",
		"serverTimezone=GMT+8":                       " 28800 ",
		"serverTimezone=GMT%2B0800":                  " 28800 ",
		"serverTimezone=GMT%2B08:00":                 " 28800 ",
		"connectionTimeZone=-03:30":                  " -12600 ",
		"connectionTimeZone=UTC&preserveInstants=no": " Local ",
		"connectionTimeZone=LOCAL":                   " Local ",
		"connectionAttributes=program_name:nacos":    "program_name:nacos",
		"localSocketAddress=127.0.0.1":               "true",
		"sessionVariables=innodb_lock_wait_timeout=5,@a='x,y;z';@@session.b=(1,2)":                      "@a:'x,y;z' b:(1,2)",
		"sessionVariables=sql_mode='STRICT_TRANS_TABLES,NO_ENGINE_SUBSTITUTION',group_concat_max_len=9": "sql_mode:CONCAT('STRICT_TRANS_TABLES,NO_ENGINE_SUBSTITUTION',',STRICT_TRANS_TABLES')",
	} {
		if got := show(read(query)); (part == "" && got != std) || !strings.Contains(got, part) {
			t.Errorf("%s: %s, want %q", query, got, cmp.Or(part, std))
		}
	}
}

// The TLS mode follows DefaultPropertySet in Connector/J 8.2: useSSL defaults to true, and sslMode
// overrides the three legacy properties.
func TestJDBCTLS(t *testing.T) {
	for query, want := range map[string]string{
		"": "preferred", "useSSL=true": "preferred", "useSSL=false": "none", "useSSL=no": "none", "useSSL=1": "preferred",
		"requireSSL=true": "required", "useSSL=true&requireSSL=true": "required", "useSSL=false&requireSSL=true": "none",
		"verifyServerCertificate=true": "authority", "useSSL=true&verifyServerCertificate=true&requireSSL=true": "authority",
		"sslMode=DISABLED": "none", "sslMode=required": "required", "sslMode=REQUIRED&useSSL=false": "required", "useSSL=false&sslMode=REQUIRED": "required",
		"sslMode=PREFERRED&verifyServerCertificate=true": "preferred", "sslMode=VERIFY_CA": "authority", "sslMode=VERIFY_IDENTITY": "name",
		"sslMode=DISABLED&trustCertificateKeyStoreUrl=file:x": "none",
	} {
		c := must(jdbc.Source{URL: "jdbc:mysql://db/nacos?" + query}.Targets())(t)[0].Config
		got := "none"
		switch {
		case c.TLS == nil:
		case c.AllowFallbackToPlaintext:
			got = "preferred"
		case c.TLS.VerifyConnection == nil:
			got = "required"
		default: // find out whether the host name is checked as well as the CA
			got = verificationLevel(t, c)
		}
		if got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
	c := must(jdbc.Source{URL: "jdbc:mysql://db/nacos?tlsVersions=TLSv1.3&tlsCiphersuites=TLS_RSA_WITH_AES_128_CBC_SHA,TLS_X"}.Targets())(t)[0].TLS
	if c.MinVersion != tls.VersionTLS13 || len(c.CipherSuites) != 1 {
		t.Errorf("%+v", c)
	}
}

// verificationLevel reports what a connection verifies, based on its error for an unsigned
// certificate of another host.
func verificationLevel(t *testing.T, c *mysql.Config) string {
	t.Helper()
	err := c.TLS.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{{Subject: pkix.Name{CommonName: "other"}}}})
	if err == nil {
		return "nothing"
	}
	if strings.Contains(err.Error(), "not db") {
		return "name"
	}
	return "authority"
}

func TestJDBCRejectsInvalidURLs(t *testing.T) {
	for url, want := range map[string]string{
		"":                                              "invalid database URL",
		"nonsense":                                      "invalid database URL",
		"mysql://db/nacos":                              "unsupported scheme",
		"jdbc:oracle:thin://db/nacos":                   "unsupported scheme",
		"mysqlx://db/nacos":                             "unsupported scheme",
		"jdbc:mysql+srv://db/nacos":                     "SRV lookups",
		"jdbc:mysql://db/nacos?dnsSrv=true":             "SRV lookups",
		"jdbc:mysql://db":                               "has no database name",
		"jdbc:mysql://db:0/nacos":                       "expected host:port",
		"jdbc:mysql://db:99999/nacos":                   "expected host:port",
		"jdbc:mysql://address=host=x/n":                 "expected host:port",
		"jdbc:mysql://d/n?=3":                           "without a name",
		"jdbc:mysql://d/n?connectTimeout=1s":            "connectTimeout",
		"jdbc:mysql://d/n?socketTimeout=-1":             "socketTimeout",
		"jdbc:mysql://d/n?maxAllowedPacket=4M":          "maxAllowedPacket",
		"jdbc:mysql://d/n?serverTimezone=Y":             "serverTimezone",
		"jdbc:mysql://d/n?serverTimezone=GMT%2B25":      "serverTimezone",
		"jdbc:mysql://d/n?sslMode=MAYBE":                "sslMode",
		"jdbc:mysql://d/n?useSSL=2":                     `invalid useSSL "2" in the database URL: expected true or false`,
		"jdbc:mysql://d/n?tlsVersions=TLSv1":            "expected TLSv1.2, TLSv1.3",
		"jdbc:mysql://d/n?tlsCiphersuites=X":            "none of these cipher suites",
		"jdbc:mysql://d/n?sessionVariables=bad;name=1":  "sessionVariables",
		"jdbc:mysql://d/n?localSocketAddress=db-client": "localSocketAddress",
		"jdbc:mysql://d/n?socketFactory=com.google.cloud.sql.mysql.SocketFactory":                          "Java class",
		"jdbc:mysql://d/n?socksProxyHost=p":                                                                "SOCKS",
		"jdbc:mysql://address=(protocol=pipe)(path=x)/n":                                                   "over TCP",
		"jdbc:mysql://d/n?password2=x":                                                                     "multifactor",
		"jdbc:mysql://u:w%C3%B6rd@d/n?passwordCharacterEncoding=latin1":                                    "only be sent as UTF-8",
		"jdbc:mysql://u:word@d/n?sslMode=VERIFY_CA&trustCertificateKeyStoreUrl=file:nowhere&password=word": "failed to read",
	} {
		_, err := jdbc.Source{URL: url, User: "u", Password: "word"}.Targets()
		if err == nil || !strings.Contains(err.Error(), want) || (strings.Contains(url, "u:word") && strings.Contains(err.Error(), "word")) {
			t.Errorf("%s: %v", url, err)
		}
	}
}

func FuzzJDBC(f *testing.F) {
	f.Add("jdbc:mysql://u:p@a:1,[::1]:2/nacos?useSSL=true&serverTimezone=GMT%2B8&sessionVariables=a=1,b=2")
	f.Add("jdbc:mysql:replication://address=(host=a)(port=1),(host=b,type=source),[c,d]/nacos#x")
	f.Fuzz(func(t *testing.T, url string) {
		cfgs, err := jdbc.Source{URL: url, User: "user", Password: "hunter2hunter2"}.Targets()
		if err != nil {
			if strings.Contains(err.Error(), "hunter2hunter2") {
				t.Fatal("the password is in the error")
			}
			return
		}
		if len(cfgs) == 0 {
			t.Fatal("neither an error nor a host")
		}
		for _, c := range cfgs {
			if c.Addr == "" || c.DBName == "" || c.Loc == nil {
				t.Fatalf("%+v", c)
			}
			c.FormatDSN()
		}
	})
}

func must[T any](v T, err error) func(testing.TB) T {
	return func(tb testing.TB) T {
		tb.Helper()
		if err != nil {
			tb.Fatal(err)
		}
		return v
	}
}

// A typo or an unescaped character can make the password look like part of a host.
func TestInvalidHostErrorOmitsPassword(t *testing.T) {
	for name, url := range map[string]string{
		"slash in the password":       "jdbc:mysql://ann:hunter2/x@db/nacos",
		"comma in the password":       "jdbc:mysql://ann:hunter2,x@db/nacos",
		"missing host":                "jdbc:mysql://ann:hunter2/nacos",
		"unclosed property list":      "jdbc:mysql://(host=db,password=hunter2/nacos",
		"unclosed address properties": "jdbc:mysql://address=(host=db)(password=hunter2/nacos",
	} {
		_, err := jdbc.Source{URL: url}.Targets()
		if err == nil || !strings.Contains(err.Error(), "expected host:port") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want an error about the host without the password", name, err)
		}
	}
}

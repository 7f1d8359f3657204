package mariadb

import (
	"os"
	"os/exec"
	"path/filepath"

	"github.com/pharos-registry/pharos/test/need"
)

// IsMySQL reports whether Start runs the MySQL server in PHAROS_TEST_MYSQLD instead of MariaDB.
func IsMySQL() bool { return os.Getenv("PHAROS_TEST_MYSQLD") != "" }

// program returns the path of the database server.
func (s *Server) program() string {
	s.t.Helper()
	if IsMySQL() {
		return os.Getenv("PHAROS_TEST_MYSQLD")
	}
	return need.Program(s.t, "mariadbd")
}

// installMySQL creates a data directory with the root account that launch uses.
func (s *Server) installMySQL(data string) {
	s.t.Helper()
	script := filepath.Join(s.dir, "init.sql")
	if err := os.WriteFile(script, []byte("CREATE USER root@'127.0.0.1';\nGRANT ALL ON *.* TO root@'127.0.0.1' WITH GRANT OPTION;\n"), 0o600); err != nil {
		s.t.Fatal(err)
	}
	args := append([]string{"--no-defaults", "--initialize-insecure", "--datadir=" + data, "--tmpdir=" + s.dir, "--init-file=" + script}, lightweightOptions()...)
	if out, err := exec.CommandContext(s.t.Context(), s.program(), args...).CombinedOutput(); err != nil {
		s.t.Fatalf("mysqld --initialize-insecure: %v\n%s", err, out)
	}
}

// lightweightMySQLOptions is the equivalent of lightweightOptions for MySQL 5.7, and 8.0.30 or later.
func lightweightMySQLOptions() []string {
	options := []string{"--innodb-redo-log-capacity=8M"}
	if need.Database() == need.MySQL57 {
		options = []string{
			"--innodb-log-file-size=24M", // a value is limited to a tenth of the two files
			"--lc-messages-dir=" + filepath.Join(filepath.Dir(os.Getenv("PHAROS_TEST_MYSQLD")), "..", "share", "mysql"),
		}
	}
	return append(options,
		"--innodb-log-buffer-size=2M", "--innodb-buffer-pool-size=32M", "--innodb-doublewrite=OFF",
		"--innodb-flush-log-at-trx-commit=2", "--innodb-flush-method=nosync", "--sync-binlog=0",
		"--performance-schema=OFF", "--loose-mysqlx=OFF", "--secure-file-priv=NULL",
	)
}

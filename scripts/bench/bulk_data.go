package main

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
)

// The key and the value that the searches look for. Only the first configs have them, because the last release
// stops at that number of matches.
const (
	commonKey   = "spring.datasource.hikari.maximum-pool-size"
	commonValue = "redis-main.corp.example"
	maxMatches  = 1000
)

const springHeader = `server:
  port: %[2]d
spring:
  application:
    name: %[1]s
  datasource:
    url: jdbc:mysql://db-%[3]d.corp.example:3306/%[1]s?useUnicode=true&characterEncoding=utf8&serverTimezone=UTC
    username: %[1]s
    password: %[4]x
    hikari:
      maximum-pool-size: %[3]d
  data:
    redis:
      host: ` + commonValue + `
      timeout: 2s
logging:
  level:
    com.example.%[1]s: info
clients:
`

const springSection = `  # Calls to %[1]s; owned by team %[2]d
  %[1]s:
    url: https://%[1]s.corp.example/api/v%[2]d
    connect-timeout: %[3]dms
    retries: %[2]d
    description: "订单与库存同步 %[4]x"
    circuit-breaker:
      enabled: true
      failure-rate: 0.%[3]d
    headers:
      - name: X-Tenant
        value: t%[4]x
`

// bulkFile is a config in the group DEFAULT_GROUP.
type bulkFile struct{ name, content string }

type bulkFiles []bulkFile

// springConfigs generates Spring YAML files of 2 to 20 KB, with a mean of about 8 KB.
func springConfigs(n int, seed uint64) bulkFiles {
	const minBytes, maxExtraBytes = 2000, 18000
	r := rand.New(rand.NewPCG(seed, 0))
	files := make(bulkFiles, n)
	for i := range files {
		var b strings.Builder
		name, share := fmt.Sprint("service", i), r.Float64()
		fmt.Fprintf(&b, springHeader, name, 8000+i%1000, 5+r.IntN(40), r.Uint64())
		for section := 0; b.Len() < minBytes+int(share*share*maxExtraBytes); section++ {
			fmt.Fprintf(&b, springSection, fmt.Sprintf("backend%d-%d", section, r.IntN(1000)), 1+r.IntN(9), 100+r.IntN(900), r.Uint32())
		}
		files[i] = bulkFile{name + ".yaml", b.String()}
		if i >= maxMatches {
			files[i].content = strings.NewReplacer("maximum-pool-size", "minimum-idle", commonValue, "redis-2.corp.example").Replace(b.String())
		}
	}
	return files
}

// archive returns the files as a Nacos export.
func (f bulkFiles) archive() []byte {
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for _, file := range f {
		w, _ := z.Create("DEFAULT_GROUP/" + file.name) // writes to a buffer cannot fail
		_, _ = io.WriteString(w, file.content)
	}
	_ = z.Close()
	return b.Bytes()
}

// save writes the files as the directory of "pharos config apply".
func (f bulkFiles) save(dir string) error {
	dir = filepath.Join(dir, "DEFAULT_GROUP")
	errs := []error{os.MkdirAll(dir, 0o700)}
	for _, file := range f {
		errs = append(errs, os.WriteFile(filepath.Join(dir, file.name), []byte(file.content), 0o600))
	}
	return errors.Join(errs...)
}

package agent

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	st "github.com/pharos-registry/pharos/service/servicetest"
)

const oneServer = "servers: [127.0.0.1:8848]\n"

// parse parses a configuration without checking it against this machine.
func parse(t *testing.T, text, dir string) (*File, error) {
	t.Helper()
	r := &fileParser{file: &File{dir: dir}, lookupEnv: func(name string) (string, bool) {
		v, ok := map[string]string{"IP": "10.0.0.7", "PORT": "0443", "EMPTY": "", "ODD": "a: [b, ${IP}] #\n- c", "NULL": "null"}[name]
		return v, ok
	}}
	if err := r.parse(t.Context(), text); err != nil {
		return nil, err
	}
	return r.result()
}

func assertContains(t *testing.T, what string, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("%q: %v, want %s", what, got, want)
	}
}

var invalidFiles = map[string]string{
	"":                                     "nothing to do",
	"service: []":                          "line 2: unknown key service",
	"services:\n\t- name: a":               "line 3",
	"services: [{name: a}]":                "line 2: service requires a name and a port",
	"services: [{name: a, port: 70000}]":   "line 2: port must be an integer",
	"services: [{name: a, port: ${NONE}}]": "line 2: environment variable NONE is unset or empty",
	"services: [{name: a, port: ${ODD}}]":  "line 2: port must be an integer",
	"dns: {refresh: 5}":                    "line 2: refresh must be a duration",
	"dns: {listen: 53}":                    "line 2: listen must be an address",
	"dns: {forward: [a b]}":                "invalid DNS server",
	"dns:\n---\ndns:":                      "expected one YAML document",
	"dns: &a {txt: *a}":                    "refers to itself",
	"configs: [{reload: nginx -s reload}]": "must be a list",

	"services: [{name: ${NONE}, port: 1}]":                  "line 2: environment variable NONE is unset or empty",
	"configs: [{dataId: a, path: '${EMPTY}/a'}]":            "line 2: environment variable EMPTY is unset or empty",
	"services: [{name: a, port: 1, metadata: {k: 'a${b'}}]": "line 2: invalid variable reference",
	"services: [{name: a, port: 1, ip: 0.0.0.0}]":           "line 2: callers cannot connect",
	"ip: '[::]'\nservices: [{name: a, port: 1}]":            "line 2: callers cannot connect",

	"kubernetes:":                              "kubernetes requires a name",
	"kubernetes: {name: a}":                    "kubernetes requires namespaces",
	"kubernetes: {namespaces: [a/b]}":          "invalid Kubernetes namespace",
	"kubernetes: {namespaces: [a, '*']}":       "invalid Kubernetes namespace",
	"kubernetes: {server: 'http://127.0.0.1'}": "server must be the API server's URL",

	"ip: 10.0.0.3:80\nservices: [{name: a, port: 1}]":                 "no service has a valid address",
	"configs: [{dataId: a, path: a, mode: 999}]":                      "mode must be octal",
	"configs:\n- {dataId: a, path: a}\n- {dataId: b, path: ./a}":      "line 4: path /a is used by more than one config",
	"services: [{name: a, port: 1, check: {tcp: ':1', process: sh}}]": "check must specify only one of",
	"services: [{name: a, check: {ping: '::1', tcp: ':1'}}]":          "check must specify only one of",
	"services: [{name: a, check: {ping: '127.0.0.1:80'}}]":            "ping must be a host",
	"services: [{name: a, check: {ping: true}}]":                      "ping must be a host",
}

func TestInvalidFiles(t *testing.T) {
	for text, want := range invalidFiles {
		_, err := parse(t, oneServer+text, "/")
		assertContains(t, text, err, want)
	}
}

func FuzzFile(f *testing.F) {
	for text := range invalidFiles {
		f.Add(oneServer + text)
	}
	f.Add("servers: [a:1]\nconfigs: [~]\n<<: {services: [~, &s {name: a, port: 1}, {<<: *s, port: 2}]}")
	f.Fuzz(func(t *testing.T, text string) {
		file, err := parse(t, text, "/")
		if err != nil {
			return
		}
		for _, s := range file.Services {
			if len(file.Servers) == 0 || (s.Port == 0 && s.Check.Ping == "") || s.Weight == nil || s.Check.Interval < minInterval {
				t.Errorf("accepted %+v", s)
			}
		}
	})
}

func TestVariables(t *testing.T) {
	home, err := os.UserHomeDir()
	st.Must(t, err)
	f, err := parse(t, `
servers: [${IP}:8848, ~, ${NONE:-b:1}]
services:
  - name: ${NULL}
    port: ${PORT}
    weight: "${EMPTY:-0.5}"
    check: {command: [&both "${IP}", "$${IP}", "${NONE}"], interval: ${NONE:-3s}}
    ip: *both
    metadata: {odd: "${ODD}", command: "${IP}", port: "${PORT}", kept: "$${IP} $$ $IP", "${IP}": "${EMPTY:-}"}
  - {name: b, port: 0443}
configs: [{dataId: a, path: ~/x, reload: [sh, -c, "${NONE}"]}]
`, "/")
	st.Must(t, err)
	st.Must(t, f.Doubts())
	s := f.Services[0]
	st.Equal(t, "servers", fmt.Sprint(f.Servers), "[http://10.0.0.7:8848/nacos http://b:1/nacos]")
	st.Equal(t, "values", fmt.Sprintln(s.Name, s.IP, s.Port, *s.Weight, s.Check.Interval, f.Services[1].Port), "null 10.0.0.7 443 0.5 3s 443\n")
	st.Equal(t, "commands", fmt.Sprint(s.Check.Command, f.Configs[0].Reload), "[${IP} $${IP} ${NONE}] [sh -c ${NONE}]")
	st.Equal(t, "metadata", fmt.Sprint(s.Metadata), "map[${IP}: command:10.0.0.7 kept:${IP} $$ $IP odd:a: [b, ${IP}] #\n- c port:0443]")
	st.Equal(t, "path", f.Configs[0].Path, filepath.Join(home, "x"))
}

func TestAddresses(t *testing.T) {
	for text := range strings.FieldsSeq("10.0.0.7 fd00::7 [fd00::7] web web_1 3f2a9c1 1-a web1.example. 10-0-0-7.pod.local") {
		st.Equal(t, text, isAddress(text), true)
	}
	for text := range strings.FieldsSeq("${IP} $IP 10.0.0.7:80 10.0.0.256 10.0.0 010.0.0.1 10.0.0.0/8 http://a a,b a..b -a [10.0.0.7] <ip> true") {
		st.Equal(t, text, isAddress(text), false)
	}
}

func save(t *testing.T, dir, name, text string) string {
	t.Helper()
	st.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	return filepath.Join(dir, name)
}

// All of these problems are reported together as warnings, and Read still succeeds.
func TestWarnings(t *testing.T) {
	lines := [][2]string{
		{"servers:"},
		{"- http://127.0.0.1:8848", "no context path"},
		{"- http://127.0.0.1:8848/"},
		{"- http://127.0.0.1:8848/nacos/#/login", "points to a web page"},
		{"user: ann", "has no password"},
		{"caFile: none.pem", "caFile"},
		{"namespace: my space", "invalid namespace"},
		{"stateDir: agent.yaml/state", "cannot create files"},
		{"services:"},
		{"- {name: a, port: 1, cluster: 杭州}", "invalid cluster name"},
		{"- {name: a b, port: 1}", "invalid service name"},
		{"- {name: c, port: 1, ip: '10.0.0.3:80'}", "not a valid IP address or host name"},
		{"- {name: g, port: 1, check: {command: [./none]}}", "not found; install it"},
		{"configs:"},
		{"- {dataId: a, path: a, reload: [systemctl reload nginx]}", "must be a separate list item"},
		{"- {dataId: a, path: b, verify: [./agent.yaml]}", "cannot execute"},
		{"- {dataId: a, path: .}", "is a directory"},
		{"- {dataId: a, path: agent.yaml/a}", "cannot create files"},
		{"- {dataId: a, path: ~ann/a}", "home directory"},
		{"- {dataId: a/b, path: new/c}", "invalid dataId"},
		{"dns: {forward: ['127.0.0.1:8600']}", "the agent's own address"},
	}
	var text strings.Builder
	for _, l := range lines {
		text.WriteString(l[0] + "\n")
	}
	dir := t.TempDir()
	f, err := Read(t.Context(), save(t, dir, "agent.yaml", text.String()), "")
	st.Must(t, err)
	found := map[int][]string{}
	for _, d := range f.warnings {
		found[d.Line] = append(found[d.Line], d.Cause)
	}
	for i, l := range lines {
		assertContains(t, l[0], found[i+1], l[1])
		st.Equal(t, "faults of "+l[0], len(found[i+1]), min(len(l[1]), 1))
	}
	st.Equal(t, "left out", fmt.Sprint(f.Services[1].invalidIP, f.Services[2].invalidIP), "false true")
	left, err := os.ReadDir(dir)
	st.Must(t, err)
	st.Equal(t, "files", len(left), 1)

	_, err = Read(t.Context(), save(t, dir, "agent.yaml", text.String()+"nonsense: 1\npasswordFile: none"), "")
	for _, want := range []string{"agent.yaml:2: URL for", "agent.yaml:22: unknown key", "agent.yaml:23: passwordFile"} {
		assertContains(t, "beside a refusal", err, want)
	}
}

func TestFileEncodings(t *testing.T) {
	const clean = "servers: [a:1]\nservices:\n  - name: web\n    port: 80\n    metadata: {city: 杭州}\n"
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(clean)) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	dir := t.TempDir()
	want, err := Read(t.Context(), save(t, dir, "agent.yaml", clean), "")
	st.Must(t, err)
	for text, fault := range map[string]string{
		"\ufeff" + clean:                        "",
		string(wide):                            "",
		strings.ReplaceAll(clean, "\n", "\r\n"): "",
		strings.ReplaceAll(clean, "\n", "\r"):   "",
		"# agent\n---\n" + clean + "---\n":      "",

		`{"servers": ["a:1"], "services": [{"name": "web", "port": 80, "metadata": {"city": "杭州"}},]}`: "",

		strings.ReplaceAll(clean, "杭州", "\xba\xbc\xd6\xdd"): "agent.yaml:5: ",
		strings.ReplaceAll(clean, "  - ", "\t- "):           "agent.yaml:3: ",

		strings.ReplaceAll(clean, "web", "web\u00a0"):   "agent.yaml:3: a key or value starts or ends with the invisible character U+00A0",
		strings.ReplaceAll(clean, "city", "\u200bcity"): "agent.yaml:5: a key or value starts or ends with the invisible character U+200B",
	} {
		if got, err := Read(t.Context(), save(t, dir, "agent.yaml", text), ""); fault != "" {
			assertContains(t, text, err, fault)
		} else if !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
}

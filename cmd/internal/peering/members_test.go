package peering

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/base/egress"
)

func TestAdvertisedAddress(t *testing.T) {
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		tune func(*settings.Settings)
		want string
	}{
		"what is said": {func(s *settings.Settings) { s.Cluster.SelfIP = "10.1.1.1" }, "10.1.1.1"},
		"in brackets":  {func(s *settings.Settings) { s.Cluster.SelfIP = "[fd00::5]" }, "fd00::5"},
		"as the list spells it": {func(s *settings.Settings) {
			s.Cluster.SelfIP, s.Cluster.MemberList = "[fd00::5]", []string{"[fd00:0:0:0:0:0:0:5]:8858?raft_port=7858", "[fd00:0:0:0:0:0:0:6]:8858"}
		}, "fd00:0:0:0:0:0:0:5"},
		"among names that do not resolve": {func(s *settings.Settings) {
			s.Cluster.PreferHost, s.Cluster.MemberList = true, []string{"a.invalid:8858", "b.invalid:8858", "localhost:8858"}
		}, "localhost"},
		"the listed one": {func(s *settings.Settings) { s.Cluster.MemberList = []string{"10.0.0.9:8858", "127.0.0.1:8858"} }, "127.0.0.1"},
		"by its name": {func(s *settings.Settings) {
			s.Cluster.MemberList = []string{"10.0.0.9:8858", host + ".pharos.svc:8858"}
		}, host + ".pharos.svc"},
		"all on this machine":  {func(s *settings.Settings) { s.Cluster.MemberList, s.Cluster.Join = nil, []string{"localhost:8848"} }, "127.0.0.1"},
		"what it listens on":   {func(s *settings.Settings) { s.Server.Bind = "10.0.0.7" }, "10.0.0.7"},
		"the list before that": {func(s *settings.Settings) { s.Server.Bind, s.Cluster.MemberList = "0.0.0.0", []string{"127.0.0.2"} }, "127.0.0.2"},
		"a listed bind address": {func(s *settings.Settings) {
			s.Server.Bind, s.Cluster.MemberList = "127.0.0.2", []string{"127.0.0.1:8858", "127.0.0.2:8858", "127.0.0.3:8858"}
		}, "127.0.0.2"},
		"another node's address": {func(s *settings.Settings) {
			s.Server.Bind, s.Cluster.MemberList = "10.0.0.7", []string{"127.0.0.1:8848"}
		}, "10.0.0.7"},
	} {
		t.Run(name, func(t *testing.T) {
			set := settings.Default()
			set.Server.Port = 8858
			set.Cluster.MemberList = []string{"10.255.0.1:8848"}
			tt.tune(&set)
			src, join, err := MemberSource(set)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := AdvertisedAddress(t.Context(), set, src, join); err != nil || got != tt.want {
				t.Errorf("%q %v, want %q", got, err, tt.want)
			}
		})
	}
}

// The outbound rules apply to the IP address that the address server's host name resolves to.
func TestAddressServerObeysOutboundRules(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "10.0.0.1:8848") }))
	defer srv.Close()
	_, port, _ := net.SplitHostPort(srv.Listener.Addr().String())
	set := settings.Default()
	set.Cluster.Lookup, set.Cluster.Address.Domain = "address-server", "localhost"
	set.Cluster.Address.Port, _ = strconv.Atoi(port)
	for deny, want := range map[string]string{"none": "", "loopback": egress.DenyKey} {
		set.Outbound.Deny = []string{deny}
		src, _, err := MemberSource(set)
		if err != nil {
			t.Fatal(err)
		}
		if _, err = src.Load(t.Context()); (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("denied %s: %v", deny, err)
		}
	}
}

func TestMemberSource(t *testing.T) {
	dir := t.TempDir()
	conf := filepath.Join(dir, "cluster.conf")
	if err := os.WriteFile(conf, []byte("10.0.0.1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, tune := range map[string]func(*settings.Settings){
		"static":         func(s *settings.Settings) { s.Cluster.MemberList = []string{"10.0.0.1"} },
		"file":           func(s *settings.Settings) { s.Cluster.ConfFile = conf },
		"dns":            func(s *settings.Settings) { s.Cluster.DNS = "pharos:9000" },
		"address-server": func(s *settings.Settings) { s.Cluster.Lookup, s.Cluster.ConfFile = "address-server", conf },
	} {
		set := settings.Default()
		set.Data.Dir = dir
		tune(&set)
		if src, _, err := MemberSource(set); err != nil || src.Name() != want {
			t.Errorf("%v %v, want %s", src, err, want)
		}
	}
	set := settings.Default()
	set.Data.Dir = dir
	if _, _, err := MemberSource(set); err == nil {
		t.Error("no member is named, and that is no error")
	}
	if err := os.WriteFile(filepath.Join(dir, datadir.Roster), []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := MemberSource(set); err != nil {
		t.Errorf("a node that learned of the others before: %v", err)
	}
}

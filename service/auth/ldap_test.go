package auth

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/go-ldap/ldap/v3"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const ldapRootPassword = "secret-of-the-root"

// startSlapd starts an OpenLDAP server with test users on a loopback port.
func startSlapd(t *testing.T) (address string, stop func()) {
	t.Helper()
	program := need.Program(t, "slapd")
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	if err := os.Mkdir(data, 0o700); err != nil {
		t.Fatal(err)
	}
	config := fmt.Sprintf(`include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload memberof
pidfile %[1]s/slapd.pid
database mdb
suffix "dc=example,dc=org"
rootdn "cn=admin,dc=example,dc=org"
rootpw %[2]s
directory %[1]s/data
overlay memberof
`, dir, ldapRootPassword)
	path := filepath.Join(dir, "slapd.conf")
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	address = "127.0.0.1:" + strconv.Itoa(server.FreePort(t))
	p := server.Spawn(t, dir, program, "-d", "0", "-f", path, "-h", "ldap://"+address)
	addLDAPUsers(t, address)
	return address, func() { p.End(os.Kill) }
}

// addLDAPUsers waits for the LDAP server to accept connections, and adds the test users.
func addLDAPUsers(t *testing.T, address string) {
	t.Helper()
	var c *ldap.Conn
	wait.Eventually(t, func() (err error) {
		c, err = ldap.DialURL("ldap://" + address)
		return err
	})
	defer func() { _ = c.Close() }()
	if err := c.Bind("cn=admin,dc=example,dc=org", ldapRootPassword); err != nil {
		t.Fatal(err)
	}
	root := ldap.NewAddRequest("dc=example,dc=org", nil)
	root.Attribute("objectClass", []string{"dcObject", "organization"})
	root.Attribute("dc", []string{"example"})
	root.Attribute("o", []string{"example"})
	if err := c.Add(root); err != nil {
		t.Fatal(err)
	}
	for i, name := range []string{"alice", "bob", "twin", "twin"} {
		r := ldap.NewAddRequest("cn=person "+strconv.Itoa(i)+",dc=example,dc=org", nil)
		r.Attribute("objectClass", []string{"inetOrgPerson"})
		r.Attribute("sn", []string{name})
		r.Attribute("uid", []string{name})
		r.Attribute("userPassword", []string{name + "-password"})
		if err := c.Add(r); err != nil {
			t.Fatal(err)
		}
	}
}

func newTestLDAP(t *testing.T, address string, change func(*LDAPOptions)) *LDAP {
	t.Helper()
	o := LDAPOptions{
		URL: "ldap://" + address, BaseDN: "dc=example,dc=org", Timeout: wait.Limit,
		BindDN: "cn=admin,dc=example,dc=org", BindPassword: ldapRootPassword, Attribute: "uid", CaseSensitive: true,
	}
	if change != nil {
		change(&o)
	}
	l, err := NewLDAP(o)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestLDAP(t *testing.T) {
	t.Parallel()
	address, _ := startSlapd(t)
	l := newTestLDAP(t, address, nil)
	lower := newTestLDAP(t, address, func(o *LDAPOptions) { o.CaseSensitive = false })
	for name, c := range map[string]struct {
		by             *LDAP
		user, password string
		want           string
	}{
		"right":                       {l, "alice", "alice-password", "LDAP_alice"},
		"wrong":                       {l, "alice", "bob-password", ""},
		"no password":                 {l, "alice", "", ""},
		"nobody":                      {l, "carol", "carol-password", ""},
		"Nacos's fallback":            {l, "alice", "nacos", ""},
		"the name with its prefix":    {l, "LDAP_alice", "alice-password", ""},
		"any name":                    {l, "*", "alice-password", ""},
		"a pattern":                   {l, "ali*", "alice-password", ""},
		"a filter":                    {l, "alice)(objectClass=*", "alice-password", ""},
		"a filter of its own":         {l, "x)(|(uid=alice)", "alice-password", ""},
		"a null byte":                 {l, "alice\x00", "alice-password", ""},
		"two with one name":           {l, "twin", "twin-password", ""},
		"the account that searches":   {l, "admin", ldapRootPassword, ""},
		"lower-cased":                 {lower, "ALICE", "alice-password", "LDAP_alice"},
		"as typed":                    {l, "Alice", "alice-password", "LDAP_Alice"},
		"a password is never lowered": {lower, "alice", "ALICE-PASSWORD", ""},
	} {
		got, err := c.by.Authenticate(t.Context(), c.user, c.password)
		if got != c.want || (c.want == "" && service.CodeOf(err) != service.Unauthorized) {
			t.Errorf("%s: %q, %v, want %q", name, got, err, c.want)
		}
	}
	wrong := newTestLDAP(t, address, func(o *LDAPOptions) { o.BindPassword = "wrong" })
	if _, err := wrong.Authenticate(t.Context(), "alice", "alice-password"); service.CodeOf(err) != service.Unavailable {
		t.Errorf("with a wrong password of the account that searches: %v", err)
	}
}

// Roles are bound to the name with the prefix LDAP_. No credentials are stored locally, so while
// LDAP is down its users cannot log in, and the error gives the reason.
func TestLDAPUsers(t *testing.T) {
	t.Parallel()
	address, stop := startSlapd(t)
	_, db := openService(t)
	s, err := New(t.Context(), Options{Store: store.Plain(db), Signer: newTestSigner(t), Log: slog.New(slog.DiscardHandler), Second: newTestLDAP(t, address, nil)})
	if err != nil {
		t.Fatal(err)
	}
	ctx := t.Context()
	for _, err := range []error{
		s.CreateUser(ctx, "local", "local-password"),
		s.AddRole(ctx, "r", "LDAP_alice"),
		s.AddPermission(ctx, "r", "dev:*:*", "r"),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := s.AddRole(ctx, "r", "alice"); service.CodeOf(err) != service.BadParam {
		t.Errorf("a role for a name that is neither here nor of the directory: %v", err)
	}
	if _, err := s.Login(ctx, "alice", "bob-password", "192.0.2.1"); service.CodeOf(err) != service.Unauthorized {
		t.Errorf("with the password of another user: %v", err)
	}
	l, err := s.Login(ctx, "alice", "alice-password", "192.0.2.1")
	if err != nil || l.User != "LDAP_alice" {
		t.Fatalf("%+v, %v", l, err)
	}
	user, err := s.Token(l.Token)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Authorize(user, Resource{Namespace: "dev", Group: "G", Kind: "config", Name: "d"}, Read); err != nil {
		t.Errorf("what the role may: %v", err)
	}
	if err := s.Logout(ctx, user); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Token(l.Token); service.CodeOf(err) != service.Unauthorized {
		t.Errorf("after the logout: %v", err)
	}
	stop()
	if _, err := s.Login(ctx, "alice", "alice-password", "192.0.2.1"); service.CodeOf(err) != service.Unavailable || !strings.Contains(err.Error(), "LDAP server is unavailable") {
		t.Errorf("with the directory away: %v", err)
	}
	if _, err := s.Login(ctx, "alice", "nacos", "192.0.2.1"); err == nil {
		t.Error("there is a password that does in the directory's place")
	}
	if _, err := s.Login(ctx, "local", "local-password", "192.0.2.1"); err != nil {
		t.Errorf("a local user with the directory away: %v", err)
	}
}

// startBindServer starts a minimal LDAP server. It accepts the search account, finds one entry, and
// responds to the user's bind with the given result code.
func startBindServer(t *testing.T, result byte) (address string) {
	t.Helper()
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer func() { _ = c.Close() }()
		// An RFC 4511 message in BER is a sequence of a message ID and an operation. All lengths
		// here fit in one byte.
		respond := func(id, op byte, body ...byte) {
			m := append([]byte{2, 1, id, op, byte(len(body))}, body...)
			_, _ = c.Write(append([]byte{0x30, byte(len(m))}, m...))
		}
		buf := make([]byte, 512)
		for binds := 0; ; {
			n, err := c.Read(buf)
			if err != nil || n < 8 || buf[1] > 127 {
				return
			}
			id, code := buf[4], byte(0)
			switch buf[5] {
			case 0x60: // bind
				binds++
				if binds > 1 {
					code = result
				}
				respond(id, 0x61, 10, 1, code, 4, 0, 4, 0)
			case 0x63: // search
				respond(id, 0x64, 4, 4, 'c', 'n', '=', 'a', 0x30, 0)
				respond(id, 0x65, 10, 1, 0, 4, 0, 4, 0)
			}
		}
	}()
	return l.Addr().String()
}

// A rejected account results in Unauthorized, and a server failure in Unavailable.
func TestLDAPBindResultCodes(t *testing.T) {
	t.Parallel()
	for result, want := range map[byte]service.Code{
		ldap.LDAPResultInvalidCredentials:          service.Unauthorized,
		ldap.LDAPResultUnwillingToPerform:          service.Unauthorized, // 389 Directory Server: locked account
		ldap.LDAPResultConstraintViolation:         service.Unauthorized, // 389 Directory Server: too many failures
		ldap.LDAPResultInappropriateAuthentication: service.Unauthorized,
		ldap.LDAPResultBusy:                        service.Unavailable,
		ldap.LDAPResultUnavailable:                 service.Unavailable,
		ldap.LDAPResultOperationsError:             service.Unavailable,
	} {
		if _, err := newTestLDAP(t, startBindServer(t, result), nil).Authenticate(t.Context(), "a", "password"); service.CodeOf(err) != want {
			t.Errorf("result %d: %v", result, err)
		}
	}
	if user, err := newTestLDAP(t, startBindServer(t, ldap.LDAPResultSuccess), nil).Authenticate(t.Context(), "a", "password"); user != "LDAP_a" {
		t.Errorf("%q %v", user, err)
	}
}

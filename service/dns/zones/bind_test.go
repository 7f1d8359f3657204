package zones

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/need"
)

// fileGenerator generates random zone files that use the many forms of the syntax.
type fileGenerator struct{ *rand.Rand }

func (a fileGenerator) pick(among ...string) string { return among[a.IntN(len(among))] }

func (a fileGenerator) head() string {
	ttl := a.pick("", "", "", "0", "30", "300", "1h", "1H30m", "1w")
	return a.pick(ttl, ttl+" IN", "in\t"+ttl)
}

func (a fileGenerator) value() string {
	target := a.pick("www", "Mail", "mail", "@", "a.b", "host.example.net.", "db.corp.example.")
	return a.pick(
		fmt.Sprintf("A 10.0.0.%d", a.IntN(4)), fmt.Sprintf("a\t10.0.1.%d", a.IntN(4)), `TYPE1 \# 4 0a000001`,
		"AAAA "+a.pick("2001:DB8:0::1", "2001:db8::1", "::1"), "MX 10 "+target, "PTR "+target, "SRV ( 0 5 ; why\n\t80 "+target+" )",
		`CAA 0 issue "ca.example; x=1"`,
		"TXT "+a.pick(`"a; (b"`, `one two`, `"a""b"`, `"say \"x\" \\"`, `"\065\009ü"`, `""`, `a\;b`, "(\"x\"\n\"y\")", `in a`, `"it's"`),
	)
}

func (a fileGenerator) line(n int) string {
	switch a.IntN(14) {
	case 0:
		return a.pick("$TTL 45", "$ttl 2h ; from here on", "", `; a "comment (`, " \t")
	case 1:
		return "$ORIGIN " + a.pick("corp.example.", "sub.corp.example.", "Lab.Corp.Example.", "deep")
	case 2:
		name := a.pick("h$", "h${10,3}", "h${0,2,x}", "${250,3,n}.r", "h${-1,0,o}")
		value := a.pick("A 10.1.0.$", "PTR p${0,4,X}", `MX "10 m$"`, `TXT "n $ $$ \$"`, `TXT "\"n $\""`)
		return fmt.Sprintf("$GENERATE %s %s.g%d %s %s", a.pick("1-3", "8-17/3", "5-5"), name, n, a.head(), value)
	case 3:
		return fmt.Sprintf("c%d %s CNAME %s\nafter A 10.2.0.1", n, a.head(), a.pick("www", "@", "example.net."))
	default:
		name := a.pick("", "", "@", "www", "WWW", "db.corp.example.", "*.dev", "_x._tcp", "300", "in", "a")
		return name + a.pick(" ", "\t") + a.head() + " " + a.value() + a.pick("", "", " ; note", ";(")
	}
}

// file returns a zone file. One file in five contains an error.
func (a fileGenerator) file() string {
	lines := []string{
		a.pick("", "$TTL 120", "$ORIGIN corp.example."),
		a.pick("@", "corp.example.") + " " + a.head() + " SOA ns.example.net. admin (\n 1 2h 1h 1w\n " + a.pick("3600", "10m") + " ) ; default TTL",
		" NS ns.example.net.",
	}
	for n := range 5 + a.IntN(25) {
		lines = append(lines, a.line(n))
	}
	if a.IntN(5) == 0 {
		slip := a.pick("q TXT \"one\nr A 10.0.0.1\ns TXT \"two", "www 300", "q TXT ( x", "q A 10.0.0", "q MX mail", "q.corp.example A 10.0.0.1", "q SPF x", "q.other. A 10.0.0.1")
		lines = slices.Insert(lines, 3+a.IntN(len(lines)-2), slip)
	}
	return strings.ReplaceAll(strings.Join(lines, "\n")+"\n", "\n", a.pick("\n", "\r\n"))
}

func comparableLine(owner string, ttl uint32, rr dns.RR) string {
	value := valueOf(rr)
	if hasTarget(rr.Header().Rrtype) {
		value = strings.ToLower(value)
	}
	return fmt.Sprintln(strings.ToLower(owner), ttl, dns.Type(rr.Header().Rrtype), value)
}

// compileWithBIND returns the records that BIND reads from a file, except for the SOA.
func compileWithBIND(t *testing.T, program, text string) (records []string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "zone")
	st.Must(t, os.WriteFile(file, []byte(text), 0o600))
	// Disable the host checks, so that BIND performs no DNS lookups.
	out, err := exec.CommandContext(t.Context(), program, "-q", "-i", "none", "-k", "ignore", "-n", "ignore", "-o", "-", corp.Name, file).Output()
	if err != nil {
		t.Fatalf("BIND refuses a file that is taken: %v\n%s", err, text)
	}
	p := dns.NewZoneParser(strings.NewReader(string(out)), "", "")
	for rr, ok := p.Next(); ok; rr, ok = p.Next() {
		if raw := rr.Header(); raw.Rrtype != dns.TypeSOA {
			records = append(records, comparableLine(raw.Name, raw.Ttl, rr))
		}
	}
	st.Must(t, p.Err())
	return records
}

// A file must either be rejected or yield the same records as in BIND. Unlike BIND, Pharos rejects
// names that repeat the zone name.
func TestBesideBIND(t *testing.T) {
	program := need.Program(t, "named-compilezone")
	files, taken := need.Size[uint64](150, 1000), uint64(0)
	for seed := range files {
		text := fileGenerator{rand.New(rand.NewPCG(seed, 0))}.file()
		z, err := parseText(text)
		if err != nil {
			continue
		}
		taken++
		var got []string
		for _, e := range z.Entries {
			got = append(got, comparableLine(e.Owner, z.TTLOf(e), e.RR))
		}
		want := compileWithBIND(t, program, text)
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d:\n%s\ngives\n%s\nand in BIND\n%s", seed, text, got, want)
		}
	}
	if taken < files*7/10 {
		t.Errorf("only %d of %d files are taken", taken, files)
	}
}

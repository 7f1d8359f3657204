package zones

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/pharos-registry/pharos/service"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// lineNumbers returns the line numbers of file "z" that the messages mention.
func lineNumbers(remarks ...string) string {
	found := regexp.MustCompile(`(?m)^z:(\d+): `).FindAllStringSubmatch(strings.Join(remarks, "\n"), -1)
	return strings.ReplaceAll(st.Join(found, func(m []string) string { return m[1] }), ",", "")
}

func dryRun(t *testing.T, s *Service, text string, skip bool) (Report, error) {
	t.Helper()
	return s.Import(t.Context(), Import{Ref: corp, File: []byte(text), FileName: "z", Replace: true, DryRun: true, SkipUnsupported: skip, May: allowAll})
}

func fileVariants(text string) map[string]string {
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(windows)
	return map[string]string{
		"clean": text, "Notepad": "\ufeff" + windows, "PowerShell": wide, "old Mac": strings.ReplaceAll(text, "\n", "\r"), "DOS": windows + "\x1a",
		"no last line end": strings.TrimSpace(text), "blanks at the ends": strings.ReplaceAll(text, "\n", " \t\n") + "\n\n",
	}
}

func TestProviderExports(t *testing.T) {
	s := open(t)
	for file, want := range map[string]struct {
		skipped, warnings string
		records           []string
	}{
		"cloudflare.zone": {"15", "11 11", []string{"@ 86400 IN NS a.ns.cloudflare.com.", "db 1 IN A 192.0.2.2", "www 1 IN A 192.0.2.1"}},
		"cli53.zone":      {"4 5 6 7", "3", []string{"*.dev 300 IN CNAME db.corp.example."}},
		"route53.json":    {"5 10", "", []string{"*.dev 300 IN CNAME db.corp.example.", `note 60 IN TXT "a@b; c"`}},
		"windows.zone": {"12 14", "", []string{
			"@ 600 IN A 192.0.2.1", "@ 3600 IN NS dc1.corp.example.", "_ldap._tcp 600 IN SRV 0 100 389 dc1.corp.example.",
			"_ldap._tcp 600 IN SRV 0 100 389 dc2.corp.example.", "dc1 3600 IN A 192.0.2.1", `note 3600 IN TXT "one" "two"`,
		}},
	} {
		b, err := os.ReadFile("testdata/" + file)
		st.Must(t, err)
		for way, text := range fileVariants(string(b)) {
			name := file + ", " + way
			_, err := dryRun(t, s, text, false)
			st.Refused(t, name, err, service.BadParam)
			st.Equal(t, name+": refused", lineNumbers(service.Text(err)), want.skipped)
			r, err := dryRun(t, s, text, true)
			st.Must(t, err)
			st.Equal(t, name+": skipped", lineNumbers(r.Skipped...), want.skipped)
			st.Equal(t, name+": warnings", lineNumbers(r.Warnings...), want.warnings)
			st.Equal(t, name, r.After, want.records)
		}
	}
}

func TestWeightReplacesRoutingPolicy(t *testing.T) {
	r, err := dryRun(t, open(t), `db 60 A 192.0.2.2 ; AWS routing="FAILOVER" failover="SECONDARY" ; pharos: weight=0`, false)
	st.Must(t, err)
	st.Equal(t, "records", r.After, []string{"db 60 IN A 192.0.2.2 ; pharos: weight=0"})
}

func TestErrorsAreListedAndNotSkipped(t *testing.T) {
	s := open(t)
	const set = `{"Name":"a.corp.example.","Type":"A","TTL":1,"ResourceRecords":[{"Value":"10.0.0.1"}]}`
	for text, want := range map[string]string{
		"a TXT \"one\nwww A 10.0.0.1\nb TXT \"two\nc A 10.0.0.2\n": "1 3",
		"a A 10.0.0.1\nwww 300": "2",
		"a A 10.0.0\nb AA 10.0.0.1\n# c\nd MX 10\ne A 10.0.0.1 )\n":    "1 2 3 4 5",
		"a A 10.0.0.1\nb TXT ( x\nc A 10.0.0.2\n":                      "2",
		" A 10.0.0.1\n$TTL\n$TTL 1x\n$TLL 1\n@ SOA a b 1 2":            "1 2 3 4 5",
		"$GENERATE 2-1 a A 10.0.0.$\n$GENERATE 1-2 a${1 A 10.0.0.$":    "1 2",
		"$GENERATE 1-2 a TXT \"\"\n$GENERATE 1-2 a${-2} A 10.0.0.$":    "1 2",
		"other. SOA a b 1 2 3 4 5\na.other. A 10.0.0\n":                "1",
		"a SPF x\nb.other. A 10.0.0.1\n":                               "1 2", // all records would be skipped
		"a A 10.0.0.1\nb TXT \"\xc5\xe4\"":                             "2",
		`{"ResourceRecordSets":[` + set + ",\n" + set[:30]:             "2",
		`{"ResourceRecordSets":[` + set + "],\n" + `"NextToken":"ab"}`: "2",
		`{"result":[]}`: "1",
	} {
		_, err := dryRun(t, s, text, true)
		st.Refused(t, text, err, service.BadParam)
		st.Equal(t, text, lineNumbers(service.Text(err)), want)
	}
}

func TestMessagesAreLimited(t *testing.T) {
	r, err := dryRun(t, open(t), "a A 10.0.0.1\n"+strings.Repeat("a NSEC b A\n", maxMessages+7), true)
	st.Must(t, err)
	st.Equal(t, "the last", r.Skipped[maxMessages:], []string{"and 7 more"})
}

func TestDryRunComparesRecords(t *testing.T) {
	s := open(t)
	_, err := s.Import(t.Context(), Import{Ref: corp, File: []byte("a 60 AAAA 2001:db8::1\nb 60 CNAME a\nc 60 TXT x\nd 60 A 10.0.0.1"), May: allowAll})
	st.Must(t, err)
	r, err := dryRun(t, s, "$TTL 1m\nC.corp.example. IN TXT \"x\"\nb CNAME A.Corp.Example.\na AAAA 2001:DB8:0::1\nd 5 A 10.0.0.1", false)
	st.Must(t, err)
	st.Equal(t, "report", r, Report{Changed: 1, Unchanged: 3, Before: []string{"d 60 IN A 10.0.0.1"}, After: []string{"d 5 IN A 10.0.0.1"}})
}

// Pharos allows different TTLs for the records of one name, and they survive an export and import.
func TestExportKeepsSeveralTTLs(t *testing.T) {
	z, err := parseText("a 30 A 10.0.0.1 ; pharos: ttl=own\na 40 A 10.0.0.2")
	st.Must(t, err)
	again, err := parseText(string(z.File("ns.")))
	st.Must(t, err)
	st.Equal(t, "records", again.diffLines(&Zone{}), []string{"a 30 IN A 10.0.0.1", "a 40 IN A 10.0.0.2"})
}

func TestImportSuggestsSimilarZone(t *testing.T) {
	s := open(t)
	st.Must(t, s.Create(t.Context(), corp.Name, Settings{}))
	for name, want := range map[string]string{"corp.exmaple": "true corp.example", "corp": "true corp.example", "shop.test": "true ", "corp.example": "false "} {
		r, err := s.Import(t.Context(), Import{Name: name, File: []byte("a A 10.0.0.1"), DryRun: true, May: allowAll})
		st.Must(t, err)
		st.Equal(t, name, fmt.Sprintf("%t %s", r.Created, r.Near), want)
	}
}

func TestSkippingRemovesNothing(t *testing.T) {
	s := open(t)
	in := Import{Ref: corp, File: []byte("a 60 A 127.0.0.1\n"), Replace: true, SkipUnsupported: true, May: allowAll}
	if _, err := s.Import(t.Context(), in); err != nil {
		t.Fatal(err)
	}
	in.File = []byte("$INCLUDE hosts\nb 60 A 127.0.0.2\n")
	if _, err := s.Import(t.Context(), in); err == nil || !strings.Contains(err.Error(), "cannot be removed while lines are skipped") {
		t.Errorf("an import that skips and removes: %v", err)
	}
}

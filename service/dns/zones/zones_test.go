package zones

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/store"
	"github.com/pharos-registry/pharos/service/naming"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

var corp = Ref{Name: "corp.example."}

func allowAll(naming.Key) error { return nil }

func sample(tb testing.TB) string {
	tb.Helper()
	b, err := os.ReadFile("testdata/corp.zone")
	if err != nil {
		tb.Fatal(err)
	}
	return string(b)
}

func open(t *testing.T) *Service {
	t.Helper()
	db, err := persistence.Open(filepath.Join(t.TempDir(), "db"))
	st.Must(t, err)
	t.Cleanup(func() { st.Must(t, db.Close()) })
	s, err := New(t.Context(), Options{Store: store.Plain(db), Reserved: "nacos.", Log: slog.New(slog.DiscardHandler)})
	st.Must(t, err)
	return s
}

func parseText(text string) (*Zone, error) {
	return parseZoneFile(&Zone{Name: corp.Name, TTL: DefaultTTL}, Import{File: []byte(text), Replace: true, May: allowAll}, &Report{})
}

func TestFileEncodings(t *testing.T) {
	text := sample(t)
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	for name, file := range map[string]string{"plain": text, "Notepad": "\ufeff" + strings.ReplaceAll(strings.TrimSpace(text), "\n", "\r\n"), "UTF-16": wide} {
		z, err := parseText(file)
		st.Must(t, err)
		st.Equal(t, name, z.Settings, Settings{TTL: 300, Networks: []string{"private"}, Comment: "总部 zone"})
		st.Equal(t, name, z.Entries[4].Record, Record{"db", "A", "127.0.0.2", new(30), 2.5, []string{"10.0.0.0/8", "loopback"}, "http:80/a;b"})
		st.Equal(t, name, z.Entries[7].Record, Record{Name: "shop", Type: TypeService, Value: "dev##G@@orders", TTL: new(300), Weight: 1})
		st.Equal(t, name, z.Entries[8].Record, Record{Name: "_pg._tcp", Type: "SRV", Value: "0 5 5432 db.corp.example.", Weight: 1})
	}
}

func TestInvalidFilesAreRejected(t *testing.T) {
	for line, want := range map[string]string{
		"b A 10.0.0":                          `line 2: invalid value "10.0.0"`,
		"b\u00a0A\u00a010.0.0.1":              "line 2: the line contains the invisible character U+00A0",
		"b CNAME db\u200b":                    "line 2: the line contains the invisible character U+200B",
		"b A":                                 "line 2: record has no value",
		"b.other. A 10.0.0.1":                 "line 2: b.other. is outside zone",
		"a CNAME b":                           "line 2: a.corp.example. cannot have both A and CNAME",
		"@ CNAME b":                           "line 2: the zone apex (@) cannot have a CNAME",
		"b.corp.example A 10.0.0.1":           "line 2: b.corp.example.corp.example. repeats the zone name",
		"corp.example A 10.0.0.1":             "line 2: corp.example.corp.example. repeats the zone name",
		"$ORIGIN corp.example\nb A 10.0.0.1":  "line 3: b.corp.example.corp.example. repeats the zone name",
		"b CNAME a.Corp.example":              "line 2: a.corp.example.corp.example. repeats the zone name",
		"sub NS b":                            "line 2: delegations",
		"b HINFO x y":                         `line 2: record type "HINFO" is not supported`,
		"b CH TXT x":                          "line 2: only class IN",
		"b 2w A 10.0.0.1":                     "line 2: TTL must be between",
		"b A 10.0.0.1 ; pharos: heavy=2":      `line 2: invalid option "heavy=2"`,
		"b A 10.0.0.1 ; pharos: weight=1,5":   `line 2: weight "1,5" is not a number`,
		"b A 10.0.0.1 ; pharos: check=tcp:0":  "invalid health check",
		"b TXT \"\xc5\xe4\"":                  "line 2: the file is not UTF-8",
		"other. SOA a b 1 2 3 4 5":            "the file is for zone other.",
		"$INCLUDE testdata/corp.zone":         "line 2: $INCLUDE is not supported",
		"$GENERATE 1-65000 h$ 1 A 10.0.0.1":   "a zone is limited to 5000 records",
		"$GENERATE 1-65000 same 1 A 10.0.0.1": "a zone is limited to 5000 records",
	} {
		if _, err := parseText("a A 10.0.0.1\n" + line + "\n"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", line, err, want)
		}
	}
}

// A parsed zone must be unchanged after it is stored, loaded, exported and imported.
func FuzzFile(f *testing.F) {
	f.Add(sample(f))
	f.Add("a TXT " + strings.Repeat("x", 600) + "\nb AAAA ::ffff:1.2.3.4\nin MX 0 .")
	f.Fuzz(func(t *testing.T, text string) {
		z, err := parseText(text)
		if err != nil {
			return
		}
		body, err := encode(z)
		if err != nil {
			return
		}
		loaded, err := decode(persistence.Zone{Name: z.Name, Body: body})
		st.Must(t, err)
		again, err := parseText(string(loaded.File("ns.")))
		st.Must(t, err)
		n, err := mergeRecords(again, z, true)
		st.Must(t, err)
		st.Equal(t, "records", n, Imported{Unchanged: len(z.Entries)})
		st.Equal(t, "settings", again.Settings, z.Settings)
	})
}

func TestImport(t *testing.T) {
	s := open(t)
	const two = "ns1 7 A 10.0.0.1\nnew A 10.0.0.2"
	for _, step := range []struct {
		in      Import
		want    Imported
		records int
	}{
		{Import{File: []byte(sample(t))}, Imported{Added: 9}, 9},
		{Import{File: []byte(two), Replace: true, DryRun: true}, Imported{Added: 1, Changed: 1, Removed: 8}, 9},
		{Import{File: []byte(two)}, Imported{Added: 1, Changed: 1}, 10},
		{Import{File: []byte(two), Replace: true}, Imported{Unchanged: 2, Removed: 8}, 2},
	} {
		step.in.Ref, step.in.May = corp, allowAll
		n, err := s.Import(t.Context(), step.in)
		st.Must(t, errors.Join(err, s.Reload(t.Context())))
		st.Equal(t, "counts", n.Imported, step.want)
		st.Equal(t, "records", len(s.List()[0].Entries), step.records)
		st.Equal(t, "networks", s.List()[0].Networks, []string{"private"})
	}
	_, err := s.Import(t.Context(), Import{Ref: corp, File: []byte(sample(t)), May: func(naming.Key) error { return os.ErrPermission }})
	st.Refused(t, "an alias of a forbidden service", err, service.Forbidden)
	st.Equal(t, "records after that", len(s.List()[0].Entries), 2)
}

func TestFullNameIsNotDoubled(t *testing.T) {
	s := open(t)
	st.Must(t, s.Create(t.Context(), corp.Name, Settings{}))
	for name, want := range map[string]string{"DB.corp.example": "db", "corp.example": "@", "*.corp.example": "*", "mycorp.example": "mycorp.example"} {
		e, err := s.PutRecord(t.Context(), corp, "", func(r *Record) { r.Name, r.Type, r.Value = name, "A", "10.0.0.1" }, allowAll)
		st.Must(t, err)
		st.Equal(t, name, e.Name, want)
	}
}

// A stored record whose name repeats the zone name stays distinct from the record with the intended
// name.
func TestDoubledNameThatIsStored(t *testing.T) {
	z, err := decode(persistence.Zone{Name: corp.Name, Body: `{"ttl":60,"records":[
		{"name":"db","type":"A","value":"10.0.0.1","weight":1}, {"name":"db.corp.example","type":"A","value":"10.0.0.1","weight":1}]}`})
	st.Must(t, err)
	body, err := encode(z)
	st.Must(t, err)
	stored, err := decode(persistence.Zone{Name: corp.Name, Body: body})
	st.Must(t, err)
	imported, err := parseText(string(z.File("ns.")))
	st.Must(t, err)
	for _, z := range []*Zone{z, stored, imported} {
		st.Equal(t, "names", []string{z.Entries[0].Name, z.Entries[1].Name}, []string{"db", "db.corp.example.corp.example."})
	}
}

// A change that conflicts with another node's write is reapplied on top of that write.
func TestConflictingChangeIsRetried(t *testing.T) {
	s := open(t)
	other, err := New(t.Context(), s.o)
	st.Must(t, errors.Join(err, s.Create(t.Context(), "Corp.Example", Settings{})))
	read, tries := s.List()[0].Serial, 0
	st.Must(t, s.Update(t.Context(), corp, func(set *Settings) {
		set.TTL, tries = 9, tries+1
		if tries == 1 {
			st.Must(t, other.Update(t.Context(), corp, func(set *Settings) { set.Comment = "theirs" }))
		}
	}))
	st.Equal(t, "both changes", s.List()[0].Settings, Settings{TTL: 9, Comment: "theirs"})
	st.Refused(t, "a stale serial", s.Remove(t.Context(), Ref{corp.Name, read}), service.Conflict)
	st.Refused(t, "a second one", s.Create(t.Context(), corp.Name, Settings{}), service.Conflict)
	st.Refused(t, "below the suffix", s.Create(t.Context(), "a.nacos", Settings{}), service.BadParam)
}

func TestSnapshotHasZones(t *testing.T) {
	from, to := open(t), open(t)
	st.Must(t, errors.Join(from.Create(t.Context(), corp.Name, Settings{}), to.Create(t.Context(), "other", Settings{})))
	snapshot, err := persistence.NewLog(from.o.Store.DB).Snapshot()
	st.Must(t, err)
	st.Must(t, errors.Join(persistence.NewLog(to.o.Store.DB).Restore(snapshot), snapshot.Close(), to.Reload(t.Context())))
	st.Equal(t, "zones", st.Join(to.List(), func(z *Zone) string { return z.Name }), corp.Name)
}

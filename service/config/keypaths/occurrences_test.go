package keypaths_test

import (
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

func TestReplaceWholeWordsAndURLFields(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ value, old, replacement, want string }{
		{"10.0.0.1:80,10.0.0.12,110.0.0.1,10.0.0.1/8", "10.0.0.1", "X", "X:80,10.0.0.12,110.0.0.1,X/8"},
		{"db db-2 db.example.com my_db db. (db) 主库db", "db", "X", "X db-2 db.example.com my_db X. (X) 主库X"},
		{"1.9 1.9.2 11.9 1.9-rc1", "1.9", "X", "X 1.9.2 11.9 1.9-rc1"},
		{"h:80 h:8080 10.0.0.80", "80", "X", "h:X h:8080 10.0.0.80"},
		{"x 10.0.0.5", "10.0.0.", "10.1.0.", "x 10.1.0.5"},
		{"x [::1]:80 fe80::1 ::1:2", "::1", "::2", "x [::2]:80 fe80::1 ::1:2"},
		{"mongodb://shop:old@old/old", "old", "w@:9&", "mongodb://shop:w%40%3A9%26@w@:9&/w@:9&"},
		{"jdbc:mysql://h/d?password=old&ssl=true", "old", "w@9&%41", "jdbc:mysql://h/d?password=w%409%26%2541&ssl=true"},
		{"redis://:w%409%2f@h w@9/ w%409%2f", "w@9/", "n#", "redis://:n%23@h n# w%409%2f"},
		{"x://h?zone=GMT%2B8", "GMT%2B8", "GMT%2B9", "x://h?zone=GMT%2B9"},
		{"x://h?zone=UTC", "UTC", "Asia/Shanghai", "x://h?zone=Asia/Shanghai"},
		{"x://h?ssl=false", "ssl=false", "ssl=true&a=b", "x://h?ssl=true&a=b"},
		{"x://u:old@h", "old", "${DB_PASSWORD}", "x://u:${DB_PASSWORD}@h"},
		{"jdbc:mariadb://h/d?password=old", "old", "w@9", "jdbc:mariadb://h/d?password=w@9"},
		{"jdbc:mariadb://h/d?password=old", "old", "w&9", rejected},
		{"jdbc:sqlserver://h;password=old;a=b", "old", "w@9&", "jdbc:sqlserver://h;password=w@9&;a=b"},
		{"jdbc:sqlserver://h;password=old;a=b", "old", "w;9", rejected},
	} {
		for format, prefix := range map[string]string{"yaml": "a: ", "properties": "a=", "text": ""} {
			if got := replaceAll(format, prefix+c.value, keypaths.Query{Value: c.old, Match: keypaths.MatchWord}, c.replacement); strings.TrimPrefix(got, prefix) != c.want {
				t.Errorf("%s %q:\n got %q\nwant %q", format, c.value, got, c.want)
			}
		}
	}
}

func TestReplaceQuotesWhatSpringWouldMisread(t *testing.T) {
	t.Parallel()
	for quote, values := range map[string]string{
		`"`: "1.10 82e4719 1e3 010 1_000 1:30 on off 0x_1 .5 +1 -0 1. 0.0001 12345678.5 0.12345678901234567890 2024-01-02 null",
		"":  "2 -7 0 1.5 2.0 0.001 true 1.2.3 82f4719",
	} {
		for replacement := range strings.FieldsSeq(values) {
			if got := replaceAll("yaml", "a: 1.9\n", keypaths.Query{Value: "1.9"}, replacement); got != "a: "+quote+replacement+quote+"\n" {
				t.Errorf("%s: got %q", replacement, got)
			}
		}
	}
}

func TestHitsOfOtherSpellingsComeLast(t *testing.T) {
	t.Parallel()
	hits := keypaths.Find("yaml", "", "a.max-size: 1\nb.maxSize: 2\n", keypaths.Query{Key: "maxSize"}, 10)
	if len(hits) != 2 || hits[0].Path != "b.maxSize" {
		t.Errorf("%+v", hits)
	}
}

func TestOnlyChosenOccurrencesChangeAndURLsReadBackAsTyped(t *testing.T) {
	t.Parallel()
	for seed := range uint64(300) {
		g := generator{rand.New(rand.NewPCG(seed, 0)), t, "yaml"}
		old, replacement := "old"+g.value()+"1", "new"+g.value()
		u := url.URL{Scheme: "db", User: url.UserPassword("u", old), Host: "h", RawQuery: url.Values{"a": {old}, "b": {old}}.Encode()}
		text, _ := yaml.Marshal(map[string]map[string]string{"k": {"v": u.String()}})
		want, chosen := []string{old, old, old}, g.IntN(3)
		want[chosen] = replacement
		after, _, err := keypaths.Replace("yaml", "", "# kept\n"+string(text), keypaths.Query{Value: old, Match: keypaths.MatchWord}, []int{chosen}, replacement)
		if err != nil {
			t.Fatalf("%q in %q: %v", old, text, err)
		}
		value, _ := g.read(after)["k.v"].(string)
		got, err := url.Parse(value)
		if err != nil {
			t.Fatal(err)
		}
		if password, _ := got.User.Password(); !slices.Equal(want, []string{password, got.Query().Get("a"), got.Query().Get("b")}) {
			t.Fatalf("%q with %q at %d gives %q", text, replacement, chosen, after)
		}
	}
}

func TestCopyingAllKeysNeverMixesListItems(t *testing.T) {
	t.Parallel()
	type route struct {
		ID      string
		URI     string
		Filters []string
	}
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		routes := func() (map[string]route, string) {
			byID, list := map[string]route{}, []route{}
			for _, i := range r.Perm(4)[:1+r.IntN(4)] {
				x := route{"r" + strconv.Itoa(i), "lb://" + strconv.Itoa(r.IntN(9)), [][]string{{"a", "b"}, {"b", "a"}, {"c"}}[r.IntN(3)]}
				byID[x.ID], list = x, append(list, x)
			}
			text, _ := yaml.Marshal(list)
			return byID, string(text)
		}
		from, source := routes()
		want, target := routes()
		differences, _ := keypaths.Differences("yaml", source, target)
		var paths []string
		for _, d := range differences {
			if !d.Fixed {
				paths = append(paths, d.Path)
			}
		}
		maps.Copy(want, from)
		after, err := keypaths.Copy("yaml", source, target, paths)
		var got []route
		if err != nil || yaml.Unmarshal([]byte(after), &got) != nil || len(got) != len(want) || slices.ContainsFunc(got, func(x route) bool { return !cmp.Equal(x, want[x.ID]) }) {
			t.Fatalf("%q into %q gives %q, %v", source, target, after, err)
		}
	}
}

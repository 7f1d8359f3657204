package mask

import (
	"strings"
	"testing"
)

func TestHideMetadata(t *testing.T) {
	for _, x := range [][3]string{ // the parameter, its value, and the result with § for the token
		{"metadata", `{"user.name":"a","user.password":"Lamp17"}`, `{"user.name":"a","user.password":"§"}`},
		{"metadata", `zone=a,user.password=Lamp17`, `zone=a,user.password=§`},
		{"beat", `{"ip":"a","metadata":{"db":"mysql://u:Lamp17@h/d"}}`, `{"ip":"a","metadata":{"db":"mysql://u:§@h/d"}}`},
		{"items", `[{"metadata":{"token":"Lamp17"}},{"metadata":null}]`, `[{"metadata":{"token":"§"}},{"metadata":null}]`},
		{"", `{"metadata":"{\"zone\":\"a\",\"secret\":\"Lamp17\"}","token":"name"}`, `{"metadata":"{\"zone\":\"a\",\"secret\":\"§\"}","token":"name"}`},
		{"", `metadata format incorrect:password=Lamp17=a`, `metadata format incorrect:password=§`},
		{"name", `token=name`, `token=name`},
	} {
		if got := new(Viewer).HideMetadata(x[0], x[1]).Shown; got != strings.ReplaceAll(x[2], "§", Token) {
			t.Errorf("%s=%s: got %s, want %s", x[0], x[1], got, x[2])
		}
	}
	const truncated = `{"weight":1,"metadata":{"user.password":"Lamp17…`
	if got := new(Viewer).HideMetadata("", truncated).Shown; strings.Contains(got, "Lamp") {
		t.Errorf("a truncated state: got %s", got)
	}
}

func TestChangedSecretInMetadataIsMarked(t *testing.T) {
	before, after := new(Viewer).HideMetadataChange(`{"metadata":{"password":"a1","token":"b1"}}`, `{"metadata":{"password":"a2","token":"b1"}}`)
	if want := strings.Replace(before, Token, NewToken, 1); after != want || after == before {
		t.Errorf("got %s, want %s", after, want)
	}
}

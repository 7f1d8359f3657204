package explain

import "testing"

func TestRolloutTargetIsDescribedInWords(t *testing.T) {
	t.Parallel()
	for _, x := range []struct{ kind, expr, language, want string }{
		{"beta", "share:50", "en", "50% of clients"},
		{"beta", "share:50", "zh", "50% 的客户端"},
		{"beta", "label:v=2, zone:hz", "en", "clients with the label v=2 and clients in zone hz"},
		{"beta", "::1,share:2.5,net:10.0.0.0/8,", "en", "2.5% of clients and clients at ::1, 10.0.0.0/8"},
		{"beta", ",", "en", "no clients"},
		{"tag", "share:50", "en", `clients with the tag "share:50"`},
		{"tagv2", "a=b", "en", `clients that match "a=b"`},
	} {
		e := builder{language: x.language}
		if got := e.describeTarget(`{"type":"` + x.kind + `","version":"1.0.0","expr":"` + x.expr + `","priority":1}`); got != x.want {
			t.Errorf("%s rule %q: got %q, want %q", x.kind, x.expr, got, x.want)
		}
	}
}

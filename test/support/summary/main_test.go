package main

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestSummarize(t *testing.T) {
	passes := []event{{"output", "a", "TestA", "chatter\n"}, {"pass", "a", "TestA", ""}, {"output", "a", "", "ok  a 1s\n"}, {"pass", "a", "", ""}}
	for _, c := range []struct {
		name string
		more []event
		ok   bool
		want string
	}{
		{"all pass", nil, true, "ok  a 1s\n\n1 passed, 0 failed, 0 skipped\n"},
		{
			"left out",
			[]event{{"output", "b", "TestB", "  b.go:1: left out: it needs dig\n"}, {"skip", "b", "TestB", ""}, {"pass", "b", "", ""}},
			true, "Left out:\n    1 in b: it needs dig\n\n1 passed, 0 failed, 1 skipped\n",
		},
		{
			"a test fails",
			[]event{{"output", "b", "TestB", "got 1\n"}, {"fail", "b", "TestB", ""}, {"fail", "b", "", ""}},
			false, "got 1\n\nFAIL: b\n\n1 passed, 1 failed, 0 skipped\n",
		},
		{
			"the proxy is enabled",
			[]event{
				{"output", "b", "TestB", "  b.go:1: proxy: used\n"},
				{"output", "b", "TestB", "  b.go:2: proxy: used\n"},
				{"pass", "b", "TestB", ""},
				{"output", "b", "TestC", "  b.go:3: proxy: opted out: restarts the server\n"},
				{"pass", "b", "TestC", ""},
				{"pass", "b", "", ""},
			},
			true, "Proxy: 1 tests ran through it, 1 opted out\n    1 in b, 1 opted out\n",
		},
		{"a panic", []event{{"output", "b", "TestB", "panic: x\n"}, {"fail", "b", "", ""}}, false, "panic: x\n\nFAIL: b\n"},
		{"it does not build", []event{{"build-output", "", "", "b.go:1: no\n"}, {"fail", "b", "", ""}}, false, "b.go:1: no\n\nFAIL: b\n"},
		{
			"a timeout",
			[]event{{"output", "b", "TestB", "panic: test timed out\n\ngoroutine 1 [select]:\nf()\n\t" + module + "b/idle.go:1 +0x1\n\n" +
				"goroutine 2 [sync.Mutex.Lock, 9 minutes]:\ng()\n\t" + module + "b/b.go:2 +0x1\nh()\n\t" + module + "b/b.go:3 +0x1\n"}, {"fail", "b", "", ""}},
			false, "FAIL: b\nDid not finish: b TestB\n  sync.Mutex.Lock: b/b.go:2 < b/b.go:3\n\n",
		},
		{"it never ends", []event{{"output", "b", "TestB", "begun\n"}}, false, "begun\n\nFAIL: b\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var in, out strings.Builder
			for _, e := range append(passes, c.more...) {
				if err := json.NewEncoder(&in).Encode(e); err != nil {
					t.Fatal(err)
				}
			}
			ok := summarize(strings.NewReader(in.String()), &out)
			if got := out.String(); ok != c.ok || !strings.Contains(got, c.want) || strings.Contains(got, "chatter") {
				t.Errorf("ok is %v, and it printed:\n%s", ok, got)
			}
		})
	}
	if summarize(strings.NewReader(""), new(strings.Builder)) {
		t.Error("a run without tests passes")
	}
}

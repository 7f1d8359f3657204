package mask

import "testing"

func TestArgumentsAndHeaders(t *testing.T) {
	t.Parallel()
	m := newTestMasker(t)
	for _, input := range []string{
		`{"args":["-y","server","--api-key","«hunter2»","--port","80"]}`,
		`{"args":["--no-password","--port","80"],"flag":"--token","port":"80"}`,
		`{"args":["--header","Authorization: Bearer «sk-1/a»"]}`,
		`{"command":"server --verbose --token «hunter2» --port 80"}`,
		`{"headers":{"Authorization":"Basic «YW5uOmh1bnRlcg==»"},"plan":"Basic plan"}`,
		`[{"name":"Authorization","value":"Bearer «hunter2»"}]`,
		"args:\n- --db-pass\n- «two words»\n- --port\n- 80\n",
		"args: [--api-key, «hunter2», --port, 80]\n",
		"args = [\"--api-key\", \"«hunter2»\"]\n",
		"command: server --token '«two words»' --routing-key orders\n",
		"command: \"server --token «hunter2»\"\n",
		"note: the refresh-token expires\n",
		"# Basic settings\nheader: Bearer «eyJh.eyJz.c2ln»\nother: Bearer ${JWT}\n",
	} {
		checkMarked(t, m, input)
	}
}

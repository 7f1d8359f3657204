package live

import "testing"

func TestSnippetsHideSecretsWhenMaskingIsDisabled(t *testing.T) {
	t.Parallel()
	const content = "db:\n  password: hunter2\n  token: |\n    abc\n  host: one\n"
	for line, want := range map[int]string{2: "password: ___MASKED___", 4: "___MASKED___", 5: "as it was"} {
		if got := redactSnippet("", content, line, "as it was"); got != want {
			t.Errorf("line %d: %q, want %q", line, got, want)
		}
	}
}

package naming_test

import (
	"encoding/json"
	"testing"
)

// One instance's metadata must not make the whole list unreadable.
func TestListEscapesMetadata(t *testing.T) {
	s := startInMemory(t)
	for name, value := range map[string]string{"quotes": `a","b":"c`, "backslashes": `C:\new\`, "control characters": "a\r\n\t\x00\x1fb"} {
		t.Run(name, func(t *testing.T) {
			want := map[string]string{value: value}
			text, err := json.Marshal(want)
			mustSucceed(t, err)
			register(t, s, reg("s", "10.0.0.1", 80, meta(string(text))))
			assertEqual(t, hosts(t, s, "s")[0].Metadata, want)
		})
	}
}

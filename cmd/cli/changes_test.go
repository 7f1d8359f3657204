package cli

import (
	"encoding/json"
	"testing"

	"github.com/pharos-registry/pharos/cmd/client"
)

func TestChangeRequestsAreDescribedWithoutInternalFields(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ kind, name, after, want string }{
		{"draft", "d1", `{"state":"open"}`, "submitted the change request d1"},
		{"draft", "d1", `{"state":"approved","decided":1}`, "approved the change request d1"},
		{"draft", "d1", `{"state":"withdrawn","decided":1}`, "withdrew the change request d1"},
		{"draft", "d1", `{"state":"unknown","decided":1}`, "changed the change request d1"},
		{"change set", "draft", `{}`, "changed 1 config through a change request"},
	} {
		e := client.Event{Action: "update", Count: 1, Before: json.RawMessage(`{}`), After: json.RawMessage(tt.after)}
		e.Subject.Kind, e.Subject.Name = tt.kind, tt.name
		if got := describeAction(&e); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}

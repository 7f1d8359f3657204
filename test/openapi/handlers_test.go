// Package openapi_test checks that /openapi.json matches the handlers' source and the server's
// responses.
package openapi_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/openapi/infer"
)

var update = flag.Bool("update", false, "write controller/openapi/handlers.json again")

// TestHandlers guards a golden file, so make check runs it although it calls go list.
func TestHandlers(t *testing.T) {
	const file = "../../controller/openapi/handlers.json"
	h, err := infer.Handlers(t.Context(), "../..")
	st.Must(t, err)
	want := fmt.Sprintf("{\"routes\": {\n%s\n}, \"schemas\": {\n%s\n}}\n", formatLines(t, h.Routes), formatLines(t, h.Schemas))
	if *update {
		st.Must(t, os.WriteFile(file, []byte(want), 0o600))
	}
	got, err := os.ReadFile(file)
	st.Must(t, err)
	if string(got) != want {
		t.Error("a handler has changed: run go test ./test/openapi -run TestHandlers -update")
	}
}

// formatLines formats m with one entry per line, for readable diffs.
func formatLines[T any](t *testing.T, m map[string]T) string {
	t.Helper()
	var all []string
	for _, key := range slices.Sorted(maps.Keys(m)) {
		b, err := json.Marshal(m[key])
		st.Must(t, err)
		all = append(all, fmt.Sprintf("%q: %s", key, b))
	}
	return strings.Join(all, ",\n")
}

package packages

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

const dockerfile = "scripts/packaging/Dockerfile"

func readSource(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestDockerfileHasTheImageConfig(t *testing.T) {
	var c struct {
		User, WorkingDir      string
		Entrypoint, Env       []string
		Volumes, ExposedPorts map[string]struct{}
		Labels                map[string]string
		Healthcheck           struct {
			Test                  []string
			Interval, StartPeriod time.Duration
		}
	}
	decoder := json.NewDecoder(strings.NewReader(readSource(t, "scripts/packaging/image.json")))
	decoder.DisallowUnknownFields() // a new field needs a new instruction
	if err := decoder.Decode(&c); err != nil {
		t.Fatal(err)
	}
	keys := func(m map[string]struct{}) string { return strings.Join(slices.Sorted(maps.Keys(m)), " ") }
	array := func(args []string) string { return `["` + strings.Join(args, `", "`) + `"]` }

	lines := []string{"COPY --from=build /src/dist/rootfs/ /", "ARG VERSION"}
	for _, name := range slices.Sorted(maps.Keys(c.Labels)) {
		lines = append(lines, fmt.Sprintf("LABEL %s=%q", name, strings.ReplaceAll(c.Labels[name], "@VERSION@", "$VERSION")))
	}
	check := c.Healthcheck
	lines = append(lines, "ENV "+strings.Join(c.Env, " "), "WORKDIR "+c.WorkingDir, "USER "+c.User,
		"VOLUME "+keys(c.Volumes), "EXPOSE "+keys(c.ExposedPorts),
		fmt.Sprintf("HEALTHCHECK --interval=%v --start-period=%v %s %s", check.Interval, check.StartPeriod, check.Test[0], array(check.Test[1:])),
		"ENTRYPOINT "+array(c.Entrypoint), "")
	_, got, _ := strings.Cut(readSource(t, dockerfile), "\nFROM scratch\n")
	if want := strings.Join(lines, "\n"); got != want {
		t.Errorf("the last stage of the Dockerfile is\n%s\nbut image.json requires\n%s", got, want)
	}
}

// These files name only the minor version, so that builds get the latest security fixes.
func TestBuildsUseTheModuleGoVersion(t *testing.T) {
	want := regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindStringSubmatch(readSource(t, "go.mod"))[1]
	version := regexp.MustCompile(`(?:golang:|go-version: )(\d+\.\d+)`)
	for _, name := range []string{dockerfile, ".github/workflows/check.yml", ".github/workflows/release.yml"} {
		for _, m := range version.FindAllStringSubmatch(readSource(t, name), -1) {
			if m[1] != want {
				t.Errorf("%s uses Go %s, want %s as in go.mod", name, m[1], want)
			}
		}
	}
}

package explain

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestEveryMessageIsTranslated(t *testing.T) {
	t.Parallel()
	formats := regexp.MustCompile(`[eb]\.sprintf\("([^"]+)"|e\.add\(\w+, [^,]+, (?:[\w.]+|\S+\(.*?\)), "([^"]+)"`)
	for _, name := range []string{"explain.go", "config.go", "instances.go", "permission.go", "target.go"} {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range formats.FindAllStringSubmatch(string(source), -1) {
			if format := m[1] + m[2]; chineseTranslations[format] == "" || strings.Count(chineseTranslations[format], "%") != strings.Count(format, "%") {
				t.Errorf("%s: %q is translated as %q", name, format, chineseTranslations[format])
			}
		}
	}
}

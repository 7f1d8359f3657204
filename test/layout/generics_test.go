package layout_test

import (
	"regexp"
	"strings"
	"testing"
)

// Go compiles the methods of a generic type in every package that can reach the type through
// fields. For these types, that would be a third of the server's machine code.
func TestLargeGenericTypesAreHeldThroughInterfaces(t *testing.T) {
	field := regexp.MustCompile(`(?m)^\t\w+(, \w+)* +\*(records\.Table|btree\.BTreeG|otter\.Cache)\[`)
	for name, text := range sources(t) {
		if found := field.FindSubmatch(text); found != nil && !strings.HasSuffix(name, "_test.go") {
			t.Errorf("%s has a field of type %s; use an interface, such as tables.Table or service.Cache", name, found[2])
		}
	}
}

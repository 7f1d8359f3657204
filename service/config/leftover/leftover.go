// Package leftover finds the values that Java clients keep after a return to earlier content. Spring
// does not reset a bound property whose key disappears, so only a restart undoes the addition of a key.
package leftover

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/keypaths"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/config/merge"
)

// Keys returns the keys that the clients of a config lose when they go from before to after. It omits
// names that are part of a secret for every user, so the result can be stored and sent to receivers.
func Keys(masker mask.Viewer, typ, name string, before, after merge.Content) []string {
	if merge.Encrypted(name, before, after) {
		return nil
	}
	return keypaths.Secrets{Spans: masker.SpansFor(name)}.RemovedKeys(keypaths.Format(typ, name), before.Text, after.Text)
}

// Report names removed keys and the Java clients that had them. Both lists are text of limited length.
type Report struct {
	Keys      string `json:"keys"`
	Addresses string `json:"addresses"`
}

// Find returns the report for the listeners that had the keys. It returns the zero Report if there are no
// keys, or if none of these listeners is a Java client.
func Find(keys []string, lines []listeners.Line, hadKeys func(*listeners.Line) bool) Report {
	var addresses []string
	for i := range lines {
		if l := &lines[i]; IsJava(l) && hadKeys(l) {
			addresses = append(addresses, l.IP)
		}
	}
	if len(keys) == 0 || len(addresses) == 0 {
		return Report{}
	}
	slices.SortFunc(addresses, service.CompareAddresses)
	return Report{Keys: formatList(keys), Addresses: formatList(addresses)}
}

// IsJava reports whether a listener uses the Java SDK.
func IsJava(l *listeners.Line) bool { return strings.Contains(l.Agent, "Java") }

// Warning returns r as a warning. The message has the placeholders {keys} and {addresses}.
func (r Report) Warning(key, message string) service.Warning {
	return service.Warning{
		Key: key, Params: map[string]string{"keys": r.Keys, "addresses": r.Addresses},
		Message: strings.NewReplacer("{keys}", r.Keys, "{addresses}", r.Addresses).Replace(message),
	}
}

// formatList joins the first of some sorted names, and counts the others.
func formatList(names []string) string {
	const maxNames, maxLength = 10, 120
	names = slices.Compact(slices.Clone(names))
	var shown []string
	for _, name := range names[:min(len(names), maxNames)] {
		shown = append(shown, fmt.Sprintf("%.*s", maxLength, name))
	}
	if more := len(names) - len(shown); more > 0 {
		shown = append(shown, fmt.Sprintf("… (+%d)", more))
	}
	return strings.Join(shown, ", ")
}

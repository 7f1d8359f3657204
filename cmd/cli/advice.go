package cli

import (
	"cmp"
	"errors"
	"strings"

	"github.com/pharos-registry/pharos/service"
)

// serverFlags repeats the flags that selected the server, each after a space. Without them, a
// suggested command would run against the default server.
func serverFlags(c *Call) string {
	var b strings.Builder
	for _, name := range []string{"profile", "server", "ca", "user"} {
		value := flagOrZero[string](c, name)
		if name == "server" && strings.Contains(value, "@") { // the URL may contain a password
			value = "SERVER"
		}
		if value != "" {
			b.WriteString(" --" + name + " " + service.ShellWord(value, strings.ToUpper(name)))
		}
	}
	return b.String()
}

// scopeFlags returns the flags that make a suggested command act on the server of c, in a namespace
// and an optional group. The namespace is always included, because a profile may select another one.
func scopeFlags(c *Call, namespace, group string) string {
	flags := "-n " + service.ShellWord(cmp.Or(namespace, publicNamespace), "NAMESPACE")
	if group != "" {
		flags += " -g " + service.ShellWord(group, "GROUP")
	}
	return flags + serverFlags(c)
}

// commandTarget returns the arguments that select a config in a suggested command.
func commandTarget(c *Call, s service.Subject) string {
	return service.ShellWord(subjectName(s), "GROUP/NAME") + " " + scopeFlags(c, s.Namespace, "")
}

// sameTarget returns the arguments that select the subject of c in a suggested command.
func sameTarget(c *Call) string {
	return service.ShellWord(c.Arg(0), "NAME") + " " + scopeFlags(c, c.Namespace, c.Group)
}

// noteHowToApply ends a preview that has changes by saying how to apply them. err is the result of
// the command. Rollout and DNS previews return nil even if there are changes.
func noteHowToApply(c *Call, err error) {
	hasChanges := errors.Is(err, ErrFindings) || (err == nil && (isRolloutCommand(c.command.Name) || c.command.Name == "dns import"))
	if hasChanges && c.isOn("dry-run") && isInteractiveReview(c) {
		c.Notef("To apply, run the command without --dry-run.")
	}
}

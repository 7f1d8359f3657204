package cli

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
)

// nameLookupTimeout limits how long a lookup of display names can delay a command. It leaves time
// to fail over to another node.
const nameLookupTimeout = 10 * time.Second

// intendedIDs returns the IDs, joined by "or", of the namespaces that have text as their display
// name, or as their ID in another case. It returns "" if text is an ID itself.
func intendedIDs(all []client.Namespace, text string) string {
	var ids []string
	for _, n := range all {
		if n.ID == text || isPublic(text) {
			return ""
		}
		if strings.EqualFold(n.Name, text) || strings.EqualFold(n.ID, text) {
			ids = append(ids, cmp.Or(n.ID, publicNamespace))
		}
	}
	return strings.Join(ids, " or ")
}

// namespaceInputs returns the values that the command treats as namespace IDs.
func namespaceInputs(c *Call) []string {
	inputs := append(service.Items(flagOrZero[string](c, "namespaces")), flagOrZero[string](c, "with-namespace"), flagOrZero[string](c, "from-namespace"))
	if (strings.HasPrefix(c.command.Name, "namespace ") && strings.HasPrefix(c.command.Args, "ID")) || c.command.Args == "NAMESPACE" {
		inputs = append(inputs, c.Arg(0))
	}
	if c.command.Name == "namespace diff" {
		inputs = append(inputs, c.Arg(1))
	}
	if c.flagGiven("namespace") || usesDefaultNamespace(c) {
		inputs = append(inputs, c.Namespace)
	}
	return inputs
}

// usesDefaultNamespace reports whether the namespace of the environment or the profile can affect
// the command.
func usesDefaultNamespace(c *Call) bool {
	switch noun, verb, _ := strings.Cut(c.command.Name, " "); noun {
	case "api", "bundle", "dns", "doctor", "namespace", "receiver", "token", "user":
		return false
	case "backup":
		return verb == "show" || verb == "restore"
	}
	return !c.isOn(allNamespacesFlagName)
}

// warnOfDisplayNames warns of each input that is the display name of a namespace instead of its ID.
// It returns an error only for a rejected login, which the command must not attempt a second time.
func warnOfDisplayNames(ctx context.Context, c *Call, inputs ...string) error {
	inputs = slices.DeleteFunc(slices.Clone(inputs), isPublic)
	if len(inputs) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, nameLookupTimeout)
	defer cancel()
	_, _, err := c.Client.Token(ctx)
	if errors.Is(err, client.ErrDenied) {
		return err
	}
	var all []client.Namespace
	if err == nil {
		all, _ = c.Client.Namespaces(ctx) // best effort; only used for the warning
	}
	for _, text := range slices.Compact(slices.Sorted(slices.Values(inputs))) {
		if ids := intendedIDs(all, text); ids != "" {
			c.Notef("Warning: %q is a display name, but is used as a namespace ID. Its ID is %s", text, ids)
			c.displayNames = append(c.displayNames, text)
		}
	}
	return nil
}

// noteListedNamespaces prints the display names of the namespaces in the command's tables. It
// prints to standard error, because another column would break scripts that read the last one.
func noteListedNamespaces(ctx context.Context, c *Call) {
	ids := slices.DeleteFunc(c.listedNamespaces, func(id string) bool { return isPublic(id) || id == "-" || id == "*" })
	if len(ids) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, nameLookupTimeout)
	defer cancel()
	all, _ := c.Client.Namespaces(ctx) // best effort; only used for the notes
	for _, n := range all {
		isSelfExplanatory := n.Name == "" || strings.Contains(strings.ToLower(n.Name), strings.ToLower(n.ID)) // such as prod for "Production"
		if !isSelfExplanatory && slices.Contains(ids, n.ID) {
			c.Notef("Namespace %s is named %q.", n.ID, n.Name)
		}
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		if intended := intendedIDs(all, id); intended != "" && !slices.Contains(c.displayNames, id) {
			c.Notef("No namespace has the ID %q. The namespace with that name has the ID %s.", id, intended)
		}
	}
}

// noteNamespaceIDs lists the namespaces that -n does not select by their display name.
func noteNamespaceIDs(ctx context.Context, c *Call, p profile, profileName string) {
	const limit = 10
	if createClient(c, p, "") != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, nameLookupTimeout)
	defer cancel()
	all, _ := c.Client.Namespaces(ctx) // best effort; only used for the notes
	all = slices.DeleteFunc(all, func(n client.Namespace) bool { return isPublic(n.ID) || n.Name == "" || n.Name == n.ID })
	if len(all) == 0 {
		return
	}
	c.Notef("Select these namespaces by ID, not by display name:")
	for _, n := range all[:min(len(all), limit)] {
		c.Notef("  -n %s for %q", service.ShellWord(n.ID, "ID"), n.Name)
	}
	if len(all) > limit {
		c.Notef(`  and %d more; see "pharos namespace list"`, len(all)-limit)
	}
	c.Notef(`To set a default namespace, run "pharos profile use %s -n ID".`, service.ShellWord(profileName, "PROFILE"))
}

package naming

import (
	"strings"

	"github.com/pharos-registry/pharos/service"
)

// secrets returns the fields of c that can hold credentials.
func (c *Checker) secrets() []*string { return []*string{&c.Pwd, &c.Headers} }

// Masked returns c with its password and headers replaced by [service.Masked].
func (c Checker) Masked() Checker {
	for _, secret := range c.secrets() {
		if *secret != "" {
			*secret = service.Masked
		}
	}
	return c
}

// MaskChecker masks a health check that is stored as JSON. It returns "null" if stored is invalid.
func MaskChecker(stored string) string {
	c, err := ParseChecker(stored)
	if err != nil {
		return "null"
	}
	text, _ := c.Masked().MarshalJSON() // strings and numbers always encode
	return string(text)
}

// restoreSecrets replaces each masked secret of c with the value in stored. The check must still go
// to the same place, so that a stored secret is never sent to a destination that it was not entered
// for.
func (c *Cluster) restoreSecrets(stored *Cluster) error {
	sameTarget := c.Checker.Type == stored.Checker.Type && c.Checker.Path == stored.Checker.Path &&
		c.UseInstancePort == stored.UseInstancePort && (c.UseInstancePort || c.CheckPort == stored.CheckPort)
	old := stored.Checker.secrets()
	for i, secret := range c.Checker.secrets() {
		switch {
		case !strings.Contains(*secret, service.Masked):
		case *secret == service.Masked && *old[i] != "" && sameTarget:
			*secret = *old[i]
		default:
			return service.Errorf(service.BadParam, "healthChecker contains the placeholder %s, which keeps a stored password or headers only if the "+
				"check's type, port and path do not change; send the real value", service.Masked).Because("checker_secret").At("healthChecker")
		}
	}
	return nil
}

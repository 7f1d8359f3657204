package settings

import (
	"errors"
	"fmt"
	"slices"

	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/service/auth"
)

// NoSecret is the old value of a secret that was not set. It is too short to be a secret.
const NoSecret = "none"

//nolint:gosec // the names of settings
const (
	oldClusterSecretKey = "pharos.cluster.old-secret"
	oldTokenSecretKey   = "pharos.auth.token.old-secret"
)

// OldSecretNames returns the names of the settings that hold the old value of a secret, if they are set.
func (s *Settings) OldSecretNames() (names []string) {
	if s.Cluster.OldSecret != "" {
		names = append(names, oldClusterSecretKey)
	}
	if s.Auth.OldTokenSecret != "" {
		names = append(names, oldTokenSecretKey)
	}
	return names
}

// BeforeRotation returns a copy of s in which the old values replace the cluster secret and the token secret.
// Everything that derives from a secret is derived from these settings too, and both results are accepted.
func (s *Settings) BeforeRotation() (Settings, error) {
	before := *s
	before.Cluster.Secret, before.Cluster.OldSecret = previousValue(s.Cluster.Secret, s.Cluster.OldSecret), ""
	before.Auth.TokenSecret, before.Auth.OldTokenSecret = previousValue(s.Auth.TokenSecret, s.Auth.OldTokenSecret), ""
	return before, errors.Join(s.Cluster.checkOldSecret(), s.Auth.checkOldTokenSecret())
}

func previousValue(current, old string) string {
	switch old {
	case "":
		return current
	case NoSecret:
		return ""
	default:
		return old
	}
}

func (c *Cluster) checkOldSecret() error {
	switch old := c.OldSecret; {
	case old == "":
		return nil
	case c.Secret == "" || c.Secret == old:
		return fmt.Errorf("%s is set, but pharos.cluster.secret has no new value; set the new secret, or remove %[1]s", oldClusterSecretKey)
	case old != NoSecret && (len(old) < peer.MinSecret || auth.CheckClusterSecret(old) != nil):
		return fmt.Errorf("%s is shorter than %d bytes or publicly known; set it to the previous value of pharos.cluster.secret, or to %s if there was no such value",
			oldClusterSecretKey, peer.MinSecret, NoSecret)
	default:
		return nil
	}
}

func (a *Auth) checkOldTokenSecret() error {
	switch old := a.OldTokenSecret; {
	case old == "":
		return nil
	case slices.Contains(a.publicSecrets(), tokenSecretKey): // ignoring it would rotate to a key that nobody chose
		return fmt.Errorf("%s is invalid or publicly known; to generate a new value, run: openssl rand -base64 48", tokenSecretKey)
	case previousValue(a.TokenSecret, old) == a.TokenSecret:
		return fmt.Errorf("%s is set, but %s has no new value; set the new secret, or remove %[1]s", oldTokenSecretKey, tokenSecretKey)
	case old != NoSecret && !isUsableTokenSecret(old):
		return fmt.Errorf("%s is invalid or publicly known; set it to the previous value of %s, or to %s if that value was unset or ignored",
			oldTokenSecretKey, tokenSecretKey, NoSecret)
	default:
		return nil
	}
}

package settings

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
)

// The settings that Auth.PublicSecrets can name.
const (
	tokenSecretKey = authPrefix + "plugin.nacos.token.secret.key"
	identityKey    = authPrefix + "server.identity"
)

func (a *Auth) publicSecrets() []string { return splitNames(a.PublicSecrets) }

// ignorePublicSecrets clears a token secret or a server identity that is publicly known, is a
// placeholder or is unusable, so that the server neither trusts it nor derives a key from it.
func (l *Loaded) ignorePublicSecrets() {
	a := &l.Settings.Auth
	var names []string
	if secret := a.TokenSecret; secret != "" {
		if !isUsableTokenSecret(secret) {
			a.TokenSecret = ""
			names = append(names, tokenSecretKey)
		}
	}
	if key, value := a.IdentityKey, a.IdentityValue; key+value != "" {
		if auth.CheckIdentity(key, value) != nil || isExample(value) || auth.CheckClusterSecret(value) != nil {
			a.IdentityKey, a.IdentityValue = "", ""
			names = append(names, identityKey)
		}
	}
	a.PublicSecrets = strings.Join(names, ", ")
}

// isUsableTokenSecret reports whether secret is a valid signing key that is not publicly known.
func isUsableTokenSecret(secret string) bool {
	_, err := auth.NewSigner(secret, 0)
	return err == nil && auth.CheckSecret(secret) == nil && !isPublicTokenSecret(secret)
}

// isPublicTokenSecret reports whether a secret, or the text that it encodes, is an example, a
// variation of one, or a placeholder.
func isPublicTokenSecret(secret string) bool {
	decoded, _ := base64.RawStdEncoding.DecodeString(strings.TrimRight(secret, "=")) // returns the valid part
	return isExample(secret) || isExample(string(decoded))
}

// examplePattern matches the placeholders of manuals, and the secrets that projects derive from the
// examples of Nacos by changing a few digits.
const examplePattern = `(?i)^(secretkey(0123456789){3}\d*$|thisismycustomsecretkey\d*$|\$\{|<.*>$|your[-_ ]?(nacos|auth|secret|token|identity|server|value|custom)|` +
	`(please[-_ ]?)?(change|replace)[-_ ]?(me|it|this|with)|(placeholder|accessvalue|nil|123456|(0?1234567890?)+|(nacos)+\d{0,6})$)`

// isExample reports whether text is a published value, a placeholder, or one repeated character.
func isExample(text string) bool {
	if text == "" {
		return false
	}
	digest := sha256.Sum256([]byte(text))
	isRepeated := strings.Trim(text, text[:1]+"=") == "" // apart from Base64 padding
	return isRepeated || regexp.MustCompile(examplePattern).MatchString(text) ||
		slices.Contains(publishedSecrets(), hex.EncodeToString(digest[:8]))
}

// publishedSecrets returns the first 8 bytes of the SHA-256 digest of each token secret and identity
// value that these GitHub repositories ship.
func publishedSecrets() []string {
	return []string{
		"02b1a06df413f794", // gz-yami/mall4cloud
		"525607d4cbec38c5", // gz-yami/mall4cloud
		"15ebce3541a66203", // ingot-cloud/quick-deploy
		"67b6b9c340a6db3d", // ingot-cloud/quick-deploy
		"32b7ffdba6e9d089", // fuhouyu/nacos-multiple-datasource
		"c5d54fdc7f32588c", // fuhouyu/nacos-multiple-datasource
		"265ac2c5bfe4c161", // moxi624/mogu_blog_v2
		"4652ab0ae1eed7b5", // nacos-group/nacos-docker
		"370c9681082377a5", // nacos-group/nacos-k8s
		"d5686d5ab6b63c4d", // nacos-group/nacos-k8s
	}
}

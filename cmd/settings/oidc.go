package settings

import (
	"errors"
	"time"
)

// OIDC holds the identity provider settings, used when Auth.SystemType is "oidc". Unprefixed keys
// in the field comments are under nacos.core.auth.plugin.oidc.
type OIDC struct {
	Issuer         string        // issuer-uri
	ClientID       string        // client-id
	ClientSecret   string        // client-secret (secret)
	Scope          string        // scope
	NameClaim      string        // username-claim
	RolesClaim     string        // roles-claim
	AdminRole      string        // admin-role
	KeysKept       time.Duration // jwks-cache-ttl-seconds: cache TTL of the provider's signing keys
	StrictNonce    bool          // strict-nonce-validation
	StrictAudience bool          // strict-audience-validation
	CAFile         string        // pharos.auth.oidc.ca

	Validation   string        // token-validation-method; has no effect, as in Nacos
	AutoCreate   bool          // auto-create-user; has no effect, as in Nacos
	Judge        string        // authorization-endpoint: external authorization service; unsupported, must be empty
	JudgeTimeout time.Duration // authorization-timeout-ms: timeout of that service; has no effect
}

const oidcPrefix = "nacos.core.auth.plugin.oidc."

func defaultOIDC() OIDC {
	return OIDC{
		Scope: "openid profile email", NameClaim: "preferred_username", RolesClaim: "roles", AdminRole: "nacos-admin", KeysKept: time.Hour,
		StrictNonce: true, StrictAudience: true, Validation: "jwt", AutoCreate: true, JudgeTimeout: 5 * time.Second,
	}
}

func (o *OIDC) keys() []settingDef {
	const year = 365 * 24 * time.Hour
	all := []settingDef{
		{name: "issuer-uri", doc: "Issuer URL of the OpenID Connect provider. It must match the `iss` claim in the provider's tokens.", value: webURL(&o.Issuer)},
		{name: "client-id", doc: "Client ID under which Pharos is registered with the OpenID Connect provider.", value: text(&o.ClientID)},
		{name: "client-secret", secret: true, doc: "Client secret that the OpenID Connect provider issued for Pharos. Leave it empty for a public client.", value: text(&o.ClientSecret)},
		{name: "scope", doc: "OAuth scopes to request at login, separated by spaces.", value: nonEmptyText(&o.Scope)},
		{name: "username-claim", doc: "Name or dot-separated path of the username claim. If the claim is missing, Pharos tries `preferred_username`, `email` and `sub`, in that order.", value: nonEmptyText(&o.NameClaim)},
		{name: "roles-claim", doc: "Name or dot-separated path of the claim that lists the user's roles, such as `resource_access.pharos.roles`. Pharos treats these roles as groups.", value: nonEmptyText(&o.RolesClaim)},
		{name: "admin-role", doc: "Provider role that makes a user a Pharos administrator.", value: nonEmptyText(&o.AdminRole)},
		{name: "jwks-cache-ttl-seconds", doc: "How long Pharos caches the provider's signing keys, in seconds. A revoked key is accepted until the cache is refreshed. New keys are fetched immediately.", value: seconds(&o.KeysKept, time.Second, year)},
		{name: "strict-nonce-validation", doc: "Reject ID tokens that have no nonce.", value: boolean(&o.StrictNonce)},
		{name: "strict-audience-validation", doc: "Reject API requests with a provider token that was issued for another application.", value: boolean(&o.StrictAudience)},
		{name: "token-validation-method", inert: true, doc: "Like Nacos, Pharos always validates provider tokens as JWTs.", value: nonEmptyText(&o.Validation)},
		{name: "auto-create-user", inert: true, doc: "Pharos always creates a user at first login, without any permissions.", value: boolean(&o.AutoCreate)},
		{name: "authorization-endpoint", masked: true, doc: "Must be empty. Pharos authorizes requests by role and does not support an external authorization service.", value: text(&o.Judge)},
		{name: "authorization-timeout-ms", inert: true, doc: "Pharos does not support an external authorization service.", value: millis(&o.JudgeTimeout, time.Millisecond, year)},
	}
	for i := range all {
		k := &all[i]
		k.aliases = []string{"nacos.plugin.auth.oidc." + k.name} // the Nacos 3.3 name
		k.name = oidcPrefix + k.name
		k.oidcOnly = true
	}
	return append(all, settingDef{name: "pharos.auth.oidc.ca", doc: "PEM file of CA certificates to trust for the OpenID Connect provider, in addition to the system CAs.", value: text(&o.CAFile)})
}

// validate rejects an incomplete OIDC configuration, and an external authorization endpoint, whose
// decisions would be ignored. It checks nothing unless SystemType is "oidc".
func (a *Auth) validate() error {
	switch o := &a.OIDC; {
	case a.SystemType != "oidc":
		return nil
	case o.Issuer == "" || o.ClientID == "":
		return errors.New("nacos.core.auth.system.type=oidc requires both " + oidcPrefix + "issuer-uri and " + oidcPrefix + "client-id")
	case o.Judge != "":
		return errors.New(oidcPrefix + "authorization-endpoint is set, but Pharos does not support external authorization services; " +
			"remove the setting and assign Pharos roles to the provider's groups instead (see docs/sso.md)")
	}
	return nil
}

package settings

import "time"

// AuthMode determines how unauthorized requests are handled.
type AuthMode string

// The authorization modes.
const (
	AuthOff     AuthMode = "off"     // allow unauthorized requests, but count them
	AuthObserve AuthMode = "observe" // allow unauthorized requests, but log and count them
	AuthLocal   AuthMode = "local"   // serve only this machine until an administrator exists, and then enforce; no setting selects it
	AuthEnforce AuthMode = "enforce" // deny unauthorized requests
)

// Auth holds the authentication and authorization settings.
type Auth struct {
	SystemType string // nacos.core.auth.system.type: "nacos", "ldap" or "oidc"
	Mode       string // pharos.auth.mode: "", "off", "observe" or "enforce"; Client returns the effective mode
	Enabled    Choice // nacos.core.auth.enabled: applies to SDK requests
	Admin      Choice // nacos.core.auth.admin.enabled: applies to the admin API (Nacos 3)
	Console    Choice // nacos.core.auth.console.enabled: applies to the console API (Nacos 3)
	Caching    bool   // nacos.core.auth.caching.enabled; has no effect

	IdentityKey   string   // nacos.core.auth.server.identity.key: header by which Nacos servers identify themselves
	IdentityValue string   // nacos.core.auth.server.identity.value (secret)
	AgentWhite    bool     // nacos.core.auth.enable.userAgentAuthWhite; ignored, as a User-Agent can be forged
	IgnoreURLs    []string // nacos.security.ignore.urls; ignored with a warning

	TokenSecret string        // nacos.core.auth.plugin.nacos.token.secret.key (secret): Base64; derived or generated if empty
	TokenExpire time.Duration // nacos.core.auth.plugin.nacos.token.expire.seconds
	TokenCache  bool          // nacos.core.auth.plugin.nacos.token.cache.enable; has no effect

	OldTokenSecret string // pharos.auth.token.old-secret (secret): the previous TokenSecret or NoSecret, during a rotation

	// PublicSecrets lists the token secret and the server identity, separated by a comma, if Load
	// cleared them because their values are publicly known or unusable.
	PublicSecrets string

	MaxTokenLifetime time.Duration // pharos.auth.token.max-lifetime: applies to named tokens

	AdminPassword string // pharos.auth.admin.password (secret): the first administrator's password
	LDAP          LDAP
	OIDC          OIDC
	Audit         Audit
}

// LDAP holds the settings for LDAP authentication, used when Auth.SystemType is "ldap".
type LDAP struct {
	URL           string        // nacos.core.auth.ldap.url
	BaseDC        string        // nacos.core.auth.ldap.basedc
	Timeout       time.Duration // nacos.core.auth.ldap.timeout
	UserDN        string        // nacos.core.auth.ldap.userDn: the bind account for searches
	Password      string        // nacos.core.auth.ldap.password (secret): the bind account's password
	FilterPrefix  string        // nacos.core.auth.ldap.filter.prefix: the attribute that holds the user's name
	CaseSensitive bool          // nacos.core.auth.ldap.case.sensitive
	IgnorePartial bool          // nacos.core.auth.ldap.ignore.partial.result.exception; has no effect
	InsecureTLS   bool          // pharos.auth.ldap.insecure: accept any certificate, as Nacos does
	CAFile        string        // pharos.auth.ldap.ca: CA certificates for ldaps://

	GroupAttribute string // pharos.auth.ldap.group.attribute
	GroupFilter    string // pharos.auth.ldap.group.filter
	GroupBase      string // pharos.auth.ldap.group.base
	AdminGroup     string // pharos.auth.ldap.group.admin
}

// Audit holds the settings of the audit log, which records administrative writes and denied
// requests.
type Audit struct {
	File     string // pharos.audit.file; defaults to audit.log in the data directory
	MaxSize  int64  // pharos.audit.max-size: bytes before the file is rotated
	MaxTotal int64  // pharos.audit.max-total: bytes of each log's rotated files
}

// maxTokenLifetime is the default and the highest value of pharos.auth.token.max-lifetime.
const maxTokenLifetime = 3650 * 24 * time.Hour

func defaultAuth() Auth {
	return Auth{
		SystemType: "nacos", Caching: true, TokenExpire: 5 * time.Hour, MaxTokenLifetime: maxTokenLifetime,
		LDAP: LDAP{
			URL: "ldap://localhost:389", BaseDC: "dc=example,dc=org", Timeout: 3 * time.Second,
			UserDN: "cn=admin,dc=example,dc=org", Password: "password", FilterPrefix: "uid", CaseSensitive: true, GroupAttribute: "memberOf",
		},
		OIDC:  defaultOIDC(),
		Audit: Audit{MaxSize: 100 << 20, MaxTotal: 1 << 30},
	}
}

// Client returns the authorization mode of the SDK APIs. Mode takes precedence. If Mode is unset,
// nacos.core.auth.enabled selects off or enforce, as in Nacos. If both are unset, the mode is
// AuthLocal.
func (a Auth) Client() AuthMode {
	switch {
	case a.Mode != "":
		return AuthMode(a.Mode)
	case a.Enabled == Yes:
		return AuthEnforce
	case a.Enabled == No:
		return AuthOff
	default:
		return AuthLocal
	}
}

// IsOpen reports whether the settings let clients on other machines in without a login.
func (a Auth) IsOpen() bool { return a.Client() == AuthOff || a.Client() == AuthObserve }

// Management returns AuthOff if neither the admin API nor the console API ever requires a login,
// and AuthEnforce otherwise.
func (a Auth) Management() AuthMode {
	if a.AdminAPI() == AuthOff && a.ConsoleAPI() == AuthOff {
		return AuthOff
	}
	return AuthEnforce
}

// AdminAPI returns the configured authorization mode of the admin API. The guard treats
// AuthObserve as AuthLocal there.
func (a Auth) AdminAPI() AuthMode { return a.apiMode(a.Admin, a.Console) }

// ConsoleAPI returns the configured authorization mode of the console API. The guard treats
// AuthObserve as AuthLocal there.
func (a Auth) ConsoleAPI() AuthMode { return a.apiMode(a.Console, a.Admin) }

// apiMode returns the mode selected by an API's own setting. If own is unset, it returns
// AuthEnforce if the other API's setting is true, or if Enabled is true and the client mode is
// AuthObserve. Otherwise it returns the client mode.
func (a Auth) apiMode(own, other Choice) AuthMode {
	switch {
	case own != Unsaid:
		return own.mode()
	case other == Yes, a.Enabled == Yes && a.Client() == AuthObserve:
		return AuthEnforce
	default:
		return a.Client()
	}
}

func (a *Auth) keys() []settingDef {
	const p, token = "nacos.core.auth.", "nacos.core.auth.plugin.nacos.token." //nolint:gosec // the names of settings
	return []settingDef{
		{name: p + "system.type", env: []string{"NACOS_AUTH_SYSTEM_TYPE"}, doc: "Source of users in addition to local accounts: `nacos` (none), `ldap` (an LDAP directory) or `oidc` (an OpenID Connect provider).", value: oneOf(&a.SystemType, "nacos", "ldap", "oidc")},
		{name: "pharos.auth.mode", doc: "Authorization mode for client requests. `enforce` denies unauthorized requests. `observe` allows them, but logs and counts them. `off` only counts them, and also opens management. If unset, `nacos.core.auth.enabled` selects the mode.", value: oneOf(&a.Mode, "", string(AuthOff), string(AuthObserve), string(AuthEnforce))},
		{name: p + "enabled", env: []string{"NACOS_AUTH_ENABLE"}, doc: "Require clients to authenticate. `true` denies unauthorized requests. `false` allows all requests, except those that change accounts or handle credentials. `pharos.auth.mode` takes precedence. If both are unset, the server serves only its own machine until it has an administrator, and then requires every caller to log in. A cluster or a server with an external database requires one of the two.", value: choice(&a.Enabled)},
		{name: p + "admin.enabled", env: []string{"NACOS_AUTH_ADMIN_ENABLE"}, doc: "Require authentication for the admin API. If unset, authentication is required when `nacos.core.auth.enabled` or `nacos.core.auth.console.enabled` is `true`. It is also required once an administrator exists, unless the authorization mode is `off`, which `nacos.core.auth.enabled=false` selects if `pharos.auth.mode` is unset.", value: choice(&a.Admin)},
		{name: p + "console.enabled", env: []string{"NACOS_AUTH_CONSOLE_ENABLE"}, doc: "Require authentication for the console API. If unset, authentication is required when `nacos.core.auth.enabled` or `nacos.core.auth.admin.enabled` is `true`. It is also required once an administrator exists, unless the authorization mode is `off`, which `nacos.core.auth.enabled=false` selects if `pharos.auth.mode` is unset.", value: choice(&a.Console)},
		{name: p + "caching.enabled", inert: true, env: []string{"NACOS_AUTH_CACHE_ENABLE"}, doc: "Pharos always reads users and roles from memory and keeps them up to date.", value: boolean(&a.Caching)},
		{name: p + "server.identity.key", env: []string{"NACOS_AUTH_IDENTITY_KEY"}, doc: "Name of the server identity header. Requests that send this header with the value of `nacos.core.auth.server.identity.value` bypass authorization.", value: text(&a.IdentityKey)},
		{name: p + "server.identity.value", env: []string{"NACOS_AUTH_IDENTITY_VALUE"}, secret: true, doc: "Secret value of the server identity header. A publicly known value is ignored. Nodes also use it to authenticate each other if `pharos.cluster.secret` is unset.", value: text(&a.IdentityValue)},
		{name: p + "enable.userAgentAuthWhite", inert: true, env: []string{"NACOS_AUTH_USER_AGENT_AUTH_WHITE_ENABLE"}, doc: "Pharos never skips authorization based on the `User-Agent` header.", value: boolean(&a.AgentWhite)},
		{name: "nacos.security.ignore.urls", inert: true, env: []string{"NACOS_SECURITY_IGNORE_URLS"}, doc: "The set of endpoints that need no authentication is fixed.", value: list(&a.IgnoreURLs)},
		{
			name: token + "secret.key", aliases: []string{p + "default.token.secret.key"}, env: []string{"NACOS_AUTH_TOKEN"}, secret: true,
			doc: "Base64-encoded key of at least 32 bytes for signing login tokens. If it is empty, publicly known or invalid, Pharos derives the key from the cluster secret. Without a cluster secret, it generates a key in the data directory.", value: text(&a.TokenSecret),
		},
		{name: oldTokenSecretKey, secret: true, doc: "Previous value of the token secret, or `none` if it was unset. During a rotation, the server also accepts the login tokens that were signed with this value.", value: text(&a.OldTokenSecret)},
		{
			name: token + "expire.seconds", aliases: []string{p + "default.token.expire.seconds"}, env: []string{"NACOS_AUTH_TOKEN_EXPIRE_SECONDS"},
			doc: "Lifetime of a login token, in seconds.", value: seconds(&a.TokenExpire, time.Second, 10*365*24*time.Hour),
		},
		{name: token + "cache.enable", inert: true, doc: "Pharos always caches verified tokens.", value: boolean(&a.TokenCache)},
		{
			name: "pharos.auth.token.max-lifetime", doc: "Maximum lifetime of a named token, in seconds or as a duration such as `720h`. The limit also applies to existing tokens, counted from their creation.",
			value: seconds(&a.MaxTokenLifetime, time.Second, maxTokenLifetime),
		},
		{name: "pharos.auth.admin.password", env: []string{"NACOS_AUTH_ADMIN_PASSWORD"}, secret: true, doc: "Password of the first administrator: `nacos`, or `admin` if `nacos` has the public password or is disabled. Ignored once an administrator can log in, and if the value is `nacos`. Any other existing user `nacos` becomes the administrator only if this is its password. To replace a lost password, run `pharos storage reset-password`.", value: text(&a.AdminPassword)},
		{name: "pharos.audit.file", doc: "Path of the audit log. Defaults to `audit.log` in the data directory.", value: text(&a.Audit.File)},
		{name: "pharos.audit.max-size", doc: "Size at which the audit log is rotated.", value: size(&a.Audit.MaxSize, 1<<20, 1<<40)},
		{name: "pharos.audit.max-total", doc: "Maximum total size of the rotated audit files, for changes and for denials separately. With the defaults, all audit files use up to 2.2 GB. The oldest files are deleted first.", value: size(&a.Audit.MaxTotal, 1<<20, 1<<50)},
	}
}

func (l *LDAP) keys() []settingDef {
	const p = "nacos.core.auth.ldap."
	return []settingDef{
		{name: p + "url", doc: "URL of the LDAP server, in the form `ldap://host:port` or `ldaps://host:port`.", value: ldapURL(&l.URL)},
		{name: p + "basedc", doc: "Base DN under which Pharos searches for users.", value: nonEmptyText(&l.BaseDC)},
		{name: p + "timeout", doc: "Timeout for LDAP requests, in milliseconds.", value: millis(&l.Timeout, time.Millisecond, time.Minute)},
		{name: p + "userDn", exact: true, doc: "DN of the bind account that Pharos uses to search the directory. As in Nacos, the setting name must be spelled with a capital `D`.", value: nonEmptyText(&l.UserDN)},
		{name: p + "password", secret: true, doc: "Password of the LDAP bind account.", value: text(&l.Password)},
		{name: p + "filter.prefix", doc: "LDAP attribute that contains the username.", value: nonEmptyText(&l.FilterPrefix)},
		{name: p + "case.sensitive", doc: "Treat LDAP usernames as case-sensitive. If `false`, Pharos converts usernames to lowercase at login.", value: boolean(&l.CaseSensitive)},
		{name: p + "ignore.partial.result.exception", inert: true, doc: "In Nacos, it ignores referrals in LDAP search results.", value: boolean(&l.IgnorePartial)},
		{name: "pharos.auth.ldap.insecure", doc: "Skip verification of the LDAP server's TLS certificate.", value: boolean(&l.InsecureTLS)},
		{name: "pharos.auth.ldap.ca", doc: "PEM file of CA certificates to trust for `ldaps://` connections. Defaults to the system CAs.", value: text(&l.CAFile)},
		{name: "pharos.auth.ldap.group.attribute", doc: "LDAP attribute of a user that lists the DNs of the user's groups. If empty, no attribute is read.", value: text(&l.GroupAttribute)},
		{name: "pharos.auth.ldap.group.filter", doc: "LDAP search filter that finds a user's groups, such as `(member={dn})` or `(memberUid={user})`. If empty, Pharos does not search for groups.", value: text(&l.GroupFilter)},
		{name: "pharos.auth.ldap.group.base", doc: "Base DN of the LDAP groups that Pharos uses. Groups outside it are ignored. If empty, all groups are used.", value: text(&l.GroupBase)},
		{name: "pharos.auth.ldap.group.admin", doc: "DN of the LDAP group whose members are Pharos administrators.", value: text(&l.AdminGroup)},
	}
}

package client

import (
	"net/http"
	"strings"
)

// Denial says why the server did not accept a caller's credentials. The server sends it in a header, because
// the responses of Nacos endpoints have no field for a key.
type Denial string

// The values of Denial.
const (
	DenialAlwaysLogin    Denial = "always_login"    // the operation requires a login even if others do not
	DenialPublicPassword Denial = "public_password" // the user has the public default password of Nacos
	DenialTokenEnded     Denial = "token_ended"     // the named token has expired
	DenialSetupCode      Denial = "setup"           // creating the first administrator requires the setup code
)

// denialOf returns the cause of an error response with the message msg, and the description of a
// missing permission. Either may be empty.
func denialOf(resp *http.Response, msg string) (d Denial, missing string) {
	missing = unescapeHeader(resp.Header.Get("Pharos-Denied"))
	d = Denial(resp.Header.Get("Pharos-Denial-Key"))
	if d != "" {
		return d, missing
	}
	// For 0.9.0: its servers send no key, so the rest of this function matches the texts of that release.
	if resp.StatusCode != http.StatusForbidden && resp.StatusCode != http.StatusUnauthorized {
		return "", missing
	}
	if strings.HasPrefix(missing, "Login required.") { // advice for scripts, which does not apply to this client
		missing = ""
	}
	switch {
	case strings.HasPrefix(msg, "user nacos has the public default password"):
		d = DenialPublicPassword
	case strings.HasSuffix(msg, "or create the first administrator if none exists"):
		d = DenialAlwaysLogin
	case strings.HasSuffix(msg, "; pass it in the code parameter"):
		d = DenialSetupCode
	}
	return d, missing
}

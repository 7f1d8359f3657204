package alarm

import (
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// tokenExpires is the condition of a named token that is in use, and ends soon or has ended.
const tokenExpires = "token_expires"

// ExpiringTokens returns a finding for each token that is about to end while it is in use.
func ExpiringTokens(tokens []auth.NamedToken) (all []Finding) {
	for i := range tokens {
		if t := &tokens[i]; t.Expiring {
			all = append(all, Found(tokenExpires, service.Subject{Kind: subjectToken, Name: t.Principal()},
				"token", t.Name, "user", t.Maker, "until", formatTime(t.Expires, time.UTC), "tokenArgs", t.CommandArgs()))
		}
	}
	return all
}

package alarm

import (
	"net/url"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
)

// tokenRejected is the condition of clients that keep sending a rejected access token.
const tokenRejected = "token_rejected"

// maxNamedClients limits the clients that the alarm names.
const maxNamedClients = 20

// findRejectedTokens reports the clients of Options.RejectedTokens. One alarm names the clients of all nodes.
func (s *Service) findRejectedTokens() []Finding {
	names := s.o.RejectedTokens()
	if len(names) == 0 {
		return nil
	}
	// The subject is shared with AccessDenied, so that Overview shows one incident.
	return []Finding{{Cause: Cause{tokenRejected, service.Subject{Kind: AccessDenied}}, Params: clientParams(names)}}
}

const clientSeparator = ", "

// clientParams returns template parameters that list the first distinct names, followed by "…" if
// there are more.
func clientParams(names []string) string {
	for i, name := range names {
		names[i] = strings.ReplaceAll(oneLine(name), ",", " ")
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) > maxNamedClients {
		names = append(names[:maxNamedClients], "…")
	}
	return url.Values{"clients": {strings.Join(names, clientSeparator)}}.Encode()
}

// mergeClientParams combines two results of clientParams.
func mergeClientParams(a, b string) string {
	params, _ := url.ParseQuery(a + "&" + b) // both were encoded by clientParams
	return clientParams(strings.Split(strings.Join(params["clients"], clientSeparator), clientSeparator))
}

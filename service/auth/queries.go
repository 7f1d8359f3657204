package auth

import (
	"github.com/pharos-registry/pharos/service/auth/internal/policy"
	"github.com/pharos-registry/pharos/service/base/peers"
)

// peerQueries are the queries that the Service sends to the other nodes.
type peerQueries struct {
	sdkAccounts  *peers.Query[struct{}, []string]
	guesses      *peers.Query[policy.Guesses, policy.Guesses]
	passwordUses *peers.Query[string, []peerUse]
	accountUses  *peers.Query[[]string, map[string]*accountUses]
	catchUp      *peers.Query[struct{}, bool]
	setupCode    *peers.Query[setupCodeDigest, bool]
}

func (s *Service) declareQueries(nodes *peers.Nodes) {
	s.queries = peerQueries{
		sdkAccounts:  peers.NewQuery(nodes, querySDKAccounts, s.localSDKAccounts),
		guesses:      peers.NewQuery(nodes, queryGuesses, s.policy.Merge),
		passwordUses: peers.NewQuery(nodes, queryPasswordUses, s.localPasswordUses),
		accountUses:  peers.NewQuery(nodes, queryAccountUses, s.localUses).WithTimeout(usesTimeout),
		catchUp:      peers.NewQuery(nodes, queryCatchUp, s.catchUp),
		setupCode:    peers.NewQuery(nodes, rpcSetupCode, s.holdsSetupCode),
	}
}

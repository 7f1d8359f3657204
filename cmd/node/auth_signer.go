package node

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/node/internal/keyhistory"
	"github.com/pharos-registry/pharos/cmd/node/internal/tokenkey"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/auth"
)

const tokenKeyFile = "token.key"

// openSigner returns the signer of login tokens, whose keys come from the key history. If one of them is
// the generated key, the nodes of a cluster share it.
func openSigner(p *clusterPart) (*auth.Signer, error) {
	history, signer := p.env.inputs.keyHistory, auth.NewPendingSigner(p.env.settings.Auth.TokenExpire)
	if err := history.Attach(signer); err != nil || !history.UsesGenerated() {
		return signer, err
	}
	if p.peer != nil {
		return signer, shareTokenKey(p, history.SetGenerated)
	}
	secret, err := auth.SecretFile(tokenKeyPath(&p.env.settings))
	if err != nil {
		return nil, err
	}
	return signer, history.SetGenerated(secret)
}

// shareTokenKey passes the cluster's key to apply as soon as this node has it, and after each change. The
// node is not ready before that.
func shareTokenKey(p *clusterPart, apply func(secret string) error) error {
	key, err := tokenkey.Share(tokenkey.Options{
		Peer: p.peer, Members: p.members, Raft: p.raft, Log: p.env.log, File: tokenKeyPath(&p.env.settings),
		Apply: apply, IsFirstStandby: p.recovery.IsFirstStandby,
	})
	if err != nil {
		return err
	}
	p.env.clusterLoops = append(p.env.clusterLoops, key.Run)
	p.env.warmUpHooks = append(p.env.warmUpHooks, key.Await)
	return nil
}

func tokenKeyPath(set *settings.Settings) string {
	return filepath.Join(set.Data.Dir, datadir.Secrets, tokenKeyFile)
}

// chooseTokenKey returns the key that signs tokens, and its source. It prefers the configured key, then a key
// derived from the cluster secret, and then the generated key, for which secret is empty.
func chooseTokenKey(set *settings.Settings, method peering.AuthMethod) (secret string, _ keyhistory.Source, err error) {
	if s := set.Auth.TokenSecret; s != "" {
		if err := auth.CheckSecret(s); err != nil {
			return "", "", err
		}
		return s, keyhistory.Configured, checkTokenKey(s)
	}
	shared := set.Cluster.Secret
	if method == peering.ByCertificate || method == peering.BySecret {
		if shared, err = peering.ClusterSecret(*set); err != nil {
			return "", "", err
		}
		if shared == "" { // the nodes use mutual TLS instead of a secret
			return "", "", errors.New("all nodes of a cluster must sign tokens with the same key: " +
				"set nacos.core.auth.plugin.nacos.token.secret.key or pharos.cluster.secret to the same value on every node; " +
				"if the nodes have used a generated key, only pharos.cluster.secret keeps its login tokens valid")
		}
	}
	if shared != "" {
		secret, err = auth.DerivedSecret(shared)
		return secret, keyhistory.Derived, err
	}
	generated, err := peekSecretFile(tokenKeyPath(set))
	if err != nil {
		return "", "", err
	}
	return "", keyhistory.Generated, checkTokenKey(generated)
}

// chooseOldTokenKey returns the key that signed tokens before a rotation, or nil if the rotation does not
// replace current, which is a result of chooseTokenKey.
func chooseOldTokenKey(set *settings.Settings, oldMethod peering.AuthMethod, current string) (*keyhistory.OldKey, error) {
	before, err := set.BeforeRotation()
	if err != nil {
		return nil, err
	}
	secret, source, err := chooseTokenKey(&before, oldMethod)
	switch {
	case err != nil || secret == current:
		return nil, err
	case current == "":
		return nil, errors.New("pharos.auth.token.old-secret is set, but there is no new key: set a token secret or a cluster secret, or remove pharos.auth.token.old-secret")
	default:
		return &keyhistory.OldKey{Secret: secret, Generated: source == keyhistory.Generated}, nil
	}
}

func checkTokenKey(secret string) error {
	if _, err := auth.NewSigner(secret, 0); err != nil {
		return fmt.Errorf("nacos.core.auth.plugin.nacos.token.secret.key: %w; leave it empty to generate a key automatically", err)
	}
	return nil
}

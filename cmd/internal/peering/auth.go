package peering

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peerkeys"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/auth"
)

// ErrNoSecret is returned if the nodes need a shared secret, and none is set.
var ErrNoSecret = errors.New("cluster mode requires a shared secret if several nodes use embedded storage: " +
	"set pharos.cluster.secret or PHAROS_CLUSTER_SECRET to the same value on every node; to generate a secret, run: openssl rand -base64 32")

// AuthMethod is how the nodes of a cluster authenticate each other. Its value appears in the log.
type AuthMethod string

// The methods, in order of preference.
const (
	ByCertificate AuthMethod = "certificates"
	BySecret      AuthMethod = "cluster secret"
	ByDatabase    AuthMethod = "keys in the external database"
	Alone         AuthMethod = "none; no other node can join"
)

// Auth is the result of ChooseAuth.
type Auth struct {
	Method      AuthMethod
	Credentials peer.Credentials // zero if the method uses the node's key; see WithNodeKey
	OldMethod   AuthMethod       // the method before a rotation of the cluster secret; otherwise equal to Method
}

// UsesDatabase reports whether this node trusts the keys in the external database, because the cluster
// has no secret or is moving to one.
func (a *Auth) UsesDatabase() bool { return a.Method == ByDatabase || a.OldMethod == ByDatabase }

// WithNodeKey returns the complete credentials of a node for which UsesNodeKey or UsesDatabase is true.
func (a *Auth) WithNodeKey(keys *peerkeys.Ring) (peer.Credentials, error) {
	credentials, err := keys.Credentials()
	if err != nil || a.UsesNodeKey() {
		return credentials, err
	}
	return a.Credentials.WithFallback(credentials), nil
}

// UsesNodeKey reports whether the nodes share no secret, so that each has a key of its own.
func (a *Auth) UsesNodeKey() bool { return a.Method == ByDatabase || a.Method == Alone }

// ChooseAuth decides how the nodes authenticate each other, or returns the error that stops
// startup. It writes nothing. In order of preference, the nodes use certificates, the cluster secret,
// a server identity that is strong enough to be that secret, or the external database. A cluster of
// one needs none of these. During a rotation, the credentials of the old settings are accepted too.
func ChooseAuth(ctx context.Context, set *settings.Settings) (Auth, error) {
	before, err := set.BeforeRotation()
	if err != nil {
		return Auth{}, err
	}
	a, err := chooseMethod(ctx, set)
	a.OldMethod = a.Method
	if err != nil || a.Method != BySecret || set.Cluster.OldSecret == "" {
		return a, err
	}
	old, _ := chooseMethod(ctx, &before) // an error means that these settings admitted no other node
	a.OldMethod = cmp.Or(old.Method, Alone)
	if old.Method == BySecret {
		a.Credentials = a.Credentials.WithFallback(old.Credentials)
	}
	return a, nil
}

func chooseMethod(ctx context.Context, set *settings.Settings) (Auth, error) {
	if t := set.Cluster.TLS; t.Enabled || t.CertFile != "" {
		credentials, err := mutualTLSCredentials(t)
		return Auth{Method: ByCertificate, Credentials: credentials}, err
	}
	secret, err := ClusterSecret(*set)
	switch {
	case secret != "":
		credentials, err := peer.SharedSecret(secret)
		return Auth{Method: BySecret, Credentials: credentials}, err
	case set.Cluster.Secret != "":
		return Auth{}, err
	case set.Storage.External():
		return Auth{Method: ByDatabase}, nil
	case IsOnlyMember(ctx, set):
		return Auth{Method: Alone}, nil
	default:
		return Auth{}, cmp.Or(err, ErrNoSecret)
	}
}

// ClusterSecret returns the secret that cluster nodes share. It falls back to the Nacos server
// identity, and returns "" if neither is configured.
func ClusterSecret(set settings.Settings) (string, error) {
	if s := set.Cluster.Secret; s != "" {
		if err := auth.CheckClusterSecret(s); err != nil {
			return "", fmt.Errorf("pharos.cluster.secret: %w; to generate a secret, run: openssl rand -base64 32", err)
		}
		if len(s) < peer.MinSecret {
			return "", fmt.Errorf("pharos.cluster.secret: %w", peer.ErrWeakSecret)
		}
		return s, nil
	}
	key, value := set.Auth.IdentityKey, set.Auth.IdentityValue
	if err := auth.CheckIdentity(key, value); err != nil || key == "" {
		return "", err
	}
	if err := auth.CheckClusterSecret(value); err != nil {
		return "", fmt.Errorf("nacos.core.auth.server.identity.value: %w; change this value or set pharos.cluster.secret", err)
	}
	if len(value) < peer.MinSecret {
		return "", fmt.Errorf("%w: pharos.cluster.secret is not set, so nacos.core.auth.server.identity.value is used instead; set pharos.cluster.secret", peer.ErrWeakSecret)
	}
	return key + "\n" + value, nil
}

// IsOnlyMember reports whether an operator has listed exactly one member, and no other node has
// joined. A list from DNS or an address server does not count, because it may still be incomplete.
func IsOnlyMember(ctx context.Context, set *settings.Settings) bool {
	src, join, err := MemberSource(*set)
	if err != nil || len(join) > 0 || !src.Decides() {
		return false
	}
	listed, listErr := src.Load(ctx)
	joined, err := cluster.Known(filepath.Join(set.Data.Dir, datadir.Roster))
	return listErr == nil && err == nil && len(slices.Compact(slices.Sorted(slices.Values(slices.Concat(listed, joined))))) == 1
}

func mutualTLSCredentials(t settings.PeerTLS) (peer.Credentials, error) {
	if t.CertFile == "" || t.KeyFile == "" || t.CAFile == "" {
		return peer.Credentials{}, errors.New("nacos.remote.peer.rpc.tls: mutual TLS between nodes requires certChainFile, certPrivateKey and trustCollectionCertFile; " +
			"set all three, or remove these settings and set pharos.cluster.secret")
	}
	pair, err := tls.LoadX509KeyPair(t.CertFile, t.KeyFile)
	if err != nil {
		return peer.Credentials{}, fmt.Errorf("nacos.remote.peer.rpc.tls: %w", err)
	}
	b, err := os.ReadFile(t.CAFile)
	if err != nil {
		return peer.Credentials{}, fmt.Errorf("nacos.remote.peer.rpc.tls.trustCollectionCertFile: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(b) {
		return peer.Credentials{}, fmt.Errorf("nacos.remote.peer.rpc.tls.trustCollectionCertFile: no PEM certificate found in %s", t.CAFile)
	}
	return peer.MutualTLS(pair, pool)
}

// ExchangeThrough exchanges the key of the node at addr through the external database.
func ExchangeThrough(db *persistence.External, addr string) peerkeys.Exchange {
	return func(ctx context.Context, key string) ([]string, error) { return db.ExchangePeerKeys(ctx, key, addr) }
}

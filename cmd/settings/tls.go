package settings

// TLS holds the TLS settings of the HTTP and gRPC listeners.
type TLS struct {
	Enabled    bool   // pharos.tls.enabled: enables TLS for both HTTP and gRPC
	GRPC       bool   // nacos.remote.server.rpc.tls.enableTls: enables TLS for gRPC only
	CertFile   string // certChainFile: PEM; generated in the data directory if empty
	KeyFile    string // certPrivateKey: PEM
	KeyPass    string // certPrivateKeyPassword (secret); unsupported, so TLS fails to start if it is set
	ClientCA   string // trustCollectionCertFile: PEM CA certificates for verifying clients
	ClientCert bool   // mutualAuthEnable: require a client certificate
	AlsoPlain  bool   // compatibility: gRPC also accepts plaintext, as in Nacos
}

// PeerTLS holds the certificate settings for traffic between nodes.
type PeerTLS struct {
	Enabled  bool   // nacos.remote.peer.rpc.tls.enableTls
	CertFile string // nacos.remote.peer.rpc.tls.certChainFile
	KeyFile  string // nacos.remote.peer.rpc.tls.certPrivateKey
	CAFile   string // nacos.remote.peer.rpc.tls.trustCollectionCertFile: CA certificates for verifying peers
}

const (
	tlsKey          = "pharos.tls.enabled"
	tlsAlsoPlainKey = "nacos.remote.server.rpc.tls.compatibility"
)

func defaultTLS() TLS { return TLS{AlsoPlain: true} }

// applyTLSDefault makes gRPC require TLS if pharos.tls.enabled is true, unless the compatibility
// setting is given. The alias server.ssl.enabled does not, because SDKs of a Nacos server with that
// setting use plaintext gRPC.
func (l *Loaded) applyTLSDefault(r *sourceReader) {
	t := &l.Settings.TLS
	if !t.Enabled || l.source(tlsAlsoPlainKey) != sourceDefault {
		return
	}
	var byOwnName bool
	own := settingDef{name: tlsKey, value: boolean(&byOwnName)}
	if e, found, err := r.withoutAliasFlag(tlsKey).lookup(own); found && err == nil && own.value.Set(e.value) == nil {
		t.AlsoPlain = !byOwnName
	}
}

func (t *TLS) keys() []settingDef {
	const p = "nacos.remote.server.rpc.tls."
	return []settingDef{
		{name: tlsKey, aliases: []string{"server.ssl.enabled"}, doc: "Enable TLS on the HTTP, console and gRPC ports. The gRPC port then rejects plaintext, unless `nacos.remote.server.rpc.tls.compatibility` is `true`. With the Nacos name `server.ssl.enabled`, it accepts plaintext by default.", value: boolean(&t.Enabled)},
		{name: p + "enableTls", doc: "Enable TLS on the gRPC port only.", value: boolean(&t.GRPC)},
		{name: p + "certChainFile", aliases: []string{"pharos.tls.cert"}, doc: "PEM file of the server's TLS certificate chain. If empty, Pharos generates a certificate in the data directory.", value: text(&t.CertFile)},
		{name: p + "certPrivateKey", aliases: []string{"pharos.tls.key"}, doc: "PEM file of the private key for the server's TLS certificate.", value: text(&t.KeyFile)},
		{name: p + "certPrivateKeyPassword", aliases: []string{"pharos.tls.key-password"}, secret: true, doc: "Not supported: with TLS enabled, the server does not start if this is set. Decrypt the private key instead.", value: text(&t.KeyPass)},
		{name: p + "trustCollectionCertFile", aliases: []string{"pharos.tls.client-ca"}, doc: "PEM file of the CA certificates used to verify client certificates.", value: text(&t.ClientCA)},
		{name: p + "mutualAuthEnable", aliases: []string{"pharos.tls.client-cert"}, doc: "Require clients to present a TLS certificate (mutual TLS).", value: boolean(&t.ClientCert)},
		{name: tlsAlsoPlainKey, doc: "Also accept plaintext connections on the gRPC port when TLS is enabled. Defaults to `false` if `pharos.tls.enabled` is `true`.", value: boolean(&t.AlsoPlain)},
	}
}

func (t *PeerTLS) keys() []settingDef {
	const p = "nacos.remote.peer.rpc.tls."
	return []settingDef{
		{name: p + "enableTls", doc: "Authenticate nodes to each other with certificates instead of the cluster secret. Traffic between nodes is encrypted either way.", value: boolean(&t.Enabled)},
		{name: p + "certChainFile", doc: "PEM file of the certificate chain that this node presents to other nodes.", value: text(&t.CertFile)},
		{name: p + "certPrivateKey", doc: "PEM file of the private key for the certificate that this node presents to other nodes.", value: text(&t.KeyFile)},
		{name: p + "trustCollectionCertFile", doc: "PEM file of the CA certificates used to verify the certificates of other nodes.", value: text(&t.CAFile)},
	}
}

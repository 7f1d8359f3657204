package operate

import (
	"testing"

	"github.com/pharos-registry/pharos/test/internal/manual"
	"github.com/pharos-registry/pharos/test/server"
)

func TestConfigSearchAndListeners(t *testing.T) {
	t.Parallel()
	manual.NewShell(t, server.Start(t, server.Options{})).Run(`$ { pharos namespace create dev; for c in a 'b -g G' 'c -n dev'; do echo 'host: db' | pharos config set $c -; done; echo other | pharos config set db -; } 2>/dev/null
$ for flags in '' '-g G' -A; do pharos config search db -o name $flags | sed 's|.*/||' | sort | xargs; done
a b
b
a b c
$ pharos config search ''
pharos: …
exit status 2
$ pharos config listeners a -o json
[]
$ pharos config listeners typo
pharos: …not found…
exit status 3
$ curl -s $PHAROS_SERVER/v1/cs/configs/listener -H 'Long-Pulling-Timeout: 30000' -d "Listening-Configs=a%02DEFAULT_GROUP%02$(echo 'host: db' | md5sum | cut -c-32)%01" >/dev/null 2>&1 & until pharos config listeners a 2>&1 | grep -q current; do ((SECONDS < 25)) || break; sleep 0.1; done; pharos config listeners a; kill $!
CLIENT … VERSION
127.0.0.1 … current
`)
}

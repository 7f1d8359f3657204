package operate

import (
	"strconv"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/server"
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
$ pharos config listeners a -o json 2>notes; cat notes
[]
No client listens to this config. … run "pharos client list --denied".
$ pharos config listeners typo
pharos: …not found…
exit status 3
$ curl -s $PHAROS_SERVER/v1/cs/configs/listener -H 'Long-Pulling-Timeout: 30000' -d "Listening-Configs=a%02DEFAULT_GROUP%02$(echo 'host: db' | md5sum | cut -c-32)%01" >/dev/null 2>&1 & until pharos config listeners a 2>&1 | grep -q current; do ((SECONDS < 25)) || break; sleep 0.1; done; pharos config listeners a; kill $!
CLIENT … VERSION  STATE
127.0.0.1 … current  current
`)
}

func TestListenerThatHasNotFetchedIsOutdated(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{})
	shell := manual.NewShell(t, s)
	c, _ := grpcclient.Connect(t, "127.0.0.1:"+strconv.Itoa(s.Port+1000), grpcclient.Options{IP: "127.0.0.1"}, grpcclient.Setup{Module: "config"})
	_, err := c.Call(t.Context(), "ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{"group":"G","dataId":"a","md5":""}]}`, nil)
	st.Must(t, err)
	shell.Run(`$ echo new | pharos config set G/a - 2>/dev/null; until pharos config listeners G/a >out; grep -q outdated out; do ((SECONDS < 25)) || break; sleep 0.1; done; cat out
CLIENT … VERSION  STATE
127.0.0.1 … none … outdated
`)
}

func TestNewListenerWithStaleContentIsOutdated(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{})
	shell := manual.NewShell(t, s)
	shell.Run(`$ printf two | pharos config set G/a - 2>/dev/null`)
	c, _ := grpcclient.Connect(t, "127.0.0.1:"+strconv.Itoa(s.Port+1000), grpcclient.Options{IP: "127.0.0.1"}, grpcclient.Setup{Module: "config"})
	_, err := c.Call(t.Context(), "ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{"group":"G","dataId":"a","md5":"f97c5d29941bfb1b2fdab0874906ab82"}]}`, nil)
	st.Must(t, err)
	shell.Run(`$ pharos config listeners G/a
CLIENT … VERSION … STATE
127.0.0.1 … not in the history  outdated
`)
	_, err = c.Call(t.Context(), "ConfigQueryRequest", `{"group":"G","dataId":"a"}`, nil)
	st.Must(t, err)
	shell.Run(`$ pharos config listeners G/a
CLIENT … VERSION  STATE
127.0.0.1 … current  current
`)
}

func TestOutdatedListenerNamesItsVersion(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{})
	shell := manual.NewShell(t, s)
	shell.Run(`$ for name in a b; do printf one | pharos config set G/$name - 2>/dev/null; done`)
	c, _ := grpcclient.Connect(t, "127.0.0.1:"+strconv.Itoa(s.Port+1000), grpcclient.Options{IP: "127.0.0.1"}, grpcclient.Setup{Module: "config"})
	const md5OfOne = "f97c5d29941bfb1b2fdab0874906ab82"
	_, err := c.Call(t.Context(), "ConfigBatchListenRequest",
		`{"listen":true,"configListenContexts":[{"group":"G","dataId":"a","md5":"`+md5OfOne+`"},{"group":"G","dataId":"b","md5":"`+md5OfOne+`"}]}`, nil)
	st.Must(t, err)
	shell.Run(`$ for name in b a; do printf two | pharos config set G/$name - 2>/dev/null; done
$ read -r version day time _ < <(pharos config history G/a | tail -1); until pharos config listeners G/a >out; grep -q outdated out; do ((SECONDS < 25)) || break; sleep 0.1; done; sed "s|$version ($day $time)|FIRST|" out
CLIENT … VERSION … STATE
127.0.0.1 … FIRST  outdated
`)
	shell.Run(`$ pharos config listeners G/a -o json | grep -c "\"version\": \"$(pharos config history G/a | tail -1 | cut -d' ' -f1)\""
1
$ curl -s -X POST "$PHAROS_SERVER/v1/cs/configs?dataId=b&group=G&content=[1-200]" >/dev/null; pharos config listeners G/b
CLIENT … VERSION … STATE
127.0.0.1 … not in the history  outdated
`)
}

func TestExportOfAllNamespaces(t *testing.T) {
	t.Parallel()
	manual.NewShell(t, server.Start(t, server.Options{})).Run(`$ pharos namespace create dev --name Development 2>/dev/null; pharos namespace get dev | grep name:
name: Development
$ curl -s -o /dev/null $PHAROS_SERVER/v1/cs/configs -d 'tenant=uncreated&group=G&dataId=a&content=0'
$ for n in public dev uncreated; do echo $n | pharos config set G/a - -n $n; done 2>/dev/null
$ pharos config export all -A; grep -r . all | sort
configs exported to "all"
all/dev/G/a:dev
all/public/G/a:public
all/uncreated/G/a:uncreated
$ pharos config export all.zip -A
pharos: a ZIP archive holds only one namespace…
exit status 2
$ curl -s -X POST "$PHAROS_SERVER/v1/cs/configs?dataId=big&group=G&content=$(printf %0100000d 1)"
true
$ for v in export exportV2; do curl -s -o out "$PHAROS_SERVER/v1/cs/configs?$v=true"; head -c 2 out; done
PKPK
`)
}

func TestListsNameAMissingPermission(t *testing.T) {
	t.Parallel()
	manual.NewShell(t, server.Start(t, server.Options{})).Run(`$ { echo first-Lamp-17 | pharos login --create-admin; for n in dev empty; do pharos namespace create $n; done; for n in public dev; do echo db | pharos config set G/a - -n $n; done; } >/dev/null 2>&1
$ curl -si $PHAROS_SERVER/v1/console/namespaces | grep -oE 'Pharos-Denied: Login required|"message":"[^"]*"'
Pharos-Denied: Login required
"message":"user not found!"
$ for x in 'user?username=ann&password=second-Lamp-17' 'role?role=r&username=ann' 'permission?role=r&action=r&resource='{'dev:G:config/*','empty:*:*'}; do pharos api -X POST "/v3/auth/$x"; done >/dev/null
$ echo second-Lamp-17 | pharos login --user ann >/dev/null 2>&1; pharos config search db
pharos: …Missing permission "r" on "public:…
exit status 5
$ for n in public dev empty; do for c in 'config search typo' 'rule list' 'rollout list' 'change-request list' 'alarm list' 'changes typo'; do pharos $c -n $n >/dev/null 2>&1; echo $?; done | xargs; done
5 5 5 5 5 5
0 0 0 0 0 0
0 0 0 0 0 0
`)
}

package operate

import (
	"testing"

	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/server"
)

// Every value contains "Lamp", also in encoded form. The key "pw" is not recognized as a secret.
func TestReplaceRotatesAValueWithoutPrintingIt(t *testing.T) {
	t.Parallel()
	manual.NewShell(t, server.Start(t, server.Options{})).Run(`$ { pharos namespace create dev; printf 'pw: old@Lamp\nurl: redis://u:old%%40Lamp@h\nother: old@Lamp2\n' | pharos config set G/a.yaml -; for n in public dev; do printf '# was old@Lamp\npw=old@Lamp\n' | pharos config set b.properties - -n $n; done; } 2>/dev/null
$ echo old@Lamp >old; printf 'new/Lamp\r\n' >new
$ for flags in '' '-o json' -A '-A -o yaml'; do pharos config replace --old-file old --new-file new --dry-run $flags >>log 2>&1; echo $?; done | xargs
7 7 7 7
$ cat old new | pharos config replace --old-file - --new-file - >>log 2>&1; tail -1 log
pharos: canceled, nothing was written…
$ echo y | pharos config replace 'G/*' --old-file old --new-file new --note Rotate 2>>log | tee -a log
Action: replace
Namespace: public
update G/a.yaml
Affected clients: 0 of 0
Values:
  pw: ___MASKED___ -> ___MASKED___(new)
  url: ___MASKED___ -> ___MASKED___(new)
$ pharos config get G/a.yaml; pharos config history G/a.yaml | grep -c Rotate; pharos config get b.properties | grep pw
pw: new/Lamp
url: redis://u:new%2FLamp@h
other: old@Lamp2
1
pw=old@Lamp
$ cat old new | pharos config replace --old-file - --new-file - -A -y -o json 2>>log | tee -a log | grep -E '^[][]|"key"' | xargs
[ key: pw, key: line 1, key: pw, key: line 1, ]
$ for n in public dev; do pharos config get b.properties -n $n; done | tr -d '#' | xargs
was new/Lamp pw=new/Lamp was new/Lamp pw=new/Lamp
$ pharos config replace --old-file old --new-file new -A -y
pharos: no match in any namespace, so nothing was written; check the key and the old value
exit status 3
$ for args in '--key pw --new 3Lamp -y' 'old@Lamp a/b/Lamp --key pw --new x' '--key pw --new-file 4Lamp' '--key pw --new 3Lamp --dry-run'; do pharos config replace $args >>log 2>&1; echo $?; done | xargs
0 3 1 0
$ grep Lamp log
exit status 1
`)
}

func TestReplaceSelectsWholeKeys(t *testing.T) {
	t.Parallel()
	manual.NewShell(t, server.Start(t, server.Options{})).Run(`$ printf 'db:\n  password: a\n  password-length: 8\nmq:\n  password: b\n---\ndb:\n  Pass_word: c\n' | pharos config set a.yaml - 2>/dev/null
$ pharos config replace --key password --new x -y
pharos: no match in namespace public, so nothing was written; --key must be a whole key or contain *; similar keys: db.Pass_word, db.password, db.password-length, mq.password
exit status 3
$ pharos config replace --key db.password --new x -y >/dev/null; pharos config get a.yaml | xargs
value replaced in 1 config of namespace public
db: password: x password-length: 8 mq: password: b --- db: Pass_word: x
$ pharos config replace --key '*.password' --old b --new z -y >/dev/null 2>&1; pharos config get a.yaml | xargs
db: password: x password-length: 8 mq: password: z --- db: Pass_word: x
$ for args in '--key db.password' '--new x' '--key db.password --new=' '--key db.password --old= --new y' '--key= --old x --new y' '--key db.password --new-file -'; do printf 'one\ntwo\n' | pharos config replace $args -y 2>/dev/null; echo $?; done | xargs
2 2 2 2 2 2
`)
}

func TestReplaceChecksAllNamespacesBeforeItWrites(t *testing.T) {
	t.Parallel()
	manual.NewShell(t, server.Start(t, server.Options{})).Run(`$ { echo first-Lamp-17 | pharos login --create-admin; for n in dev prod; do pharos namespace create $n; echo 'pw: oldLamp' | pharos config set a.yaml - -n $n; done; pharos api -X PUT '/v3/console/ext/namespace/policy?namespaceId=prod&protected=true&noteRequired=true'; } >/dev/null 2>&1
$ for flags in '' '--note Rotate'; do pharos config replace --old oldLamp --new newLamp -A -y $flags; done; pharos config get a.yaml -n dev
pharos: namespace prod requires a note, so nothing was written; add --note
pharos: namespace prod is protected, so nothing was written; add --confirm prod
pw: oldLamp
$ pharos config replace --old oldLamp --new newLamp -A -y --note Rotate --confirm prod >/dev/null
value replaced in 1 config of namespace dev
value replaced in 1 config of namespace prod
$ pharos change-request require prod 2>/dev/null; pharos config replace --key pw --new lastLamp -A -y --note Rotate --confirm prod
pharos: namespace prod requires approval, so nothing was written; add --propose…
exit status 1
$ pharos config replace --key pw --new lastLamp -n prod -y --note Rotate --confirm prod --propose -o json >log 2>&1; grep -c draftId log; grep -c Lamp log; pharos config get a.yaml -n prod
1
0
pw: newLamp
`)
}

func TestCopyKeys(t *testing.T) {
	t.Parallel()
	manual.NewShell(t, server.Start(t, server.Options{})).Run(`$ { pharos namespace create prod; printf 'pool:\n  min: 2\n  max: 20\npool-name: dev\nhost: dev\nsame: 1\n' | pharos config set G/a.yaml -; printf 'pool:\n  max: 10 # tuned\n  own: 1\nhost: prod\nsame: 1\n' | pharos config set G/a.yaml - -n prod; echo text | pharos config set G/b -; } 2>/dev/null
$ for args in 'pool --dry-run' 'pool' 'same --dry-run' 'pool hots -y' 'pool.own -y' 'pool --from G/typo -y' 'pool --from G/b -y'; do pharos config copy G/a.yaml $args --from-namespace public -n prod >/dev/null 2>&1 </dev/null; echo $?; done | xargs
7 1 0 3 3 3 1
$ pharos config copy G/a.yaml pool
pharos: name another config as the source…
exit status 2
$ pharos config copy G/a.yaml pool same --from-namespace public -n prod -y --note Promote -o json 2>/dev/null | head -2
{
  "action": "copy",
$ pharos config get G/a.yaml -n prod | sort; pharos config history G/a.yaml -n prod | grep -c Promote
  max: 20 # tuned
  min: 2
  own: 1
host: prod
pool:
same: 1
1
$ pharos config copy G/a.yaml pool --from-namespace public -n prod
Action: copy
Namespace: prod
No changes.
$ { echo first-Lamp-17 | pharos login --create-admin; pharos change-request require prod; } >/dev/null 2>&1
$ id=$(pharos config copy G/a.yaml 'h*' --from-namespace public -n prod -y --propose 2>/dev/null); pharos change-request get "$id" | grep '^+host'
+host: dev
`)
}

func TestReplaceIncludesRolloutsAndRespectsPermissions(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{Settings: map[string]string{"pharos.console.mask": "true"}})
	manual.NewShell(t, s).Run(`$ { echo first-Lamp-17 | pharos login --create-admin; for g in G H; do echo 'password: oldLamp' | pharos config set $g/a.yaml -; done; curl -s -X POST -H 'betaIps: 10.0.0.1' "$PHAROS_SERVER/v1/cs/configs?dataId=a.yaml&group=G&type=yaml" -d $'content=password: oldLamp\nsize: 2'; } >/dev/null 2>&1
$ pharos token create ci 'public:*:config/*=r' 'public:G:config/*=rw' --valid 1d >token 2>/dev/null
$ PHAROS_PASSWORD=$(cat token) pharos config replace --key password --new newLamp -y
pharos: …
exit status 5
$ pharos config replace --old oldLamp --new newLamp -g G -y | grep -v clients
value replaced in 1 config of namespace public
Action: replace
Namespace: public
update G/a.yaml
Values:
  password: ___MASKED___ -> ___MASKED___(new)
update rollout of G/a.yaml
Values:
  password: ___MASKED___ -> ___MASKED___(new)
$ for g in G H; do pharos config get $g/a.yaml; done
password: newLamp
password: oldLamp
`)
}

func TestIncompleteReplacementFails(t *testing.T) {
	t.Parallel()
	s := server.Start(t, server.Options{Settings: map[string]string{"pharos.console.mask": "true"}})
	manual.NewShell(t, s).Run(`$ { echo first-Lamp-17 | pharos login --create-admin; printf 'pw: oldLamp\noldLamp: 1\n' | pharos config set a.yaml -; echo 'password: newLamp' | pharos config set b.yaml -; } >/dev/null 2>&1
$ pharos config replace --old oldLamp --new newLamp -y >/dev/null
Warning: skipped …a.yaml:2, where the match is not a replaceable value; edit that config directly.
value replaced in 1 config of namespace public
pharos: the replacement is incomplete, so configs may still contain the old value; see the warnings above
exit status 4
$ pharos token create ci 'public:*:config/*=rw' --valid 1d >token 2>/dev/null
$ PHAROS_PASSWORD=$(cat token) pharos config replace --old newLamp --new lastLamp -y >/dev/null
Warning: the secrets of 1 config were not searched…
value replaced in 1 config of namespace public
pharos: the replacement is incomplete…
exit status 4
$ for args in '*.yaml --old lastLamp --new x1' 'a.yaml --old x1 --new x2'; do (set -f; PHAROS_PASSWORD=$(cat token) pharos config replace $args -y) >/dev/null 2>&1; echo $?; done | xargs
4 0
$ curl -s $PHAROS_SERVER/v1/cs/configs -d 'username=nacos&password=first-Lamp-17&group=G&dataId=cipher-c&content=sealed&encryptedDataKey=k' >/dev/null; pharos config replace --old x2 --new x3 -y >/dev/null
Warning: skipped 1 config with encrypted or unreadable content.
value replaced in 1 config of namespace public
pharos: the replacement is incomplete…
exit status 4
`)
}

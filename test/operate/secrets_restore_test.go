package operate

import (
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
)

func TestRestoreAsksAboutSecrets(t *testing.T) {
	t.Parallel()
	d := newWorkspace(t, server.Start(t, server.Options{}))
	d.runTranscript(`
$ printf 'password: leaked-17\npool: 5\n' | pharos config set db.yml -
config "db.yml" published
$ sleep 1; date -u +%FT%TZ >before; sleep 1
$ printf 'password: rotated-18\npool: 0\n' | pharos config set db.yml -
config "db.yml" published
$ pharos config restore db.yml -y; echo $?
These secrets would get an earlier value, which requires --keep-secrets or --restore-secrets:
  DEFAULT_GROUP/db.yml (password)
pharos: nothing was written, because secrets would get an earlier value; add --keep-secrets or --restore-secrets
4
$ pharos config restore --at "$(cat before)" -y >/dev/null 2>&1; echo $?
4
$ (pharos config restore --at "$(cat before)" --dry-run 2>&1 || true) | grep 'db.yml (password)'
  DEFAULT_GROUP/db.yml (password)
$ pharos config restore --at "$(cat before)" -y --keep-secrets >/dev/null
These secrets keep their current value:
  DEFAULT_GROUP/db.yml (password)
Restored.
$ pharos config get db.yml
password: rotated-18
pool: 5
$ ! pharos config restore db.yml -y --keep-secrets --restore-secrets
pharos: specify either --keep-secrets or --restore-secrets, but not both…
$ pharos config restore --at "$(cat before)" -y --restore-secrets >/dev/null 2>&1; pharos config get db.yml
password: leaked-17
pool: 5`)
}

func TestNewSecretsApply(t *testing.T) {
	t.Parallel()
	d := newWorkspace(t, server.Start(t, server.Options{}))
	d.write("conf/app.yml", "pool: 5\n")
	d.runTranscript("$ pharos config apply conf -y >/dev/null\nApplied.")
	d.write("conf/app.yml", "pool: 6\ndb:\n  password: ___MASKED___\n")
	d.write("conf/new.properties", "user=app\ntoken=___MASKED___\n")
	d.write("conf/new.json", `{"user": "app", "token": "___MASKED___"}`)
	d.write("conf/store.db.password", "___MASKED___")
	d.runTranscript(`
$ (pharos config apply conf -y 2>&1 || true) | grep -o -m1 'pharos config set-secret'
pharos config set-secret
$ (echo hush-1 | pharos config set-secret new.properties token --dry-run -o json 2>&1 || true) | grep -c -e hush -e '"create"'
1
$ echo 'hush #1' | pharos config set-secret app.yml db.password
secret set in config "app.yml"
$ for name in new.properties new.json; do echo hush-2 | pharos config set-secret $name token; done
secret set in config "new.properties"
secret set in config "new.json"
$ echo hush-3 | pharos config set-secret store.db.password
secret set in config "store.db.password"
$ echo hush-4 | pharos config set-secret app.yml; echo $?
pharos: …specify the key to set…
1
$ pharos config apply conf -y >/dev/null
Applied.
$ for name in app.yml new.properties store.db.password; do pharos config get $name; done; echo
pool: 6
db:
  password: "hush #1"
user=app
token=hush-2
hush-3`)
}

func TestImportAsksAboutEarlierSecrets(t *testing.T) {
	t.Parallel()
	d := newWorkspace(t, server.Start(t, server.Options{}))
	d.runTranscript(`
$ printf 'password: leaked-17\ntoken: first-1\npool: 5\n' | pharos config set db.yml - 2>/dev/null; pharos config export old.zip 2>/dev/null
$ printf 'password: rotated-18\ntoken: first-1\npool: 0\n' | pharos config set db.yml - 2>/dev/null
$ pharos config import old.zip 2>/dev/null
0 written, 1 skipped, 0 not recognized
$ pharos config import old.zip --overwrite; echo $?
These secrets would get an earlier value, which requires --keep-secrets or --restore-secrets:
  DEFAULT_GROUP/db.yml (password)
pharos: nothing was written, because secrets would get an earlier value; add --keep-secrets or --restore-secrets
4
$ pharos config import old.zip --overwrite --keep-secrets >/dev/null 2>&1; pharos config get db.yml
password: rotated-18
token: first-1
pool: 5
$ pharos config delete db.yml -y 2>/dev/null; pharos config import old.zip >/dev/null 2>&1; echo $?
4
$ pharos config import old.zip --restore-secrets >/dev/null 2>&1; pharos config get db.yml
password: leaked-17
token: first-1
pool: 5
$ pharos namespace create other >/dev/null 2>&1; printf 'password: leaked-17\ntoken: novel-2\npool: 6\n' | pharos config set db.yml - -n other 2>/dev/null
$ pharos config export new.zip -n other 2>/dev/null; pharos config import new.zip --overwrite 2>/dev/null
1 written, 0 skipped, 0 not recognized
$ printf 'password: rotated-19\ntoken: own-3\npool: 0\n' | pharos config set db.yml - -n other 2>/dev/null
$ pharos config import old.zip -n other --overwrite --keep-secrets >/dev/null 2>&1; pharos config get db.yml -n other
password: rotated-19
token: first-1
pool: 5`)
}

func TestApplyRejectsEarlierSecrets(t *testing.T) {
	t.Parallel()
	d := newWorkspace(t, server.Start(t, server.Options{}))
	d.write("conf/db.yml", "")
	d.runTranscript(`
$ for value in first-1 second-2 first-1 second-2 ___MASKED___; do echo "password: $value" >conf/db.yml; pharos config apply conf -y >/dev/null 2>&1; echo $?; done
0
0
0
0
0
$ echo third-3 | pharos config set-secret db.yml password 2>/dev/null; pharos config apply conf -y >/dev/null 2>&1; echo $?
0
$ echo "password: second-2" >conf/db.yml; (pharos config apply conf -y 2>&1; echo $?) | tail -2
pharos: …DEFAULT_GROUP/db.yml: password was rotated on the server and the file has an earlier value…--force…
4
$ pharos config apply conf -y --force >/dev/null 2>&1; pharos config get db.yml
password: second-2
$ echo "password: ___MASKED___" >conf/db.yml; echo fourth-4 | pharos config set-secret db.yml password 2>/dev/null; pharos config apply conf -y >/dev/null 2>&1
$ echo "password: fifth-5" >conf/db.yml; pharos config apply conf -y >/dev/null 2>&1; pharos config get db.yml
password: fifth-5`)
}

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

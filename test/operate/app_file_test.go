package operate

import (
	"testing"

	"github.com/pharos-registry/pharos/test/support/server"
)

func TestApplicationFile(t *testing.T) {
	t.Parallel()
	d := newAuthWorkspace(t)
	d.write("apps.yaml", "applications:\n  job:\n  orders:\n    permissions:\n      - ':*:config/orders=r'\n      - ':*:config/old=r'\n")
	d.write("taken.yaml", "applications:\n  fine:\n  ann:\n  Orders:\n")
	d.runTranscript(`$ echo "$PASSWORD" | pharos login --user nacos 2>/dev/null
$ echo another-long-one | pharos user create ann 2>/dev/null; pharos app create other &>/dev/null; echo a=b | pharos config set orders - &>/dev/null
$ pharos app apply apps.yaml --dry-run 2>/dev/null; echo $? *.txt
create job
create orders
  + :*:config/old=r
  + :*:config/orders=r
Plan: 2 to create, 0 to update, 0 unchanged; 2 permissions to grant, 0 to revoke.
Not in the file, and kept: 1 application.
7 *.txt
$ pharos app apply apps.yaml -y --passwords missing/p.txt >/dev/null; pharos app apply apps.yaml -y --passwords apps.yaml >/dev/null; pharos app list -o name
pharos: nothing was written, because the passwords cannot be stored: open missing/p.txt: no such file or directory
pharos: nothing was written, because the passwords cannot be stored: apps.yaml:1: this is not a password file…
other
$ printf earlier=kept > p.txt; chmod 644 p.txt; pharos app apply apps.yaml -y --passwords p.txt >/dev/null; ls -l p.txt | cut -c1-10; grep -v '^#' p.txt
Applied. The passwords of the new applications are in p.txt; deploy them, and keep that file out of Git.
-rw-------
earlier=kept
job=pharos_app_…
orders=pharos_app_…
$ pharos app export -o json | pharos app apply - --dry-run
Plan: 0 to create, 0 to update, 3 unchanged; 0 permissions to grant, 0 to revoke.
$ pharos app apply taken.yaml -y
pharos: taken.yaml:3: application "ann": a user named ann already exists;… --from-user")
pharos: taken.yaml:4: application "Orders": the name is too similar to orders…
exit status 1
$ for name in orders other; do curl -s -o /dev/null -w '%{http_code}\n' "localhost:8848/nacos/v1/cs/configs?group=DEFAULT_GROUP&dataId=$name&username=orders&password=$(sed -n s/^orders=//p p.txt)"; done
200
403
$ pharos app export --observed | grep config/
      - ':*:config/old=r' # not seen in use
      - ':*:config/orders=r'
      # - ':DEFAULT_GROUP:config/other=r' # denied
$ pharos app export --observed --drop-unused | pharos app apply - -y
update orders
  - :*:config/old=r
Plan: 0 to create, 1 to update, 2 unchanged; 0 permissions to grant, 1 to revoke.
Applied.
$ echo 'applications: {orders: }' > none.yaml; pharos app apply none.yaml --dry-run >/dev/null; pharos app apply none.yaml -y >/dev/null
pharos: this change would cut off application orders (needs :DEFAULT_GROUP:config/orders=r;…--force)
pharos: this change would cut off application orders (needs :DEFAULT_GROUP:config/orders=r;…--force)
exit status 4
$ pharos app apply none.yaml -y --force >/dev/null; pharos app export --observed | grep config/orders
Warning: this change cuts off application orders …
Applied.
      # - ':DEFAULT_GROUP:config/orders=r' # no longer allowed
$ pharos changes | grep -c 'config/old'
2
$ pharos api /v1/auth/audit > audit.json; grep -o 'applications/apply' audit.json | wc -l | tr -d ' '; grep -c pharos_app_ audit.json || true
3
0
`)
}

func TestExportTellsApartTheClientsOfOneHost(t *testing.T) {
	t.Parallel()
	d := newWorkspace(t, server.Start(t, server.Options{Settings: map[string]string{"pharos.auth.mode": "observe", "pharos.auth.admin.password": password}}))
	d.runTranscript(`$ echo "$PASSWORD" | pharos login --user nacos 2>/dev/null
$ curl -s -A Nacos-Java-Client:v1.4.6 localhost:8848/nacos/v1/ns/instance -d 'serviceName=pay&ip=10.0.0.1&port=80'
ok
$ curl -s -o /dev/null -A Java -H 'Client-AppName: nacos' 'localhost:8848/nacos/v1/cs/configs?group=G&dataId=own'
$ curl -s -o /dev/null -A job 'localhost:8848/nacos/v1/cs/configs?group=G&dataId=report'
$ pharos app export --observed | tee apps.yaml | grep -v 'This\|this\|These\|Add a line'
applications:
  app-nacos:
    # New, for the clients named "nacos", at 127.0.0.1.
    permissions:
  pay:
    # New, for the clients named "pay", at 127.0.0.1.
    permissions:
  # - 127.0.0.1, "job", last seen …, uses '…:G:config/report=r'
$ pharos app apply apps.yaml -y &>/dev/null
$ export TOKEN=$(sed -n s/^pay=//p pharos-passwords.txt | xargs -I{} curl -s localhost:8848/nacos/v1/auth/login -d 'username=pay&password={}' | grep -o '"accessToken":"[^"]*' | cut -d'"' -f4)
$ curl -s -o /dev/null "localhost:8848/nacos/v1/cs/configs/listener?accessToken=$TOKEN" -H 'Long-Pulling-Timeout: 30000' -d 'Listening-Configs=pay%02G%02old%02prod%01'
$ curl -s -o /dev/null "localhost:8848/nacos/v1/ns/service/list?pageNo=1&pageSize=9&groupName=G&accessToken=$TOKEN"
$ curl -s "localhost:8848/nacos/v1/cs/configs?accessToken=$TOKEN" -d 'group=G&dataId=limits&content=1'
true
$ pharos app export --observed --nacos | grep '^      '
      - ':*:config/*=r' # new, for 1.x long polls on Nacos
      - ':G:discovery/*=r' # new, for a list of services
      - ':G:naming/*=r' # new, for Nacos
      - 'prod:*:config/*=r' # new, for listening on Nacos
      - 'prod:G:config/pay=r' # new
      # - ':G:config/limits=w' # config write
`)
}

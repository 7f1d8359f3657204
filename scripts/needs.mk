# Lists what each make target needs besides Go and cannot install itself, as arguments of scripts/need.
# Make checks this before it runs any recipe. Tools that only some of a target's tests use are not
# listed: those tests are skipped with a message.

# $(call conda,FILE) requires micromamba unless FILE is already installed.
conda = $(if $(wildcard $(1)),,micromamba)

needs.ui                   = node npm
needs.ui-check             = $(needs.ui)
needs.ui-lock              = $(needs.ui)
needs.check                = $(needs.ui)
needs.static               = $(needs.ui)
needs.fix                  = $(needs.ui)
needs.e2e-ui               = $(needs.ui) chromium
needs.pictures             = $(needs.e2e-ui)
needs.sso                  = $(needs.e2e-ui) java mvn
needs.usual                = $(needs.sso) $(needs.mysqld) curl nginx
needs.timed                = $(needs.e2e-ui) $(needs.stress-restarts) $(needs.mysqld) nginx
needs.race                 = $(firstword $(shell go env CC 2>/dev/null))
needs.race-shared          = $(needs.race)
needs.stress-upgrade       = $(if $(OLD)$(PHAROS_OLD_BINARY),,history)
needs.e2e                  = $(if $(shell command -v python3),venv)
needs.stress-restarts      = $(needs.e2e) java mvn
needs.integrations-prepare = $(needs.ui) # TestPrepare first checks the tools of the selected products
needs.integrations         = $(needs.integrations-prepare)
needs.stress-faults        = root ip unshare nft
needs.backup-s3            = curl $(if $(WEED),,$(call conda,$(BIN)/seaweedfs/bin/weed))
needs.mysql                = $(call conda,$(BIN)/mysql-$(MYSQL_VERSION)/bin/mysqld)
needs.stress-soak          = $(needs.mysql)
needs.test-cluster         = $(needs.mysql)
needs.mysqld               = $(call conda,$(MYSQLD))
needs.test-databases       = $(if $(filter mysql,$(DATABASES)),$(needs.mysqld)) $(if $(filter galera,$(DATABASES)),apt-get mariadbd) $(if $(filter pg%,$(DATABASES)),apt-get postgresql) \
                             $(if $(filter mysql-5.7,$(DATABASES)),$(call conda,$(BIN)/mysql-5.7.*))
needs.packages             = ca-certificates jq dpkg rpmbuild zip
needs.image                = $(filter-out zip,$(needs.packages)) root ip unshare curl $(call conda,$(BIN)/packages/short/pinned)
needs.all-packages         = $(needs.image) history apt-get bwrap zip unzip $(call conda,$(BIN)/packages/full/pinned) \
                             $(if $(wildcard $(BIN)/packages/debian),,debootstrap)
needs.packages-check       = $(needs.$(if $(FULL),all-packages,image))
needs.stress               = $(foreach name,$(NAME),$(needs.stress-$(name)))
needs.kube                 = ca-certificates jq root ip unshare apt-get curl dig mariadbd $(call conda,$(BIN)/kube/conda/pinned)
needs.test-long            = history venv prometheus dnsperf $(foreach target,test-databases race sso usual packages-check kube,$(needs.$(target)))

needs := $(sort $(foreach target,$(filter-out help,$(MAKECMDGOALS)),$(if $(filter ui%,$(target)),,go) $(needs.$(target))))
ifneq ($(shell scripts/need $(needs) || echo missing),)
$(error cannot run "make $(MAKECMDGOALS)" without the prerequisites above)
endif

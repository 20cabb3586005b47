# The targets for building, trying and installing evensong. The others are in make/, in one file for each topic.
# `make help` shows those that a user needs, and `make help-all` lists them all.

CARGO         ?= cargo
CARGO_PROFILE ?= release
GENERATIONS   ?= all
TEST_ARGS     ?=
BENCH_ARGS    ?=

STAGE := target/stage
DEMO  := target/demo/usr

# The programs show this commit in their version. A packager can set it for a tree without git.
GIT    := git --no-optional-locks
COMMIT  = $(if $(wildcard .git),$(shell $(GIT) rev-parse --short=12 HEAD 2>/dev/null)$(DIRTY))
DIRTY   = $(if $(shell $(GIT) status --porcelain --untracked-files=no 2>/dev/null),.dirty)
WITH_COMMIT = $(if $(filter undefined,$(origin EVENSONG_COMMIT)),$(COMMIT:%=EVENSONG_COMMIT=%))

.PHONY: all help help-all stage demo check experiments clean

all: stage

help:
	@echo 'Getting started:'
	@echo '  make               build everything into $(STAGE)/usr (the same as make all or make stage)'
	@echo '  make demo          run three nodes on this host, without root: throughput, a crash, the status'
	@echo '                     (10 s once built)'
	@echo '  make check         run the unit and golden-frame tests; no root, about a minute once built'
	@echo '  make install       install (DESTDIR PREFIX LIBDIR SBINDIR BINDIR INCLUDEDIR MANDIR UNITDIR)'
	@echo '                     (GENERATIONS=current: without the libraries of openais and corosync 1 and 2)'
	@echo '  make uninstall     remove what make install put there (same variables)'
	@echo '  make deb           build the Debian packages into target/deb'
	@echo '  make rpm           build the RPM packages into target/rpm'
	@echo '  make test          run the whole test suite; multi-node tests need root'
	@echo '  make bench         measure throughput and latency, beside corosync if it is installed'
	@echo '                     (about two minutes; BENCH_ARGS=--full for the long run, --help for all options)'
	@echo '  make experiments   measure whether send workers, zero-copy, a tuned memcpy and a priority boost'
	@echo '                     help; no root, under two minutes once built'
	@echo '  make clean         remove everything that was built'
	@echo '  make help          show these targets'
	@echo '  make help-all      list all targets and their options'

# Each file in make/ adds a section.
help-all:: help

stage:
	@$(WITH_COMMIT) $(CARGO) run -q -p evensong-stage -- stage --generations '$(GENERATIONS)' --profile '$(CARGO_PROFILE)'

# The demo builds a part of what make stage builds, which then reuses it. Cargo chooses the features of dependencies
# from the selected packages, so corosync-notifyd must be among them, although it is not built here.
demo: TARGET_DIR = $(or $(CARGO_TARGET_DIR),target)
demo:
	@$(WITH_COMMIT) $(CARGO) build --release --target-dir '$(TARGET_DIR)' \
	    -p evensongd -p evensong -p evensong-evs4 -p corosync-notifyd \
	    --lib --bin evensongd --bin evensong-sentinel --bin evensong
	@install -D -t $(DEMO)/sbin '$(TARGET_DIR)'/release/evensongd '$(TARGET_DIR)'/release/evensong-sentinel
	@install -D -t $(DEMO)/bin '$(TARGET_DIR)'/release/evensong
	@install -D '$(TARGET_DIR)'/release/libevensong_evs4.so $(DEMO)/lib/libevs.so.4
	@$(CC) -O2 -Iinclude -o $(DEMO)/bin/evsbench tools/bench/c/evsbench.c $(DEMO)/lib/libevs.so.4 \
	    -Wl,--disable-new-dtags,-rpath,'$$ORIGIN/../lib'
	@$(DEMO)/bin/evensong sandbox -- sh tools/demo.sh

check:
	$(CARGO) test $(UNIT_TESTS) --tests $(TEST_ARGS) -- $(BEYOND_CHECK:%=--skip %)

experiments: stage
	@$(CARGO) run -q -p evensong-bench -- --experiments $(BENCH_ARGS)

clean:
	$(CARGO) clean

include $(addprefix make/,install.mk tests.mk gates.mk simulator.mk lab.mk packages.mk bench.mk)

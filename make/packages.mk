# Building packages, and the tests in containers, virtual machines and emulators.

RELEASES  ?= bookworm trixie
SCENARIOS ?=
ARCHES    ?= aarch64 s390x

.PHONY: deb dist rpm test-packages test-cts test-vm test-rpm test-emulated test-lib32 test-without-corosync \
        test-container watchdog

help-all::
	@echo
	@echo 'Packages and other platforms:'
	@echo '  make dist          write a source archive with all crates into target/dist, for offline package builds'
	@echo '                     (make rpm builds from it)'
	@echo '  make test-packages switch a pcs cluster to the packages and back, in containers; needs root'
	@echo '                     (RELEASES, SCENARIOS)'
	@echo '  make test-cts      the cts-lab of Pacemaker on the packages, in containers; needs root'
	@echo '                     (DAEMON=corosync, CTS_ARGS)'
	@echo '  make test-vm       pacemaker, sbd, kernel DLM and GFS2 through faults on three virtual machines; needs root'
	@echo '  make test-rpm      check the RPM packages with rpmlint, and their contents'
	@echo '  make test-emulated cross-build for arm64 and s390x, and test under qemu-user; needs root (ARCHES)'
	@echo '  make test-lib32    run 32-bit clients against the 64-bit daemon'
	@echo '  make test-without-corosync'
	@echo '                     make test as root and as an ordinary user, with the files of corosync hidden'
	@echo '  make test-container'
	@echo '                     make test as root with the restrictions of a default container; needs root'
	@echo '  make watchdog      test in a virtual machine that only a hung or crashed daemon resets the host'

deb:
	@sh tools/deps.sh --deb
	@$(MAKE) --no-print-directory stage GENERATIONS=all CARGO_PROFILE=packaged
	@sh tools/deb.sh

dist:
	@sh tools/dist.sh

# --nodeps is needed because rpm's database of installed packages is empty on Debian.
rpm: dist
	@sh tools/deps.sh --rpm
	rm -rf target/rpm
	env -u MAKEFLAGS rpmbuild -ta target/dist/evensong-*.tar.gz --nodeps --with rustup --define '_topdir $(CURDIR)/target/rpm'

target/release-0.7.0/packaged: target/release-0.7.0/built
	sh $(@D)/tools/deb.sh
	touch $@

test-packages: deb dist target/release-0.7.0/packaged
	@sh tools/deps.sh --containers
	lintian --fail-on error target/deb/*.changes
	for release in $(RELEASES); do bash c-tests/packages/run.sh $$release $(SCENARIOS) || exit; done

# This runs on Debian 13, because Debian 12 does not package Pacemaker's test suite.
test-cts: deb target/release-0.7.0/packaged
	@sh tools/deps.sh --containers
	bash c-tests/packages/run.sh trixie cts

# This runs on Debian 12. In Debian 13, dlm_stonith loads a library that pacemaker no longer ships, and so never
# confirms a fencing.
test-vm: deb target/release-0.7.0/packaged
	@sh tools/deps.sh --containers
	@sh tools/machine.sh target/machine
	bash c-tests/packages/run.sh bookworm vm

test-rpm: rpm
	bash c-tests/packages/rpm.sh

test-emulated: need stage
	@sh tools/deps.sh --emulated --corosync
	for arch in $(ARCHES); do bash c-tests/emulated/run.sh $$arch || exit; done

test-lib32: need stage lib32
	$(CARGO) test $(SYSTEM_TESTS) $(TEST_ARGS) --test linking --test saf -- --ignored

test-without-corosync: need
	bash c-tests/without-corosync.sh

test-container: need
	bash c-tests/restricted.sh container $(MAKE) --no-print-directory test

# The first run downloads a kernel and an emulator (90 MB) into target/machine, without installing them.
watchdog: need stage
	@sh tools/machine.sh target/machine
	EVENSONG_MACHINE='$(CURDIR)/target/machine' $(CARGO) test $(SYSTEM_TESTS) --test watchdog -- --ignored

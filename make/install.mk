# Installing from source, and the Debian packages that building and testing need.

PREFIX     ?= /usr/local
LIBDIR     ?= $(PREFIX)/lib
LIB32DIR   ?= $(PREFIX)/lib32
SBINDIR    ?= $(PREFIX)/sbin
BINDIR     ?= $(PREFIX)/bin
INCLUDEDIR ?= $(PREFIX)/include
MANDIR     ?= $(PREFIX)/share/man
UNITDIR    ?= $(PREFIX)/lib/systemd/system
DESTDIR    ?=

# ORIGINAL=1 is a synonym of COROSYNC=1
COROSYNC   ?= $(ORIGINAL)

TOOL := $(STAGE)/evensong-stage
DIRS  = --destdir '$(DESTDIR)' --prefix '$(PREFIX)' --libdir '$(LIBDIR)' --sbindir '$(SBINDIR)' \
        --bindir '$(BINDIR)' --includedir '$(INCLUDEDIR)' --mandir '$(MANDIR)' --unitdir '$(UNITDIR)'

# Other software also sets variables such as LIBDIR, so $(call report_inherited,NAMES) reports each of the variables
# whose value comes from the environment.
DIR_VARIABLES := DESTDIR PREFIX LIBDIR SBINDIR BINDIR INCLUDEDIR MANDIR UNITDIR
report_inherited = $(foreach name,$(1),$(if $(and $(filter environment,$(origin $(name))),$($(name))),\
    printf 'note: %s=%s is taken from the environment; unset it to use the default\n' $(name) "$$$(name)" >&2;)) :

.PHONY: deps need lib32 install install-lib32 uninstall

help-all::
	@echo
	@echo 'Building and installing:'
	@echo '  make deps          install missing Debian packages (COROSYNC=1 or ORIGINAL=1: also corosync and pacemaker)'
	@echo '  make need          the same, but silent if nothing is missing'
	@echo '  make stage CARGO_PROFILE=packaged'
	@echo '                     build everything with line tables for debuggers and profilers'
	@echo '  make lib32         build the 32-bit x86 shared libraries into $(STAGE)/usr/lib32'
	@echo '  make install-lib32 install what make lib32 built (DESTDIR PREFIX LIB32DIR INCLUDEDIR)'

deps:
	@sh tools/deps.sh $(if $(COROSYNC),--corosync)

# Like deps, but silent if nothing is missing, so that other targets can always depend on it.
need:
	@sh tools/deps.sh --check $(if $(COROSYNC),--corosync) 2>/dev/null || sh tools/deps.sh $(if $(COROSYNC),--corosync)

lib32:
	@echo 'int main(void) { return 0; }' | cc -m32 -x c -o /dev/null - || { \
	    echo 'cc cannot link 32-bit x86 programs: install gcc-multilib (make deps)' >&2; exit 1; }
	@$(CARGO) run -q -p evensong-stage -- stage-lib32 --generations '$(GENERATIONS)'

# Under sudo nothing is built, because that would leave files owned by root in target/.
install:
	@if [ -z "$$SUDO_UID" ] && command -v $(CARGO) >/dev/null; then $(MAKE) --no-print-directory stage; fi
	@[ -x $(TOOL) ] || { echo 'nothing is built yet: run make first' >&2; exit 1; }
	@$(call report_inherited,$(DIR_VARIABLES) GENERATIONS CARGO_PROFILE)
	@$(TOOL) install --generations '$(GENERATIONS)' $(DIRS)

install-lib32: override LIBDIR = $(LIB32DIR)
install-lib32:
	@[ -d $(STAGE)/usr/lib32 ] || { echo 'the 32-bit libraries are not built yet: run make lib32 first' >&2; exit 1; }
	@$(call report_inherited,DESTDIR PREFIX LIB32DIR INCLUDEDIR GENERATIONS)
	@$(TOOL) install-lib32 --generations '$(GENERATIONS)' $(DIRS)

uninstall:
	@[ -x $(TOOL) ] || { echo 'nothing is built here: run make first' >&2; exit 1; }
	@$(call report_inherited,$(DIR_VARIABLES))
	@$(TOOL) uninstall $(DIRS)

# For the RHEL and SUSE families. Build from the archive of `make dist`: rpmbuild -tb evensong-VERSION.tar.gz
# With `--with rustup`, the build uses whichever Rust is in PATH.
%bcond_with rustup
%bcond_without check

# The release of corosync whose interfaces these packages have.
%global corosync_version 3.1.10
%{!?_unitdir:%global _unitdir %{_prefix}/lib/systemd/system}
# The file that lists the units that were enabled before the transaction.
%global enabled_units /run/evensong.rpm-enabled
# Only three files have debug information, and only line tables.
%global debug_package %{nil}
%global _build_id_links none
# Only the benchmarks need the libraries, which the daemon's package recommends.
%global __requires_exclude_from ^%{_bindir}/(evs|cpg)bench$

Name:           evensong
Version:        0.8.0
Release:        1%{?dist}
Summary:        Cluster engine that replaces corosync
# Evensong is BSD-3-Clause; the rest are the licences of the linked crates (deny.toml).
License:        BSD-3-Clause AND Apache-2.0 AND MIT AND ISC AND Unicode-3.0 AND Zlib AND bzip2-1.0.6
Group:          Productivity/Clustering/HA
Source0:        %{name}-%{version}.tar.gz

BuildRequires:  binutils
BuildRequires:  gcc
BuildRequires:  make
%if %{without rustup}
BuildRequires:  cargo >= 1.90
BuildRequires:  lld
%endif
Recommends:     %{name}-libs%{?_isa} = %{version}-%{release}
Suggests:       logrotate
Suggests:       /usr/bin/xsltproc
# No Obsoletes: an update must never switch a node by itself.
Provides:       corosync = %{corosync_version}
Provides:       corosync%{?_isa} = %{corosync_version}
Conflicts:      corosync
# make dist lists the crates of the programs here.

%description
Evensong provides totally ordered multicast, membership and quorum. It reads
corosync.conf and can share a ring with corosync 3.1.

This package contains the daemon, corosync.service and the commands.

%package libs
Summary:        Client libraries of the evensong cluster engine
Group:          System/Libraries
# These libraries cannot connect to corosync's daemon.
Requires:       (%{name} if corosync)
Provides:       corosynclib = %{corosync_version}
Provides:       corosynclib%{?_isa} = %{corosync_version}
Provides:       corosync-libs = %{corosync_version}
Conflicts:      corosynclib
Conflicts:      corosync-libs
Conflicts:      libcfg7 libcmap4 libcorosync_common4 libcpg4 libquorum5 libsam4 libvotequorum8
# make dist lists the crates of the libraries here.

%description libs
The client libraries with the ABI of corosync 3.1, libevs, and
libevensong_replica for replicated state and leader election.

%package libs-legacy
Summary:        Legacy client libraries of the evensong cluster engine
Group:          System/Libraries
Requires:       %{name}-libs%{?_isa} = %{version}-%{release}
Conflicts:      libcfg6
# make dist lists the crates of the libraries here.

%description libs-legacy
The SA Forum libraries, and the client libraries for programs that were built
for openais, corosync 1 or corosync 2.

%package devel
Summary:        Development files of the evensong cluster engine
Group:          Development/Libraries/C and C++
Requires:       %{name}-libs%{?_isa} = %{version}-%{release}
Requires:       %{name}-libs-legacy%{?_isa} = %{version}-%{release}
Provides:       %{name}-static = %{version}-%{release}
Provides:       corosynclib-devel = %{corosync_version}
Provides:       corosync-devel = %{corosync_version}
Conflicts:      corosynclib-devel
Conflicts:      corosync-devel
Conflicts:      libcorosync-devel

%description devel
The headers, static libraries, pkg-config files and manual pages of all library
generations.

%prep
%setup -q

%build
%{?build_rustflags:export RUSTFLAGS="%{build_rustflags}"}
make stage CARGO_PROFILE=packaged

%check
%if %{with check}
# The test suite needs root, real networks and a second build. This check only passes messages through a three-node
# ring with the programs just built.
target/stage/usr/bin/evensong sandbox -- cpgbench -t 0.2 -s 1000
%endif

%install
target/stage/evensong-stage install --destdir %{buildroot} --prefix %{_prefix} --libdir %{_libdir} \
    --sbindir %{_sbindir} --mandir %{_mandir} --unitdir %{_unitdir}

# SELinux labels a file by its own path, so the daemon must be the file that the policy names.
mv %{buildroot}%{_sbindir}/evensongd %{buildroot}%{_sbindir}/corosync
ln -sf corosync %{buildroot}%{_sbindir}/evensongd
ln -sf corosync %{buildroot}%{_sbindir}/aisexec
gzip -9nr %{buildroot}%{_mandir}
ln -s evensongd.8.gz %{buildroot}%{_mandir}/man8/aisexec.8.gz

mv %{buildroot}%{_sysconfdir}/default %{buildroot}%{_sysconfdir}/sysconfig
mv %{buildroot}%{_sysconfdir}/dbus-1 %{buildroot}%{_datadir}
sed -i 's,/var/log/corosync/,%{_localstatedir}/log/cluster/,' \
    %{buildroot}%{_sysconfdir}/logrotate.d/corosync %{buildroot}%{_datadir}/doc/evensong/examples/corosync.conf
# An image-based system does not take /var from packages, so systemd must create the log directory.
sed -i '/^ExecStop=/a LogsDirectory=cluster' %{buildroot}%{_unitdir}/corosync.service
rmdir %{buildroot}/var/log/corosync
mkdir -p %{buildroot}%{_sysconfdir}/corosync/uidgid.d %{buildroot}%{_localstatedir}/lib/corosync \
    %{buildroot}%{_localstatedir}/log/cluster

install -D -m 644 rpm/evensong.cil %{buildroot}%{_datadir}/selinux/packages/evensong.cil

mv %{buildroot}%{_datadir}/doc/evensong/examples/* examples
cp -r %{buildroot}%{_datadir}/doc/evensong/licences .
(cd %{buildroot}%{_datadir} && rm -r doc/evensong evensong/etc evensong/installed-files)

current='/lib(cfg.so.7|cmap.so.4|corosync_common.so.4|cpg.so.4|evensong_replica.so.1|evs.so.4|quorum.so.5|sam.so.4|votequorum.so.8)'
(cd %{buildroot} && ls -d .%{_libdir}/lib*.so.*) | cut -c2- >libraries
grep -E "$current" libraries >current.files
grep -vE "$current" libraries >legacy.files

# The scripts never start or restart a service. When this package replaces the corosync package, erasing that one
# disables the units, so they are enabled again at the end of the transaction.
%pre
if [ "$1" = 1 ]; then
    for unit in corosync.service corosync-notifyd.service; do
        if systemctl --quiet is-enabled $unit 2>/dev/null; then echo $unit; fi
    done >%{enabled_units}
fi

%posttrans
if selinuxenabled 2>/dev/null; then
    semodule -X 200 -i %{_datadir}/selinux/packages/evensong.cil && restorecon -iR /run/evensong || :
fi
if [ -s %{enabled_units} ]; then xargs systemctl --quiet enable <%{enabled_units} || :; fi
rm -f %{enabled_units}
if [ -d /run/systemd/system ]; then systemctl daemon-reload || :; fi

%preun
if [ "$1" = 0 ]; then systemctl --quiet disable evensong-metrics.service 2>/dev/null || :; fi
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
    systemctl stop evensong-metrics.service corosync-notifyd.service corosync.service || :
fi

%postun
if [ "$1" = 0 ] && selinuxenabled 2>/dev/null; then semodule -X 200 -r evensong || :; fi
if [ -d /run/systemd/system ]; then systemctl daemon-reload || :; fi

%post libs -p /sbin/ldconfig
%postun libs -p /sbin/ldconfig
%post libs-legacy -p /sbin/ldconfig
%postun libs-legacy -p /sbin/ldconfig

%files
%license licences/*
%doc README.md CHANGELOG.md CONTRIBUTING.md docs examples
%dir %{_sysconfdir}/corosync
%dir %{_sysconfdir}/corosync/uidgid.d
%config(noreplace) %{_sysconfdir}/logrotate.d/corosync
%config(noreplace) %{_sysconfdir}/sysconfig/corosync
%config(noreplace) %{_sysconfdir}/sysconfig/corosync-notifyd
%{_bindir}/corosync-blackbox
%{_bindir}/corosync-xmlproc
%{_bindir}/cpgbench
%{_bindir}/evensong
%{_bindir}/evsbench
%{_sbindir}/aisexec
%{_sbindir}/corosync*
%{_sbindir}/evensong*
%{_unitdir}/*.service
%{_datadir}/augeas/lenses/corosync.aug
%{_datadir}/bash-completion/completions/*
%{_datadir}/corosync
%{_datadir}/dbus-1/system.d/evensong.conf
%{_datadir}/evensong
%{_datadir}/fish/vendor_completions.d/*
%{_datadir}/selinux/packages/evensong.cil
%{_datadir}/zsh/site-functions/*
%{_mandir}/man[1578]/*
%dir %{_localstatedir}/lib/corosync
%dir %{_localstatedir}/log/cluster

%files libs -f current.files
%license licences/*

%files libs-legacy -f legacy.files
%license licences/*

%files devel
%license licences/*
%{_includedir}/corosync
%{_includedir}/evensong
%{_includedir}/openais
%{_libdir}/evensong
%{_libdir}/lib*.a
%{_libdir}/lib*.so
%{_libdir}/pkgconfig/*.pc
%{_mandir}/man3/*

%changelog
* Sun Jan 10 2027 evensong developers <maintainers@evensong.example> - 0.8.0-1
- See CHANGELOG.md.

* Tue Jan 05 2027 evensong developers <maintainers@evensong.example> - 0.7.0-1
- See CHANGELOG.md.

* Mon Jan 04 2027 evensong developers <maintainers@evensong.example> - 0.6.0-1
- See CHANGELOG.md.

* Sun Jan 03 2027 evensong developers <maintainers@evensong.example> - 0.5.0-1
- See CHANGELOG.md.

* Wed Dec 30 2026 evensong developers <maintainers@evensong.example> - 0.4.0-1
- See CHANGELOG.md.

* Sun Dec 27 2026 evensong developers <maintainers@evensong.example> - 0.3.0-1
- See CHANGELOG.md.

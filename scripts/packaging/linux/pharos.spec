# scripts/package fills the build root. The scripts are those of the Debian package.
%global _build_id_links none
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1

Name: pharos
Version: %{pharos_version}
Release: 1
Summary: Service registry and configuration centre
License: Apache-2.0
AutoReqProv: no
Requires(pre): /usr/sbin/useradd, /usr/sbin/groupadd
Provides: user(pharos), group(pharos)

%description
Pharos replaces a Nacos server: service discovery with health checks,
configuration, DNS, users and permissions, and a web console.

%pre -f %{_sourcedir}/preinst
%post -f %{_sourcedir}/postinst
%preun -f %{_sourcedir}/prerm
%postun -f %{_sourcedir}/postrm

%files
/usr/bin/pharos
/usr/lib/systemd/system/pharos.service
%doc /usr/share/doc/pharos
%dir %attr(750, root, pharos) /etc/pharos
%config(noreplace) /etc/pharos/application.properties

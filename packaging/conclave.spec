# build.sh fills this in, and has put the files into the build root. They are stripped and compressed already.
%global __os_install_post %{nil}
%global _build_id_links none
%global _binary_filedigest_algorithm 8
%global use_source_date_epoch_as_buildtime 1
%global _buildhost localhost
%global glibc LGPL-2.1-or-later
%global libraft LGPL-3.0-only WITH LGPL-3.0-linking-exception

Name: conclave
Version: @VERSION@
Release: 1
Summary: Highly available cluster scheduler
License: Apache-2.0 AND MIT AND BSD-2-Clause AND BSD-3-Clause AND ISC AND %{glibc} AND %{libraft}
Packager: @MAINTAINER@
AutoProv: no
# rpm makes a package with configuration files require this, but provides it only with AutoProv.
Provides: config(%{name}) = %{version}-%{release}
# rpm finds the libraries of the program, but not those of the programs that it carries.
Requires: libarchive.so.13()(64bit), systemd, tzdata
Requires(post,preun,postun): systemd, coreutils, findutils, grep, sed
Recommends: (crun or runc), skopeo, containernetworking-plugins, iptables, nftables, drbd-utils, e2fsprogs, ca-certificates, restic, uacme, keepalived, socat, iproute, curl, jq

%description
Conclave keeps services running and starts jobs on a cluster of Linux hosts.
It replicates its state with Raft and implements the Mesos v1 HTTP APIs.

This package contains the master, agent and command-line tool. No service is
started until "conclave init" or "conclave join" is run.

%post
set -- configure
@POSTINST@

%preun
# The argument is the number of versions that stay. Those of dpkg are put in its place.
[ "$1" = 0 ] || exit 0
set -- remove
@PRERM@

%postun
[ "$1" = 0 ] || exit 0
set -- remove
@POSTRM@

%files -f @FILES@
%defattr(-,root,root,-)

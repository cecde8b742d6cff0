# The .deb and the .rpm of `make dist`; ./pack fills dist/root first.
name: oomfleet
arch: ${ARCH}
version: ${PACKAGE_VERSION}
version_schema: none
section: admin
maintainer: OOMFleet
homepage: https://github.com/oomfleet/oomfleet
license: Apache-2.0
description: |
  How much GPU memory a workload really needs
  Finds the smallest memory quota under which a workload runs on each card
  and driver, and serves it to schedulers.
recommends: [ca-certificates]
contents:
  - {src: dist/root/usr/, dst: /usr}
  - {dst: /usr/share/zsh/vendor-completions/_fleetctl, src: ../site-functions/_fleetctl, type: symlink, packager: deb}
  - {dst: /usr/share/doc/oomfleet/deploy, src: ../../oomfleet, type: symlink}
scripts:
  postinstall: deploy/package/postinstall
  preremove: deploy/package/preremove
overrides:
  deb: {depends: [libc6, passwd]}
  rpm: {depends: [glibc, /usr/sbin/useradd]}
rpm:
  buildhost: localhost

# What the packages for Debian and Red Hat have. release/build sets the variables.
name: klamm
arch: ${ARCH}
platform: linux
version: ${VERSION}
section: net
priority: optional
maintainer: The Klamm authors <klamm@localhost>
description: |
  A broker that every Kafka client can use, in one binary
  The same program is the command line for Klamm and for Apache Kafka.
license: Apache-2.0
contents:
  - {expand: true, src: "${STAGE}/klamm-linux-${ARCH}", dst: /usr/bin/klamm, file_info: {mode: 0755}}
  - {expand: true, src: "${STAGE}/klamm.service", dst: /usr/lib/systemd/system/klamm.service, file_info: {mode: 0644}}
  - {expand: true, src: "${STAGE}/server.properties", dst: /etc/klamm/server.properties, type: config|noreplace, file_info: {mode: 0644}}
  - {expand: true, src: "${STAGE}/completions/klamm.bash", dst: /usr/share/bash-completion/completions/klamm, file_info: {mode: 0644}}
  - {expand: true, src: "${STAGE}/completions/klamm.fish", dst: /usr/share/fish/vendor_completions.d/klamm.fish, file_info: {mode: 0644}}
  - {expand: true, src: "${STAGE}/completions/_klamm", dst: /usr/share/zsh/vendor-completions/_klamm, packager: deb, file_info: {mode: 0644}}
  - {expand: true, src: "${STAGE}/completions/_klamm", dst: /usr/share/zsh/site-functions/_klamm, packager: rpm, file_info: {mode: 0644}}
  - {expand: true, src: "${STAGE}/man", dst: /usr/share/man/man1, type: tree}
  - {src: LICENSE, dst: /usr/share/doc/klamm/copyright, packager: deb, file_info: {mode: 0644}}
  - {src: LICENSE, dst: /usr/share/licenses/klamm/LICENSE, type: license, packager: rpm, file_info: {mode: 0644}}
  - expand: true
    src: "${STAGE}/licenses-linux-${ARCH}"
    dst: /usr/share/licenses/klamm/THIRD-PARTY-LICENSES # not in /usr/share/doc, which slim systems leave out
    file_info: {mode: 0644}
scripts:
  postinstall: release/scripts/installed
  preremove: release/scripts/removing
  postremove: release/scripts/removed

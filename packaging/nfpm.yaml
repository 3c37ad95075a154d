# Used by tools/scripts/dist.sh. Source paths are relative to the directory that it stages.
name: guardyn
version: ${VERSION}
arch: ${ARCH}
section: net
maintainer: The Guardyn project
homepage: https://github.com/guardyn-edge/guardyn
description: Authoritative DNS server and reverse proxy with automatic HTTPS
overrides:
  deb:
    depends: [systemd | systemd-standalone-sysusers | systemd-sysusers]
  rpm:
    depends: [/usr/bin/systemd-sysusers]
recommends: [ca-certificates, logrotate]
umask: 0o022
scripts:
  postinstall: packaging/scripts/postinstall.sh
  preremove: packaging/scripts/preremove.sh
  postremove: packaging/scripts/postremove.sh
contents:
  - {src: gdn, dst: /usr/bin/gdn}
  - {src: packaging/systemd/*.service, dst: /usr/lib/systemd/system/}
  - {src: packaging/sysusers.conf, dst: /usr/lib/sysusers.d/guardyn.conf}
  # dpkg asks a question if both the operator and a release have changed a configuration file. So the
  # deb has only templates, from which postinstall.sh creates the missing files. rpm never asks.
  - {src: packaging/env/*.env, dst: /usr/share/guardyn/env/, packager: deb}
  - {dst: /etc/guardyn, type: dir, file_info: {mode: 0o755}, packager: deb}
  - {src: packaging/env/*.env, dst: /etc/guardyn/, type: config|noreplace, file_info: {mode: 0o600}, packager: rpm}
  - {src: packaging/logrotate.conf, dst: /etc/logrotate.d/guardyn, type: config|noreplace}
  - {src: packaging/fail2ban.conf, dst: /etc/fail2ban/filter.d/guardyn.conf, type: config|noreplace}
  - {src: packaging/monitoring/*, dst: /usr/share/guardyn/}
  - {src: man/*.gz, dst: /usr/share/man/man1/}
  - {src: ./*.md, dst: /usr/share/doc/guardyn/}
  - {src: docs, dst: /usr/share/doc/guardyn/docs, type: tree}
  - {src: copyright, dst: /usr/share/doc/guardyn/copyright}
  - {src: completions/gdn.bash, dst: /usr/share/bash-completion/completions/gdn}
  - {src: completions/gdn.fish, dst: /usr/share/fish/vendor_completions.d/gdn.fish}
  - {src: completions/_gdn, dst: /usr/share/zsh/vendor-completions/_gdn, packager: deb}
  - {src: completions/_gdn, dst: /usr/share/zsh/site-functions/_gdn, packager: rpm}

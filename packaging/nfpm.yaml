# The files and dependencies of the .deb and the .rpm.
# make-packages.sh sets VERSION, ARCH and FOLDER (the output of PyInstaller).
name: helios-desktop
version: ${VERSION}
arch: ${ARCH}
platform: linux
section: net
priority: optional
maintainer: The Helios Desktop authors <helios-desktop@localhost>
license: MIT
description: |
  Monitor for Helios and etcd clusters
  Shows the health, leader and history of a cluster, live or from a recording,
  and what happened before a failure. Includes a recorder that also sends
  alerts, and a demo gateway.

contents:
  - {src: "${FOLDER}", dst: /usr/lib/helios-desktop, type: tree, expand: true}
  - {src: /usr/lib/helios-desktop/helios-desktop, dst: /usr/bin/helios-desktop, type: symlink}
  - {src: /usr/lib/helios-desktop/helios-gateway, dst: /usr/bin/helios-gateway, type: symlink}

  - {src: packaging/linux/helios-desktop.desktop, dst: /usr/share/applications/helios-desktop.desktop}
  - {src: build/package/files/helios-desktop.metainfo.xml, dst: /usr/share/metainfo/helios-desktop.metainfo.xml}
  - {src: packaging/linux/helios-recording.xml, dst: /usr/share/mime/packages/helios-recording.xml}
  - {src: "build/package/files/icons/hicolor/**/*", dst: /usr/share/icons/hicolor}

  - {src: "build/package/files/man/*.gz", dst: /usr/share/man/man1}
  - {src: build/package/files/completion/helios-desktop, dst: /usr/share/bash-completion/completions/helios-desktop}
  - {src: build/package/files/completion/helios-gateway, dst: /usr/share/bash-completion/completions/helios-gateway}
  - {src: "build/package/files/completion/*.fish", dst: /usr/share/fish/vendor_completions.d}
  - src: "build/package/files/completion/_*"
    dst: /usr/share/zsh/vendor-completions
    packager: deb
  - src: "build/package/files/completion/_*"
    dst: /usr/share/zsh/site-functions
    packager: rpm

  - {src: packaging/linux/helios-gateway.service, dst: /usr/lib/systemd/system/helios-gateway.service}
  - {src: packaging/linux/helios-gateway.sysusers, dst: /usr/lib/sysusers.d/helios-gateway.conf}
  - {src: packaging/linux/helios-gateway.tmpfiles, dst: /usr/lib/tmpfiles.d/helios-gateway.conf}
  - {src: build/package/files/helios-gateway.toml, dst: /etc/helios-gateway.toml, type: config|noreplace}
  # An .rpm must list its own folders, or they are not removed.
  - {dst: /usr/share/helios-desktop, type: dir}
  - {src: "packaging/prometheus/*", dst: /usr/share/helios-desktop}
  - {dst: /usr/share/doc/helios-desktop, type: dir}
  - {src: LICENSE, dst: /usr/share/doc/helios-desktop/copyright}
  - {src: build/package/files/LICENCES.txt, dst: /usr/share/doc/helios-desktop/LICENCES.txt}
  - {src: CHANGELOG.md, dst: /usr/share/doc/helios-desktop/CHANGELOG.md}

scripts:
  postinstall: packaging/linux/after-install.sh
  preremove: packaging/linux/before-remove.sh
  postremove: packaging/linux/after-remove.sh

overrides:
  deb:
    depends:
      - libc6 (>= 2.36)
    # For the GUI. A server can omit them with --no-install-recommends.
    recommends: [libgl1, libegl1, libxcb1, libwayland-cursor0, fontconfig-config, shared-mime-info, desktop-file-utils]
  rpm:
    depends:
      - glibc >= 2.36
    recommends: [libglvnd-glx, libglvnd-egl, libxcb, libwayland-cursor, fontconfig, shared-mime-info, desktop-file-utils]

deb:
  compression: zstd
rpm:
  compression: zstd
  group: Applications/System

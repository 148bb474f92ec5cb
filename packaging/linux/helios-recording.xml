<?xml version="1.0" encoding="UTF-8"?>
<mime-info xmlns="http://www.freedesktop.org/standards/shared-mime-info">
  <mime-type type="application/x-helios-recording">
    <comment>Helios recording</comment>
    <sub-class-of type="application/vnd.sqlite3"/>
    <icon name="helios-desktop"/>
    <!-- The application id in SQLite's header (docs/reference/recording-format.md). -->
    <magic priority="70">
      <match type="string" offset="0" value="SQLite format 3\0">
        <match type="string" offset="68" value="HELI"/>
      </match>
    </magic>
    <glob pattern="*.helios"/>
  </mime-type>
</mime-info>

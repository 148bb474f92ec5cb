<?xml version="1.0" encoding="UTF-8"?>
<!-- The build fills in the release version and date. -->
<component type="desktop-application">
  <id>helios-desktop</id>
  <name>Helios Desktop</name>
  <summary>Monitor Raft clusters, live and recorded</summary>
  <metadata_license>CC0-1.0</metadata_license>
  <project_license>MIT</project_license>
  <developer_name>The Helios Desktop authors</developer_name>
  <description>
    <p>
      Helios Desktop monitors Helios clusters, with status panels, latency graphs and an event timeline.
      It also monitors etcd.
    </p>
    <ul>
      <li>All data is recorded, and one click shows the cluster at any past time</li>
      <li>Each event explains what it means in Raft, and what to check</li>
      <li>A local demo cluster really runs Raft: stop its leader or partition its network, and see what happens</li>
    </ul>
  </description>
  <launchable type="desktop-id">helios-desktop.desktop</launchable>
  <provides>
    <binary>helios-desktop</binary>
    <binary>helios-gateway</binary>
    <mediatype>application/x-helios-recording</mediatype>
  </provides>
  <content_rating type="oars-1.1"/>
  <releases>
    <release version="@VERSION@" date="@DATE@"/>
  </releases>
</component>

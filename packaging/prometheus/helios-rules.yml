# Prometheus alerting rules for helios-gateway. The scrape job must be named helios-gateway.
# The cluster rules drop the `instance` label, so that several recorders of one cluster raise a single alert.
groups:
  - name: helios-clusters
    interval: 5s
    rules:
      - alert: HeliosIncident
        # The recorder has already applied the delays and the severity of its own alerts, so there is no `for`.
        # The cause is dropped, because it can be refined. The worst severity wins if recorders disagree, and the
        # window bridges a takeover, since a new recorder needs up to 80 s to alert on a slow fault.
        expr: |
          max by (cluster, topic, severity) (max_over_time(helios_cluster_open_incidents{severity="critical"}[90s:5s]))
          or on (cluster, topic)
          max by (cluster, topic, severity) (max_over_time(helios_cluster_open_incidents{severity="warning"}[90s:5s]))
        annotations:
          summary: "{{ $labels.cluster }} has an incident: {{ $labels.topic }}."
          description: The recorder's web page shows what happened, and to which member.
      - alert: HeliosAlert
        # Thresholds, and the kinds of event that the recorder's settings select. As above, there is no `for`, and the
        # window bridges a takeover. It also lasts until HeliosNotObserving fires, if the cluster's state is unknown.
        expr: max by (cluster, kind, subject) (max_over_time(helios_cluster_alert[90s:5s]))
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} has an alert: {{ $labels.kind }}{{ with $labels.subject }} {{ . }}{{ end }}."
          description: Open the recorder in Helios Desktop to see the details in the timeline.
      - alert: HeliosWritesStopped
        expr: max by (cluster) (helios_cluster_writes{state="stopped"}) == 1
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "Writes to {{ $labels.cluster }} are stopped."
          description: The recorder's web page shows why.

  - name: helios-gateway
    interval: 5s
    rules:
      - alert: HeliosGatewayDown
        expr: up{job="helios-gateway"} == 0 or absent(up{job="helios-gateway"})
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Prometheus cannot scrape helios-gateway.
          description: Check that it is running, and see the error on the Targets page of Prometheus.
      - alert: HeliosNotObserving
        # Critical, because the cluster's alerts resolve when their series disappear.
        expr: helios_gateway_observing == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The state of {{ $labels.cluster }} is unknown."
          description: See the recorder's /readyz for the reason.
      - alert: HeliosNotRecording
        expr: helios_gateway_recording == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} is not being recorded."
          description: See the recorder's /readyz for the reason.
      - alert: HeliosNotDelivering
        expr: helios_gateway_delivering == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The recorder's own alerts about {{ $labels.cluster }} may not arrive."
          description: See the recorder's /readyz for the reason.
      - alert: HeliosNotSharing
        expr: helios_gateway_sharing == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The recorder is watching {{ $labels.cluster }} without NATS."
          description: See the recorder's /readyz for the reason.

# Run: promtool test rules helios-rules.test.yml
rule_files: [helios-rules.yml]
evaluation_interval: 5s
tests:
  - name: A fault stays one alert across causes, recorders and a takeover, and severity notice raises none
    interval: 5s
    input_series:
      - series: 'helios_cluster_open_incidents{instance="a", cluster="orders", topic="health", cause="stopped", severity="warning"}'
        values: _ 1x4 stale
      - series: 'helios_cluster_open_incidents{instance="b", cluster="orders", topic="health", cause="unreachable", severity="warning"}'
        values: _x12 1x8 stale
      - series: 'helios_cluster_open_incidents{instance="c", cluster="orders", topic="health", cause="stopped", severity="critical"}'
        values: _x16 1x4 stale
      - series: 'helios_cluster_open_incidents{instance="a", cluster="orders", topic="health", cause="membership_change", severity="notice"}'
        values: 1x40
    alert_rule_test:
      - {eval_time: 0s, alertname: HeliosIncident}
      - eval_time: 50s
        alertname: HeliosIncident
        exp_alerts:
          - exp_labels: {cluster: orders, topic: health, severity: warning}
            exp_annotations:
              summary: "orders has an incident: health."
              description: The recorder's web page shows what happened, and to which member.
      - eval_time: 70s
        alertname: HeliosIncident
        exp_alerts:
          - exp_labels: {cluster: orders, topic: health, severity: warning}
            exp_annotations:
              summary: "orders has an incident: health."
              description: The recorder's web page shows what happened, and to which member.
      - eval_time: 90s
        alertname: HeliosIncident
        exp_alerts:
          - exp_labels: {cluster: orders, topic: health, severity: critical}
            exp_annotations:
              summary: "orders has an incident: health."
              description: The recorder's web page shows what happened, and to which member.
      - {eval_time: 200s, alertname: HeliosIncident}

  - name: A threshold stays one alert across a takeover and two recorders
    interval: 5s
    input_series:
      - series: 'helios_cluster_alert{instance="a", cluster="orders", kind="threshold", subject="lag"}'
        values: _ 1x4 stale
      - series: 'helios_cluster_alert{instance="b", cluster="orders", kind="threshold", subject="lag"}'
        values: _x21 1x8 stale
      - series: 'helios_cluster_alert{instance="c", cluster="orders", kind="threshold", subject="lag"}'
        values: _x24 1x5 stale
    alert_rule_test:
      - {eval_time: 0s, alertname: HeliosAlert}
      - eval_time: 5s
        alertname: HeliosAlert
        exp_alerts: &lag
          - exp_labels: {cluster: orders, kind: threshold, subject: lag, severity: warning}
            exp_annotations:
              summary: "orders has an alert: threshold lag."
              description: Open the recorder in Helios Desktop to see the details in the timeline.
      - {eval_time: 100s, alertname: HeliosAlert, exp_alerts: *lag}
      - {eval_time: 130s, alertname: HeliosAlert, exp_alerts: *lag}
      - {eval_time: 230s, alertname: HeliosAlert, exp_alerts: *lag}
      - {eval_time: 240s, alertname: HeliosAlert}

  - name: Each threshold and each kind of event is an alert of its own
    interval: 5s
    input_series:
      - series: 'helios_cluster_alert{cluster="orders", kind="threshold", subject="lag"}'
        values: 1x2
      - series: 'helios_cluster_alert{cluster="orders", kind="threshold", subject="metric:gauge:queue{shard=\"a\"}"}'
        values: 1x2
      - series: 'helios_cluster_alert{cluster="orders", kind="leader_change"}'
        values: 1x2
    alert_rule_test:
      - eval_time: 5s
        alertname: HeliosAlert
        exp_alerts:
          - exp_labels: {cluster: orders, kind: threshold, subject: lag, severity: warning}
            exp_annotations:
              summary: "orders has an alert: threshold lag."
              description: Open the recorder in Helios Desktop to see the details in the timeline.
          - exp_labels: {cluster: orders, kind: threshold, subject: 'metric:gauge:queue{shard="a"}', severity: warning}
            exp_annotations:
              summary: 'orders has an alert: threshold metric:gauge:queue{shard="a"}.'
              description: Open the recorder in Helios Desktop to see the details in the timeline.
          - exp_labels: {cluster: orders, kind: leader_change, severity: warning}
            exp_annotations:
              summary: "orders has an alert: leader_change."
              description: Open the recorder in Helios Desktop to see the details in the timeline.

  - name: The loss of a cluster's data is reported before its threshold resolves
    interval: 5s
    input_series:
      - series: 'helios_cluster_alert{cluster="orders", kind="threshold", subject="lag"}'
        values: 1x4 stale
      - series: 'helios_gateway_observing{cluster="orders"}'
        values: 1x4 0x30
    alert_rule_test:
      - {eval_time: 60s, alertname: HeliosAlert, exp_alerts: *lag}
      - eval_time: 60s
        alertname: HeliosNotObserving
        exp_alerts:
          - exp_labels: {cluster: orders, severity: critical}
            exp_annotations:
              summary: "The state of orders is unknown."
              description: See the recorder's /readyz for the reason.
      - {eval_time: 115s, alertname: HeliosAlert}

  - name: Writes that pause for an election raise no alert
    interval: 5s
    input_series:
      - series: 'helios_cluster_writes{cluster="orders", state="stopped"}'
        values: 0 1 0 1 1 1
      - series: 'helios_cluster_writes{cluster="orders", state="working"}'
        values: 1 0 1 0 0 0
      - series: 'helios_cluster_writes{cluster="billing", state="working"}'
        values: 1x5
    alert_rule_test:
      - {eval_time: 20s, alertname: HeliosWritesStopped}
      - eval_time: 25s
        alertname: HeliosWritesStopped
        exp_alerts:
          - exp_labels: {cluster: orders, severity: critical}
            exp_annotations:
              summary: "Writes to orders are stopped."
              description: The recorder's web page shows why.

  - name: A gateway is down
    interval: 5s
    input_series:
      - series: 'up{job="helios-gateway", instance="a"}'
        values: 1 0x9
      - series: 'up{job="helios-gateway", instance="b"}'
        values: 1x10
    alert_rule_test:
      - {eval_time: 30s, alertname: HeliosGatewayDown}
      - eval_time: 35s
        alertname: HeliosGatewayDown
        exp_alerts:
          - exp_labels: {job: helios-gateway, instance: a, severity: critical}
            exp_annotations:
              summary: "Prometheus cannot scrape helios-gateway."
              description: Check that it is running, and see the error on the Targets page of Prometheus.

  - name: No gateway is scraped
    interval: 5s
    input_series:
      - series: 'up{job="node"}'
        values: 1x9
    alert_rule_test:
      - eval_time: 30s
        alertname: HeliosGatewayDown
        exp_alerts:
          - exp_labels: {job: helios-gateway, severity: critical}
            exp_annotations:
              summary: "Prometheus cannot scrape helios-gateway."
              description: Check that it is running, and see the error on the Targets page of Prometheus.

  - name: A gateway does not do its job
    interval: 5s
    input_series:
      - series: 'helios_gateway_observing{cluster="orders"}'
        values: 1x60 0x70
      - series: 'helios_gateway_recording{cluster="orders"}'
        values: 1x60 0x70
      - series: 'helios_gateway_delivering{cluster="orders"}'
        values: 1x60 0x70
      - series: 'helios_gateway_sharing{cluster="orders"}'
        values: 1x60 0x70
    alert_rule_test:
      - {eval_time: 330s, alertname: HeliosNotObserving}
      - eval_time: 335s
        alertname: HeliosNotObserving
        exp_alerts:
          - exp_labels: {cluster: orders, severity: critical}
            exp_annotations:
              summary: "The state of orders is unknown."
              description: See the recorder's /readyz for the reason.
      - {eval_time: 360s, alertname: HeliosNotRecording}
      - eval_time: 365s
        alertname: HeliosNotRecording
        exp_alerts:
          - exp_labels: {cluster: orders, severity: warning}
            exp_annotations:
              summary: "orders is not being recorded."
              description: See the recorder's /readyz for the reason.
      - {eval_time: 360s, alertname: HeliosNotDelivering}
      - eval_time: 365s
        alertname: HeliosNotDelivering
        exp_alerts:
          - exp_labels: {cluster: orders, severity: critical}
            exp_annotations:
              summary: "The recorder's own alerts about orders may not arrive."
              description: See the recorder's /readyz for the reason.
      - {eval_time: 600s, alertname: HeliosNotSharing}
      - eval_time: 605s
        alertname: HeliosNotSharing
        exp_alerts:
          - exp_labels: {cluster: orders, severity: warning}
            exp_annotations:
              summary: "The recorder is watching orders without NATS."
              description: See the recorder's /readyz for the reason.

# Prometheus alert rules for `evensong metrics`. List this file under rule_files in prometheus.yml.
groups:
  - name: evensong
    rules:
      - alert: EvensongDown
        expr: evensong_up == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The cluster daemon is stopped or not responding"
          description: Check systemctl status corosync and the log of the exporter.

      - alert: EvensongExporterDown
        expr: up == 0 and on (job, instance) last_over_time(evensong_up[1d])
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The exporter or its host cannot be scraped"
          description: Check the host and systemctl status evensong-metrics.

      - alert: EvensongNoQuorum
        expr: evensong_quorate == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The partition has no quorum"
          description: Bring nodes back or repair the network. evensong status lists the absent nodes.

      - alert: EvensongDeliveryStalled
        expr: evensong_delivery_state{state="stalled"} == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The ring delivers no messages"
          description: evensong status names the cause.

      - alert: EvensongNodeMissing
        expr: evensong_node_member == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.name }} is not a member"
          description: Check its daemon and the network.

      - alert: EvensongQuorumDeviceNotVoting
        expr: evensong_quorum_device_voting == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The quorum device does not vote for this node"
          description: Check corosync-qdevice and its connection to the arbiter.

      - alert: EvensongFault
        expr: evensong_fault{subject!="ring"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The daemon reports a fault: {{ $labels.subject }}"
          description: evensong status shows the diagnosis and a remedy.

      - alert: EvensongProblem
        expr: evensong_problem{severity="warning"} == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The cluster is degraded: {{ $labels.kind }} {{ $labels.name }}"
          description: evensong status shows the evidence and a remedy.

      - alert: EvensongTokenLosses
        expr: increase(evensong_token_losses_total[15m]) > 2
        labels: {severity: warning}
        annotations:
          summary: "The token was lost repeatedly"
          description: Check all nodes for packet loss and scheduling pauses.

      - alert: EvensongSlowToken
        expr: evensong_token_rotation_seconds > evensong_token_timeout_seconds / 2
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Token rotation takes more than half of the token timeout"
          description: Reduce the load on hosts and network, or raise totem.token.

      - alert: EvensongRetransmits
        expr: >-
          rate(evensong_retransmits_total[5m])
          > 1 + 0.05 * (rate(evensong_frames_sent_total[5m]) + rate(evensong_frames_received_total[5m]))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "More than 5% of the frames are retransmitted"
          description: Check the network for packet loss and MTU mismatches.

      - alert: EvensongLinkDown
        expr: evensong_link_up == 0 and ignoring (link) evensong_node_member == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.link }} to {{ $labels.name }} is down"
          description: Traffic uses the remaining links. Check cabling, routing and firewall.

      - alert: EvensongLinkFlapping
        expr: increase(evensong_link_downs_total[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.link }} to {{ $labels.name }} fails repeatedly"
          description: Check the link for packet loss and congestion.

      - alert: EvensongLinkLatency
        expr: evensong_link_latency_seconds > on (job, instance) group_left evensong_token_timeout_seconds / 20
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.link }} to {{ $labels.name }} has high latency"
          description: A round trip takes more than 5% of the token timeout. Check for congestion.

      - alert: EvensongClientBacklog
        expr: evensong_client_backlog_events > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Client {{ $labels.name }} (pid {{ $labels.pid }}) reads too slowly"
          description: A growing backlog blocks the senders of its groups. Check the process.

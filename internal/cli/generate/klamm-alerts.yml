# Prometheus alerts for Klamm. Severities: critical needs action now, warning within a day, info is good to know.
groups:
  - name: klamm-node
    rules:
      - alert: KlammBrokerDown
        expr: >-
          up{job="klamm"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          description: >-
            Prometheus cannot read the node's /metrics: the node is down, hangs, or is unreachable. Partitions without
            other replicas are unavailable.
          runbook: "Run `klamm doctor` on the node's machine. If the node stopped by itself, the end of its log says why."
      - alert: KlammDetailNotRead
        expr: >-
          (klamm_partition_series_on_metrics == 0 or klamm_group_series_on_metrics == 0)
          unless on (instance) up{job="klamm-detail"} == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus does not read /metrics/detail of {{ $labels.instance }}."
          description: >-
            The node has more than 2,000 partitions or committed offsets, so their series are only on /metrics/detail.
            Dashboards and alerts by topic, partition or group have no data.
          runbook: "`klamm generate prometheus` prints a configuration that reads both pages."
      - alert: KlammRestarts
        expr: >-
          changes(process_start_time_seconds{job="klamm"}[30m]) > 2
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} restarted {{ $value }} times within half an hour."
          description: "The node keeps stopping. Its clients have to wait for it after every restart."
          runbook: >-
            The log says before each start why the node stopped; `klamm debug bundle` collects the log and the
            configuration.
      - alert: KlammNoActiveController
        expr: >-
          sum(kafka_controller_kafkacontroller_activecontrollercount{job="klamm"}) != 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "There are {{ $value }} active controllers instead of one."
          description: >-
            Without an active controller, topics cannot be changed and leaders cannot be elected. More than one means
            that Prometheus reads several clusters in one job.
          runbook: "`klamm cluster health` shows what is wrong, and `klamm node list` which nodes are running."
      - alert: KlammMetadataStalled
        expr: >-
          kafka_server_raftmetrics_log_end_offset - kafka_server_raftmetrics_high_watermark > 100
          and on (instance)
          changes(kafka_server_raftmetrics_high_watermark[2m]) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not apply {{ $value }} metadata records."
          description: >-
            Changes to topics, configuration and leaders are written, but not committed or applied. Clients see old
            metadata.
          runbook: "`klamm cluster health`; also check klamm_log_fsync_seconds for a disk that hangs."
      - alert: KlammPanics
        expr: >-
          increase(klamm_server_panics_total[15m]) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} recovered from a panic."
          description: "A bug in Klamm closed the connections of the affected requests. The node keeps running."
          runbook: "Please report the bug. `klamm debug bundle` collects the log with the stack trace."
      - alert: KlammCertificateEnds
        expr: >-
          klamm_certificate_expiration_timestamp_seconds - time() < 14 * 24 * 3600
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: >-
            The certificate of listener {{ $labels.listener }} on {{ $labels.instance }} is valid for another
            {{ $value | humanizeDuration }} only.
          description: "After that, clients and other nodes refuse the connection."
          runbook: >-
            Replace the file in ssl.keystore.location; the node reads it again by itself. If klamm created the
            certificates, `klamm init --secure` renews them.
      - alert: KlammOpenFiles
        expr: >-
          process_open_fds{job="klamm"} / process_max_fds{job="klamm"} > 0.85
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its file descriptors in use."
          description: "At the limit, the node refuses connections."
          runbook: "`klamm doctor` shows the limit and how to raise it (ulimit -n, LimitNOFILE=)."
  - name: klamm-storage
    rules:
      - alert: KlammLogDirectoryFailed
        expr: >-
          klamm_log_directory_failed == 1
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "Log directory {{ $labels.directory }} of {{ $labels.instance }} has failed."
          description: >-
            A read, write or sync failed. The partitions in this directory are offline until the disk is repaired and
            the node restarted.
          runbook: "The error is in the log (\"log directory has failed\"); `klamm doctor` tests the disk."
      - alert: KlammLogDirectoryFull
        expr: >-
          klamm_log_directory_full == 1
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "Log directory {{ $labels.directory }} of {{ $labels.instance }} is full."
          description: >-
            Producers get KAFKA_STORAGE_ERROR and retry; consumers are not affected. Writes continue as soon as there
            is free space.
          runbook: >-
            `klamm topic list -o wide` shows the size of topics; free space with `klamm topic alter TOPIC --set
            retention.ms=...` or `klamm topic trim TOPIC`.
      - alert: KlammDiskAlmostFull
        expr: >-
          klamm_log_directory_free_bytes / klamm_log_directory_total_bytes < 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.directory }} of {{ $labels.instance }} has {{ $value | humanizePercentage }} of its space left.
          description: "When the disk is full, producers are refused."
          runbook: >-
            `klamm topic list -o wide` shows the size of topics; limit it with `klamm topic alter TOPIC --set
            retention.bytes=...`.
      - alert: KlammDiskFilling
        expr: >-
          predict_linear(klamm_log_directory_free_bytes[6h], 24 * 3600) < 0
          and
          klamm_log_directory_free_bytes / klamm_log_directory_total_bytes < 0.4
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.directory }} of {{ $labels.instance }} will be full within a day at the rate of the last six
            hours.
          description: "When the disk is full, producers are refused."
          runbook: >-
            `klamm topic list -o wide` shows the size of topics; shorten their retention with `klamm topic alter TOPIC
            --set retention.ms=...`.
      - alert: KlammDiskSaturated
        expr: >-
          rate(klamm_log_disk_saturated_seconds_total[5m]) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            The disk of {{ $labels.directory }} on {{ $labels.instance }} is saturated
            {{ $value | humanizePercentage }} of the time.
          description: "The disk limits producers. Their latency rises, and they may time out."
          runbook: >-
            `klamm cluster health` names the remedies that apply, such as a second volume, larger batches or more
            nodes.
      - alert: KlammPartitionNotCompacted
        expr: >-
          kafka_log_logcleanermanager_uncleanable_partitions_count > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} partitions in {{ $labels.logDirectory }} of {{ $labels.instance }} cannot be compacted."
          description: "They keep every record, and grow until the disk is full. Other partitions are compacted."
          runbook: >-
            `klamm topic describe TOPIC` names the partition and the reason. After removing the cause, restart the
            broker.
      - alert: KlammDamagedRecords
        expr: >-
          klamm_log_damaged_places > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "Logs in {{ $labels.directory }} of {{ $labels.instance }} are damaged in {{ $value }} places."
          description: >-
            The replica repairs itself from another one. If none has these records intact, consumers that reach them
            stop there.
          runbook: "`klamm cluster health` names the partitions, and `klamm explain TOPIC:PARTITION` says how to go on."
      - alert: KlammStoreDiffers
        expr: >-
          klamm_tier_store_differs == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has another object store than the other brokers."
          description: "It gets no tiered partitions, because no other broker would find what it uploads."
          runbook: "`klamm cluster health` names its store. Give the node the others' rsm.config keys, and restart it."
      - alert: KlammTieredStorageFails
        expr: >-
          sum by (topic) (klamm_tier_failing_partitions) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Uploads or reads of tiered storage fail in {{ $value }} partitions of {{ $labels.topic }}."
          description: >-
            While uploads fail, the disks fill, and a restore would lose more. While reads fail, consumers of old
            records wait.
          runbook: >-
            `klamm cluster health` names the reason, and says how long the disks last; `klamm doctor` checks the
            credentials and the rights.
      - alert: KlammBackupIsLate
        expr: >-
          max(klamm_backup_late) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The next restore point is overdue."
          description: "A restore would lose everything since the newest complete point."
          runbook: "`klamm cluster health` names the reason, and `klamm backup list` shows the points."
      - alert: KlammSlowDisk
        expr: >-
          histogram_quantile(0.99, sum by (instance, directory, le) (rate(klamm_log_fsync_seconds_bucket[10m]))) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            1% of the syncs of {{ $labels.directory }} on {{ $labels.instance }} take {{ $value | humanizeDuration }}
            or longer.
          description: "Producers with acks=all, consumer groups and metadata changes wait for these syncs."
          runbook: "`klamm doctor` measures the disk. Check whether other programs write to it."
  - name: klamm-partitions
    rules:
      - alert: KlammOfflinePartitions
        expr: >-
          max(kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions have no leader."
          description: "They cannot be written or read."
          runbook: "`klamm cluster health` lists them. They return when their broker or log directory does."
      - alert: KlammOfflineReplicas
        expr: >-
          kafka_server_replicamanager_offlinereplicacount > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} replicas on {{ $labels.instance }} are offline."
          description: "Their logs could not be opened, or their log directory failed."
          runbook: "The log has the reason for each partition; `klamm topic describe TOPIC` shows its replicas."
      - alert: KlammUnderReplicated
        expr: >-
          kafka_server_replicamanager_underreplicatedpartitions > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} have replicas out of sync."
          description: "A broker is down or cannot keep up. Nothing is lost yet, but another failure could lose data."
          runbook: "`klamm cluster health` lists them, `klamm node list` shows who is missing."
      - alert: KlammUnderMinISR
        expr: >-
          kafka_server_replicamanager_underminisrpartitioncount > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $value }} partitions led by {{ $labels.instance }} have fewer in-sync replicas than
            min.insync.replicas.
          description: "Producers with acks=all get NOT_ENOUGH_REPLICAS."
          runbook: "`klamm cluster health` lists them, `klamm node list` shows who is missing."
  - name: klamm-clients
    rules:
      - alert: KlammSlowRequests
        expr: >-
          histogram_quantile(0.99, sum by (instance, api, le) (rate(klamm_request_seconds_bucket{phase="local"}[5m]))) > 0.5
          or
          histogram_quantile(0.99, sum by (instance, api, le) (
            rate(klamm_request_seconds_bucket{phase="total", api="Produce"}[5m]))) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            1% of the {{ $labels.api }} requests to {{ $labels.instance }} take {{ $value | humanizeDuration }} or
            longer.
          description: "Clients have to wait. The time excludes long polls of consumers and group members."
          runbook: >-
            The log has lines with event=slow_request, which say where the time went; `klamm doctor` measures the
            disk.
      - alert: KlammProduceFails
        expr: >-
          sum by (instance) (rate(kafka_server_brokertopicmetrics_failedproducerequests_total{topic=""}[5m]))
          /
          sum by (instance) (rate(kafka_server_brokertopicmetrics_totalproducerequests_total{topic=""}[5m])) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $value | humanizePercentage }} of what producers send."
          description: >-
            Batches are too large or invalid, or too few replicas are in sync. klamm_produce_too_large_total,
            klamm_produce_invalid_total and klamm_produce_out_of_order_total show the reason.
          runbook: "`klamm topic config TOPIC --all` shows max.message.bytes and min.insync.replicas."
      - alert: KlammClientsRefused
        expr: >-
          sum by (instance, reason) (increase(klamm_server_refused_total[10m])) > 10
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} refused {{ $value | humanize }} requests or connections within ten minutes:
            {{ $labels.reason }}.
          description: >-
            Reasons: size and header mean that it was not a Kafka request or larger than socket.request.max.bytes, api
            that the node does not support it, per_ip that max.connections.per.ip was reached, and budget that the
            memory for requests is used up.
          runbook: >-
            `klamm debug api-versions` shows the supported APIs. At level DEBUG, the log names the clients (`klamm
            node log-level`).
      - alert: KlammConnectionsNotAccepted
        expr: >-
          increase(kafka_network_acceptor_acceptorerrors_total[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot accept connections."
          description: "The operating system refuses them, usually because too many files are open."
          runbook: "`klamm doctor` shows the limit of open files."
  - name: klamm-groups
    rules:
      - alert: KlammGroupLagGrows
        expr: >-
          max by (consumergroup, topic) (klamm_consumergroup_lag_seconds) > 300
          and on (consumergroup, topic)
          max by (consumergroup, topic) (deriv(kafka_consumergroup_lag_sum[15m])) > 0
          unless on (consumergroup)
          klamm_job_group{state="paused"}
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Group {{ $labels.consumergroup }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}, and
            the lag is growing.
          description: "Producers are faster than the group."
          runbook: >-
            `klamm group lag {{ $labels.consumergroup }}` shows the partitions, and `klamm group members
            {{ $labels.consumergroup }}` which members read them.
      # A consumer that keeps crashing has no member between its starts, for up to five minutes on Kubernetes.
      - alert: KlammGroupStuck
        expr: >-
          (
            (
              max by (consumergroup, topic) (kafka_consumergroup_lag_sum) > 0
              and
              max by (consumergroup, topic) (changes(kafka_consumergroup_current_offset_sum[15m])) == 0
              and on (consumergroup)
              max by (consumergroup) (max_over_time(kafka_consumergroup_members[6m])) > 0
            )
            or
            (
              max by (consumergroup, topic) (klamm_consumergroup_stuck unless klamm_sharegroup_lag)
              and on (consumergroup)
              max by (consumergroup) (kafka_consumergroup_members) > 0
            )
          )
          unless on (consumergroup)
          klamm_job_group{state="paused"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Group {{ $labels.consumergroup }} does not advance in some or all partitions of {{ $labels.topic }}."
          description: "Its members hang, keep failing on the same record, or never commit."
          runbook: "`klamm explain group {{ $labels.consumergroup }}` names the member, the partition and the next record."
      - alert: KlammGroupAbandoned
        expr: >-
          max by (consumergroup, topic) (klamm_consumergroup_lag_seconds) > 3600
          and on (consumergroup, topic)
          klamm_consumergroup_stuck
          and on (consumergroup)
          max by (consumergroup) (kafka_consumergroup_members) == 0
          unless on (consumergroup)
          klamm_job_group{state="paused"}
        for: 1h
        labels:
          severity: info
        annotations:
          summary: >-
            Group {{ $labels.consumergroup }} has no members and is {{ $value | humanizeDuration }} behind in
            {{ $labels.topic }}.
          description: "The application is stopped, or the group is no longer used."
          runbook: >-
            `klamm group describe {{ $labels.consumergroup }}` shows the group; if it is no longer needed, `klamm
            group delete {{ $labels.consumergroup }}` deletes it.
      - alert: KlammGroupNeverCommits
        expr: >-
          max by (consumergroup, topic) (max_over_time(klamm_consumergroup_uncommitted_records[6m])) > 0
          unless on (consumergroup)
          kafka_consumergroup_current_offset_sum
          unless on (consumergroup)
          klamm_job_group
        for: 15m
        labels:
          severity: info
        annotations:
          summary: >-
            Group {{ $labels.consumergroup }} has never committed, and may not have read {{ $value }} records of
            {{ $labels.topic }}.
          description: >-
            Its members hang before their first commit, have started at the end of a quiet topic, or do not commit by
            design. A broker cannot tell which.
          runbook: >-
            `klamm group members {{ $labels.consumergroup }}` shows which processes to look at. Silence this alert for
            a group that does not commit by design.
      - alert: KlammShareGroupStuck
        expr: >-
          (
            max by (consumergroup, topic) (klamm_sharegroup_lag) > 0
            and on (consumergroup, topic)
            klamm_consumergroup_stuck
          )
          or
          max by (consumergroup, topic) (
            label_replace(
              label_replace(klamm_queue_unserved_jobs > 0, "consumergroup", "$1", "queue", "(.+)"),
              "topic", "$1", "queue", "(.+)"
            )
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            Share group or queue {{ $labels.consumergroup }} is stuck with {{ $value }} unfinished records of
            {{ $labels.topic }}.
          description: "It has no workers, its workers keep failing, or its dead letter topic cannot be used."
          runbook: "`klamm explain group {{ $labels.consumergroup }}` names the cause."
      - alert: KlammQueueHasDeadJobs
        expr: >-
          max by (queue) (klamm_queue_dead_jobs) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Queue {{ $labels.queue }} has {{ $value }} dead jobs."
          description: >-
            Its workers have rejected these jobs, or failed on them too often. They stay in the dead letter topic.
          runbook: >-
            `klamm queue dead {{ $labels.queue }}` shows their reasons. After mending the cause, `klamm queue retry
            {{ $labels.queue }}` moves them back.
      - alert: KlammPartitionsHeld
        expr: >-
          max by (topic) (klamm_topic_held_partitions) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} new partitions of {{ $labels.topic }} still show no records to consumers."
          description: "They wait for a producer or a group, so that keys keep their order. Retention waits too."
          runbook: >-
            `klamm topic describe {{ $labels.topic }}` names who is awaited, and `klamm topic open-partitions
            {{ $labels.topic }}` ends the wait.
      - alert: KlammTransactionHangs
        expr: >-
          klamm_transactions_hanging > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $value }} transactions in partitions of {{ $labels.instance }} have no coordinator that will end them.
          description: "Readers of committed records wait for them."
          runbook: "`klamm txn hanging` shows them, and says how to end them."
  - name: klamm-services
    rules:
      - alert: KlammServiceDown
        expr: >-
          up{job="klamm-services"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The service at {{ $labels.instance }} does not answer."
          description: >-
            Prometheus cannot read its /metrics: it is down, frozen, or unreachable. Its jobs stand still unless
            another instance takes them over.
          runbook: >-
            `klamm cluster health` shows which jobs nobody runs. If the service stopped by itself, the end of its log
            says why.
      - alert: KlammServiceUnhealthy
        expr: >-
          klamm_service_healthy == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The service {{ $labels.service }} at {{ $labels.instance }} cannot do its work."
          description: "It cannot use the cluster, has lost a topic with its state, or has not caught up with it."
          runbook: "`klamm cluster health` and the event service_unhealthy in its log name the reason."
      - alert: KlammConnectorFailed
        expr: >-
          max by (name) (max_over_time(klamm_job_state{kind="connector", state=~"failed|retrying"}[2m]))
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Connector {{ $labels.name }} or one of its tasks has failed, or keeps retrying."
          description: "It copies no records, or only some."
          runbook: "`klamm connect status {{ $labels.name }}` shows the error."
      - alert: KlammQueryFailed
        expr: >-
          max by (kind, name) (max_over_time(klamm_job_state{kind=~"query|view", state="failed"}[2m]))
          or
          max by (kind, name) (klamm_job_row_errors) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The {{ $labels.kind }} {{ $labels.name }} keeps failing, or has rows with errors."
          description: "Its result does not change until the cause is removed."
          runbook: "`klamm explain query {{ $labels.name }}` shows the error."
      - alert: KlammQueryStalled
        expr: >-
          max by (kind, name) (klamm_job_state{kind=~"query|view", state="retrying"})
          or
          max by (kind, name) (klamm_job_lag_seconds{kind="view"} > 300 unless ignoring (state) klamm_job_state{state="paused"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.kind }} {{ $labels.name }} has stalled, or is far behind."
          description: "It cannot read an input or write its result, or its inputs are faster than it is."
          runbook: "`klamm explain query {{ $labels.name }}` says what it waits for."
      - alert: KlammRecordsDropped
        expr: >-
          max by (kind, name) (
            increase(klamm_job_dropped_records_total[15m]) > 0
            or
            klamm_job_dropped_records_total > 0 unless last_over_time(klamm_job_dropped_records_total[15m] offset 15m)
          )
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.kind }} {{ $labels.name }} has dropped records or rows."
          description: "They were unreadable, late or refused, and its result lacks them."
          runbook: "`klamm cluster health` counts them, and names the command that shows examples."
      - alert: KlammDelayedRecordsLate
        expr: >-
          max by (name) (klamm_job_state{kind="delay", state=~"failed|retrying"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The records of delay topic {{ $labels.name }} are not delivered on time."
          description: "The scheduler cannot read the topic or write to its target."
          runbook: "`klamm cluster health` names the cause."
      - alert: KlammMirrorHasProblems
        expr: >-
          max by (mirror) (klamm_mirror_problems) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Mirror {{ $labels.mirror }} has {{ $value }} problems."
          description: >-
            It cannot reach its source, or has stopped copying some partitions. A failover would lose more records.
          runbook: "`klamm mirror describe {{ $labels.mirror }}` lists them."
      - alert: KlammFailoverAtRisk
        expr: >-
          max by (mirror) (klamm_mirror_failover_at_risk) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Mirror {{ $labels.mirror }} is not ready to take over."
          description: >-
            A failover would lose or repeat more than five minutes of work, or some users could not log in afterwards.
          runbook: "`klamm mirror describe {{ $labels.mirror }}` says what a failover would cost now."

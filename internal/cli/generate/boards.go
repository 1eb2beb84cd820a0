package generate

const (
	perTopic = "kafka_server_brokertopicmetrics_"
	manager  = "kafka_server_replicamanager_"
	control  = "kafka_controller_kafkacontroller_"
	ofTopic  = `topic=~"$topic", topic!=""`
	ofGroup  = `consumergroup=~"$consumergroup", topic=~"$topic"`
)

// quantileOf returns a quantile of request latency for the phase and APIs that the matchers select.
func quantileOf(q, matchers string) string {
	return "histogram_quantile(" + q + ", sum by (api, le) (" + rate("klamm_request_seconds_bucket", matchers) + "))"
}

// sumOfPartitions adds up a value of partitions by some labels. After a partition or a group has moved, two nodes have its series
// for a while, and it must count once.
func sumOfPartitions(labels, value string) string {
	return "sum by (" + labels + ") (max by (" + labels + ", partition) (" + value + "))"
}

// overview returns the board with the health of the cluster.
func overview() board {
	return board{
		uid: "klamm-overview", title: "Klamm / Overview", about: "Health and traffic of the cluster.",
		variables: []variable{instances()},
		rows: []row{
			{"Health", 4, []panel{
				stat("Brokers", "Brokers that are not fenced.", "none", "max("+on("kafka_brokers", "")+")", needed(1)),
				stat("Active controllers", "There must be exactly one.", "none",
					"sum("+on(control+"activecontrollercount", "")+")", needed(1)),
				stat("Offline partitions", "Partitions without a leader cannot be written or read.", "none",
					"max("+on(control+"offlinepartitionscount", "")+")", good(1, 1)),
				stat("Under-replicated", "Partitions with fewer in-sync replicas than replicas.", "none",
					"sum("+on(manager+"underreplicatedpartitions", "")+")", good(1, 10)),
				stat("Under min.insync.replicas", "Producers with acks=all are refused.", "none",
					"sum("+on(manager+"underminisrpartitioncount", "")+")", good(1, 1)),
				stat("Failed log directories", "Their partitions are offline.", "none",
					"sum("+on("klamm_log_directory_failed", "")+")", good(1, 1)),
				stat("Topics", "", "none", "max("+on(control+"globaltopiccount", "")+")", nil),
				stat("Partitions", "", "none", "max("+on(control+"globalpartitioncount", "")+")", nil),
				stat("Consumer groups", "", "none",
					"sum("+on("kafka_coordinator_group_groupmetadatamanager_numgroups", "")+")", nil),
				stat("Connections", "", "none", "sum("+on("kafka_server_socket_server_metrics_connection_count", "")+")", nil),
				stat("Free disk", "Of the log directory with the least free space.", "percentunit",
					"min("+on("klamm_log_directory_free_bytes", "")+" / "+on("klamm_log_directory_total_bytes", "")+")",
					needed(0.1)),
				stat("Oldest uncommitted record", "Of all groups.", "s",
					"max("+on("klamm_consumergroup_lag_seconds", "")+")", good(300, 3600)),
			}},
			{"Traffic", 8, []panel{
				graph(8, "Records in", "Records written to logs.", "wps",
					query{"sum by (instance) (" + rate(perTopic+"messagesin_total", `topic=""`) + ")", "{{instance}}"}),
				graph(8, "Bytes in and out", "Bytes of record batches.", "Bps",
					query{"sum(" + rate(perTopic+"bytesin_total", `topic=""`) + ")", "in"},
					query{"sum(" + rate(perTopic+"bytesout_total", `topic=""`) + ")", "out"}),
				graph(8, "Requests", "Requests by API.", "reqps", query{"sum by (request) (" +
					rate("kafka_network_requestmetrics_requests_total", "") + ")", "{{request}}"}),
			}},
			{"Latency", 8, []panel{
				graph(8, "Produce", "From the arrival of a request to the end of its response.", "s",
					query{quantileOf("0.5", `phase="total", api="Produce"`), "median"},
					query{quantileOf("0.99", `phase="total", api="Produce"`), "99%"}),
				graph(8, "Handlers, 99%", "Time in handlers, without long polls.", "s",
					query{quantileOf("0.99", `phase="local"`), "{{api}}"}),
				graph(8, "Failed requests", "Partitions of Produce and Fetch requests that got an error.", "ops",
					query{"sum(" + rate(perTopic+"failedproducerequests_total", `topic=""`) + ")", "Produce"},
					query{"sum(" + rate(perTopic+"failedfetchrequests_total", `topic=""`) + ")", "Fetch"}),
			}},
			{"Groups", 8, []panel{
				graph(12, "Lag in time, top 10 groups", "Age of the oldest uncommitted record.", "s",
					query{"topk(10, max by (consumergroup, topic) (" + on("klamm_consumergroup_lag_seconds", "") + "))",
						"{{consumergroup}} {{topic}}"}),
				graph(12, "Lag in records, top 10 groups", "", "short",
					query{"topk(10, max by (consumergroup, topic) (" + on("kafka_consumergroup_lag_sum", "") + "))",
						"{{consumergroup}} {{topic}}"}),
			}},
		},
	}
}

// topics returns the board for topics and partitions.
func topics() board {
	return board{
		uid: "klamm-topics", title: "Klamm / Topics", about: "Traffic and size of topics.",
		variables: []variable{instances(), {"topic", "Topic", "label_values(kafka_topic_partitions, topic)"}},
		rows: []row{
			{"Traffic", 8, []panel{
				graph(8, "Records in", "By topic.", "wps",
					query{"sum by (topic) (" + rate(perTopic+"messagesin_total", ofTopic) + ")", "{{topic}}"}),
				graph(8, "Bytes in", "By topic.", "Bps",
					query{"sum by (topic) (" + rate(perTopic+"bytesin_total", ofTopic) + ")", "{{topic}}"}),
				graph(8, "Bytes out", "By topic, to consumers.", "Bps",
					query{"sum by (topic) (" + rate(perTopic+"bytesout_total", ofTopic) + ")", "{{topic}}"}),
			}},
			{"Requests", 8, []panel{
				graph(8, "Partitions of Produce requests", "By topic.", "ops",
					query{"sum by (topic) (" + rate(perTopic+"totalproducerequests_total", ofTopic) + ")", "{{topic}}"}),
				graph(8, "Reads for Fetch requests", "By topic.", "ops",
					query{"sum by (topic) (" + rate(perTopic+"totalfetchrequests_total", ofTopic) + ")", "{{topic}}"}),
				graph(8, "Failed", "By topic: requests with an error, and rejected bytes.", "ops",
					query{"sum by (topic) (" + rate(perTopic+"failedproducerequests_total", ofTopic) + ")", "Produce {{topic}}"},
					query{"sum by (topic) (" + rate(perTopic+"failedfetchrequests_total", ofTopic) + ")", "Fetch {{topic}}"},
					query{"sum by (topic) (" + rate(perTopic+"bytesrejected_total", ofTopic) + ")", "rejected bytes {{topic}}"}),
			}},
			{"Size", 8, []panel{
				graph(8, "Size", "Bytes of all replicas, by topic.", "bytes",
					query{"sum by (topic) (" + on("kafka_log_log_size", ofTopic) + ")", "{{topic}}"}),
				graph(8, "Records kept",
					"Offsets between the log start and the high watermark. Compacted topics have fewer records.", "short",
					query{sumOfPartitions("topic", on("kafka_topic_partition_current_offset", ofTopic)+" - "+
						on("kafka_topic_partition_oldest_offset", ofTopic)), "{{topic}}"}),
				graph(8, "Segments", "Of all replicas, by topic.", "none",
					query{"sum by (topic) (" + on("kafka_log_log_numlogsegments", ofTopic) + ")", "{{topic}}"}),
			}},
			{"Partitions", 9, []panel{
				table(8, "Partitions", "", "none", "max by (topic) ("+on("kafka_topic_partitions", ofTopic)+")"),
				table(8, "Largest partitions", "Bytes of the largest replica.", "bytes",
					"topk(50, max by (topic, partition) ("+on("kafka_log_log_size", ofTopic)+"))"),
				table(8, "Unhealthy partitions", "Without a leader, under-replicated or under min.insync.replicas.", "none",
					on("kafka_topic_partition_under_replicated_partition", ofTopic)+" == 1 or "+
						on("kafka_cluster_partition_underminisr", ofTopic)+" == 1 or "+
						on("kafka_topic_partition_leader", ofTopic)+" < 0"),
			}},
		},
	}
}

// groups returns the board for consumer groups.
func groups() board {
	return board{
		uid: "klamm-groups", title: "Klamm / Groups", about: "Lag, throughput and members of consumer groups.",
		variables: []variable{instances(),
			{"consumergroup", "Group", "label_values(kafka_consumergroup_members, consumergroup)"},
			{"topic", "Topic", "label_values(kafka_topic_partitions, topic)"}},
		rows: []row{
			{"Lag", 9, []panel{
				graph(12, "Lag in time", "Age of the oldest record that the group has not committed.", "s",
					query{"max by (consumergroup, topic) (" + on("klamm_consumergroup_lag_seconds", ofGroup) + ")",
						"{{consumergroup}} {{topic}}"}),
				graph(12, "Lag in records", "Records between the committed offset and the high watermark.", "short",
					query{sumOfPartitions("consumergroup, topic", on("kafka_consumergroup_lag", ofGroup)),
						"{{consumergroup}} {{topic}}"}),
			}},
			{"Throughput", 8, []panel{
				graph(12, "Consumed", "Records per second, from committed offsets.", "wps",
					query{sumOfPartitions("consumergroup, topic",
						"deriv("+on("kafka_consumergroup_current_offset", ofGroup)+"[5m])"), "{{consumergroup}} {{topic}}"}),
				graph(12, "Produced", "Records per second written to the topics.", "wps", query{sumOfPartitions("topic",
					"deriv("+on("kafka_topic_partition_current_offset", ofTopic)+"[5m])"), "{{topic}}"}),
			}},
			{"Members", 8, []panel{
				graph(8, "Members", "", "none", query{"max by (consumergroup) (" +
					on("kafka_consumergroup_members", `consumergroup=~"$consumergroup"`) + ")", "{{consumergroup}}"}),
				graph(8, "Groups by state", "Of all groups.", "none",
					query{"sum(" + on("kafka_coordinator_group_groupmetadatamanager_numgroupsstable", "") + ")", "stable"},
					query{"sum(" + on("kafka_coordinator_group_groupmetadatamanager_numgroupspreparingrebalance", "") + ")",
						"preparing rebalance"},
					query{"sum(" + on("kafka_coordinator_group_groupmetadatamanager_numgroupscompletingrebalance", "") +
						")", "completing rebalance"},
					query{"sum(" + on("kafka_coordinator_group_groupmetadatamanager_numgroupsempty", "") + ")", "empty"}),
				graph(8, "Rebalances and commits", "Of all groups.", "ops",
					query{"sum(" + rate("kafka_server_group_coordinator_metrics_group_completed_rebalance_total", "") + ")",
						"rebalances of classic groups"},
					query{"sum(" + rate("kafka_server_group_coordinator_metrics_consumer_group_rebalance_total", "") + ")",
						"of consumer groups"},
					query{"sum(" + rate("kafka_server_group_coordinator_metrics_share_group_rebalance_total", "") + ")",
						"of share groups"},
					query{"sum(" + rate("kafka_server_group_coordinator_metrics_streams_group_rebalance_total", "") + ")",
						"of streams groups"},
					query{"sum(" + rate("kafka_server_group_coordinator_metrics_offset_commit_total", "") + ")",
						"offsets committed"}),
			}},
			{"Share groups and queues", 8, []panel{
				graph(6, "Unfinished records", "Of share groups, including those of queues.", "short",
					query{"max by (consumergroup, topic) (" + on("klamm_sharegroup_lag", ofGroup) + ")",
						"{{consumergroup}} {{topic}}"}),
				graph(6, "Oldest unfinished record", "", "s",
					query{"max by (consumergroup, topic) (" + on("klamm_sharegroup_lag_seconds", ofGroup) + ")",
						"{{consumergroup}} {{topic}}"}),
				graph(6, "Jobs", "Of all queues.", "short",
					query{"max by (queue) (" + on("klamm_queue_waiting_jobs", "") + ")", "waiting {{queue}}"},
					query{"max by (queue) (" + on("klamm_queue_running_jobs", "") + ")", "running {{queue}}"}),
				graph(6, "Dead jobs", "klamm queue retry moves them back.", "short",
					query{"max by (queue) (" + on("klamm_queue_dead_jobs", "") + ")", "{{queue}}"}),
			}},
			{"By partition", 10, []panel{
				table(8, "Committed offsets", "", "none",
					"max by (consumergroup, topic, partition) ("+on("kafka_consumergroup_current_offset", ofGroup)+")"),
				table(8, "Lag in records", "", "none",
					"topk(100, max by (consumergroup, topic, partition) ("+on("kafka_consumergroup_lag", ofGroup)+") > 0)"),
				table(8, "Lag in time", "", "s", "topk(100, max by (consumergroup, topic, partition) ("+
					on("klamm_consumergroup_lag_seconds", ofGroup)+") > 0)"),
			}},
		},
	}
}

// clients returns the board for connections and requests.
func clients() board {
	return board{
		uid: "klamm-clients", title: "Klamm / Clients", about: "Connections, requests, latency and errors.",
		variables: []variable{instances(), {"api", "API", "label_values(klamm_request_seconds_count, api)"}},
		rows: []row{
			{"Connections", 8, []panel{
				graph(8, "Open", "By listener.", "none", query{"sum by (listener) (" +
					on("kafka_server_socket_server_metrics_connection_count", "") + ")", "{{listener}}"}),
				graph(8, "Opened and closed", "A high rate means that clients open a connection for each request.", "cps",
					query{"sum by (listener) (" + rate("kafka_server_socket_server_metrics_connection_creation_total", "") +
						")", "opened {{listener}}"},
					query{"sum by (listener) (" + rate("kafka_server_socket_server_metrics_connection_close_total", "") +
						")", "closed {{listener}}"}),
				graph(8, "Refused", "Requests and connections, by reason.", "ops",
					query{"sum by (reason) (" + rate("klamm_server_refused_total", "") + ")", "{{reason}}"}),
			}},
			{"Clients", 8, []panel{
				graph(16, "Connections by library", "As clients report it (ApiVersions).", "none",
					query{"sum by (library, version) (" + on("klamm_clients", "") + ")", "{{library}} {{version}}"}),
				graph(8, "Clients that push metrics (KIP-714)", "Their metrics are on /metrics/detail as klamm_client_*.", "none",
					query{"sum(" + on("klamm_telemetry_instances", "") + ")", "clients"},
					query{"sum(" + on("klamm_telemetry_series", "") + ")", "series"}),
			}},
			{"Requests", 8, []panel{
				graph(8, "By API", "", "reqps", query{"sum by (request) (" +
					rate("kafka_network_requestmetrics_requests_total", `request=~"$api"`) + ")", "{{request}}"}),
				graph(8, "By version", "Old versions mean old clients.", "reqps",
					query{"sum by (request, version) (" + rate("kafka_network_requestmetrics_requests_total",
						`request=~"$api"`) + ")", "{{request}} v{{version}}"}),
				graph(8, "Bytes sent", "By listener.", "Bps", query{"sum by (listener) (" +
					rate("kafka_server_socket_server_metrics_outgoing_byte_total", "") + ")", "{{listener}}"}),
			}},
			{"Latency", 8, []panel{
				graph(12, "99%, by API", "From the arrival of a request to the end of its response, including long polls.",
					"s", query{quantileOf("0.99", `phase="total", api=~"$api"`), "{{api}}"}),
				graph(12, "Time by phase", "Seconds per second that requests spend in each phase.", "s",
					query{"sum by (phase) (" + rate("klamm_request_seconds_sum", `phase!="total", api=~"$api"`) + ")",
						"{{phase}}"}),
			}},
			{"Quotas", 8, []panel{
				graph(12, "Clients that wait",
					"How long the 10 slowest clients had to wait because of a quota, on average over their requests.", "ms",
					query{"topk(10, " + on("kafka_server_quota_throttle_time", "") + " > 0)",
						"{{user}} {{client_id}} {{resource}}"}),
				graph(12, "Clients with a quota", "The 10 that produce or consume most.", "Bps",
					query{"topk(10, " + on("kafka_server_quota_byte_rate", "") + ")", "{{user}} {{client_id}} {{resource}}"}),
			}},
			{"Refused records", 8, []panel{
				graph(12, "Refused batches by reason", "", "ops",
					query{"sum(" + rate("klamm_produce_too_large_total", "") + ")", "over max.message.bytes"},
					query{"sum(" + rate("klamm_produce_invalid_total", "") + ")", "invalid"},
					query{"sum(" + rate("klamm_produce_out_of_order_total", "") + ")", "sequence gap"}),
				graph(12, "Errors by API", "Some errors are normal, such as NOT_LEADER_OR_FOLLOWER after a leader change.", "ops",
					query{"sum by (request, error) (" +
						rate("kafka_network_requestmetrics_errors_total", `request=~"$api"`) + ")", "{{request}} {{error}}"}),
				graph(12, "Fetch sessions", "", "none",
					query{"sum(" + on("kafka_server_fetchsessioncache_numincrementalfetchsessions", "") + ")", "open"}),
			}},
		},
	}
}

// nodes returns the board for the process and its disks.
func nodes() board {
	return board{
		uid: "klamm-node", title: "Klamm / Node", about: "The process, its disks and the metadata log.",
		variables: []variable{instances()},
		rows: []row{
			{"Process", 8, []panel{
				graph(6, "CPU", "CPUs in use.", "none",
					query{"sum by (instance) (" + rate("process_cpu_seconds_total", "") + ")", "{{instance}}"}),
				graph(6, "Memory", "", "bytes",
					query{"sum by (instance) (" + on("process_resident_memory_bytes", "") + ")", "resident {{instance}}"},
					query{"sum by (instance) (" + on("go_memstats_heap_inuse_bytes", "") + ")", "heap {{instance}}"}),
				graph(6, "Garbage collection", "Share of time in which the process was paused.", "percentunit",
					query{"sum by (instance) (" + rate("go_gc_duration_seconds_sum", "") + ")", "{{instance}}"}),
				graph(6, "Goroutines and files", "", "none",
					query{"sum by (instance) (" + on("go_goroutines", "") + ")", "goroutines {{instance}}"},
					query{"sum by (instance) (" + on("process_open_fds", "") + ")", "files {{instance}}"}),
			}},
			{"Disks", 8, []panel{
				graph(8, "Free", "By log directory.", "bytes",
					query{on("klamm_log_directory_free_bytes", ""), "{{instance}} {{directory}}"}),
				graph(8, "Appended", "By log directory.", "Bps",
					query{rate("klamm_log_append_bytes_total", ""), "{{instance}} {{directory}}"}),
				graph(8, "Sync latency", "By log directory.", "s",
					query{"histogram_quantile(0.5, sum by (instance, directory, le) (" +
						rate("klamm_log_fsync_seconds_bucket", "") + "))", "median {{instance}} {{directory}}"},
					query{"histogram_quantile(0.99, sum by (instance, directory, le) (" +
						rate("klamm_log_fsync_seconds_bucket", "") + "))", "99% {{instance}} {{directory}}"}),
				graph(8, "Appends and syncs", "By log directory.", "ops",
					query{rate("klamm_log_appends_total", ""), "appends {{instance}} {{directory}}"},
					query{rate("klamm_log_fsyncs_total", ""), "syncs {{instance}} {{directory}}"}),
				graph(8, "Maintenance", "Deleted segments and journal writes.", "ops",
					query{rate("klamm_log_deleted_segments_total", ""), "segments deleted {{instance}} {{directory}}"},
					query{rate("klamm_log_checkpoints_total", ""), "journal {{instance}} {{directory}}"}),
				graph(8, "Recovered after a crash", "Bytes read to recover logs.", "bytes",
					query{on("klamm_log_recovered_bytes_total", ""), "{{instance}} {{directory}}"}),
				graph(12, "Saturation",
					"Share of time in which the disk held producers up. klamm cluster health names the remedies.",
					"percentunit", query{rate("klamm_log_disk_saturated_seconds_total", ""), "{{instance}} {{directory}}"}),
				graph(12, "Write-ahead log", "Bytes that are written twice. klamm.wal.dirs moves them to another volume.",
					"Bps", query{rate("klamm_log_wal_bytes_total", ""), "{{instance}} {{directory}}"}),
			}},
			{"Compaction", 8, []panel{
				graph(8, "Not compacted yet",
					"Dirty part of the dirtiest log, in percent. It is compacted once min.cleanable.dirty.ratio is "+
						"reached.", "percent",
					query{on("kafka_log_logcleanermanager_max_dirty_percent", ""), "{{instance}}"}),
				graph(8, "Cannot be compacted",
					"Partitions that grow until the cause is removed. klamm topic describe names it.", "none",
					query{on("kafka_log_logcleanermanager_uncleanable_partitions_count", ""), "{{instance}} {{logDirectory}}"}),
				graph(8, "Too late", "How long a log is past its max.compaction.lag.ms.", "s",
					query{on("kafka_log_logcleaner_max_compaction_delay_secs", ""), "{{instance}}"}),
			}},
			{"Partitions", 8, []panel{
				graph(8, "Replicas and leaders", "", "none",
					query{on(manager+"partitioncount", ""), "replicas {{instance}}"},
					query{on(manager+"leadercount", ""), "leaders {{instance}}"}),
				graph(8, "In-sync replicas", "How often replicas left and rejoined the ISR.", "ops",
					query{rate(manager+"isrshrinks_total", ""), "left {{instance}}"},
					query{rate(manager+"isrexpands_total", ""), "rejoined {{instance}}"}),
				graph(8, "Offline replicas", "", "none", query{on(manager+"offlinereplicacount", ""), "{{instance}}"}),
			}},
			{"Metadata", 8, []panel{
				graph(8, "Offsets", "Both should grow together.", "none",
					query{on("kafka_server_raftmetrics_log_end_offset", ""), "end {{instance}}"},
					query{on("kafka_server_raftmetrics_high_watermark", ""), "applied {{instance}}"}),
				graph(8, "Records", "Proposed by the active controller.", "ops",
					query{rate("kafka_server_raftmetrics_proposed_records_total", ""), "{{instance}}"}),
				graph(8, "Append latency", "", "s",
					query{"histogram_quantile(0.99, sum by (instance, le) (" +
						rate("kafka_server_raftmetrics_append_seconds_bucket", "") + "))", "99% {{instance}}"}),
			}},
			{"Software", 4, []panel{
				table(12, "Versions", "", "none", on("klamm_build_info", "")),
				table(12, "Clusters", "", "none", on("klamm_cluster_info", "")),
			}},
		},
	}
}

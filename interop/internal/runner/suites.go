//go:build unix

package main

import (
	"fmt"
	"slices"
	"time"
)

// suite is a folder with an executable file named suite, which prints its totals on its last line.
type suite struct {
	name   string
	folder string // below interop
	// needs must be installed, or the suite is skipped.
	needs []*need
	// longNeeds are the further needs of its long form. Only interop/install -long installs them.
	longNeeds []*need
	wants     []want
	// short and long are the variables of its two forms. The caller's variables take precedence.
	short, long []string
	// seconds is about how long the short form takes. The longest suites start first.
	seconds int
	// limit guards against a hang of the short form. The default is defaultLimit.
	limit  time.Duration
	broker brokerUse
	// klammOnly leaves it out with BROKER=kafka, unless it is named.
	klammOnly bool
	// alone gives it all cores, and aloneWhenLong does so only for its long form.
	alone, aloneWhenLong bool
	// maySkip names the checks that it may skip although everything is installed. In CI, any other skip is a failure.
	maySkip []string
}

// needsOf returns what a suite needs in the form that the runner has chosen.
func (r *runner) needsOf(s suite) []*need {
	if r.long {
		return slices.Concat(s.needs, s.longNeeds)
	}
	return slices.Clone(s.needs)
}

// want is something that only a part of a suite needs.
type want struct {
	need *need
	// checks are what the suite may skip without it in CI. They matter only if interop/install cannot install it.
	checks []string
}

func optional(n *need, checks ...string) want { return want{need: n, checks: checks} }

// brokerUse says when a suite gets a broker in BOOTSTRAP.
type brokerUse int

const (
	ownBrokers   brokerUse = iota // it starts its own, or needs none
	givenBroker                   // always
	givenOnKafka                  // with BROKER=kafka; it starts Klamm's nodes itself
)

const (
	defaultLimit = 15 * time.Minute
	// longFactor extends the limit for a long form, and for a size that the caller has chosen.
	longFactor = 6
)

var suites = []suite{
	{
		name: "kcat", folder: "clients/kcat", seconds: 15, broker: givenBroker,
		needs: []*need{kcat},
	},
	{
		name: "old-clients", folder: "clients/old-clients", seconds: 10, broker: givenBroker,
		needs: []*need{kcat, clientsOf("clients/old-clients", venv)},
	},
	{
		name: "new-clients", folder: "clients/new-clients", seconds: 30, broker: givenBroker,
		needs: []*need{newClients},
	},
	{
		name: "rest", folder: "clients/rest", seconds: 5, broker: givenBroker,
		needs: []*need{program("curl", "curl"), clientsOf("clients/rest", venv)},
		wants: []want{optional(strimziOpenAPI, "generated")},
	},
	{
		name: "assistants", folder: "clients/assistants", seconds: 10, klammOnly: true,
		needs: []*need{clientsOf("clients/assistants", venv)},
	},
	{
		name: "kafka-tests", folder: "clients/kafka-tests", seconds: 15, broker: givenBroker,
		// These intercept requests or inject faults, which needs a fake broker.
		maySkip: []string{
			"TestAssignConsumeFromEnd", "TestFetchOutOfRangeResetLatest", "Test848FencedEpochRecovery",
			"Test848SessionTimeout",
		},
	},
	{
		name: "franz-go", folder: "clients/franz-go", seconds: 55, broker: givenBroker,
		needs: []*need{franzGo},
		short: []string{"RECORDS=5000"},
		long:  []string{"RECORDS=20000"},
	},
	{
		name: "java-tools", folder: "clients/java-tools", seconds: 35, broker: givenBroker,
		needs: []*need{toolJars, unzip},
		// kafka-tools runs the tools for administration too, and all in one virtual machine.
		short: []string{
			"ONLY=topic-create-(in|out)|verifiable-.*|consumer-assignor-CooperativeSticky|txn-.*|transactions-describe",
		},
	},
	{
		name: "kafka-tools", folder: "clients/kafka-tools", seconds: 50, broker: givenBroker,
		needs: []*need{toolJars},
	},
	{
		name: "kafka-streams", folder: "clients/kafka-streams", seconds: 15, broker: givenBroker,
		needs: []*need{streamsJars},
		short: []string{"PROTOCOLS=streams"},
	},
	{
		name: "events", folder: "clients/events", seconds: 35, broker: givenBroker,
		needs: []*need{kcat},
		short: []string{"EVENTS=200000"},
		long:  []string{"EVENTS=1000000"},
	},
	{
		name: "command-line", folder: "clients/command-line", seconds: 115,
		needs: []*need{brokerJars},
		// These scripts are only for Klamm.
		maySkip: []string{
			"acl", "backup", "cluster", "cluster_recover", "cluster_restore", "connect", "connect_server", "group_history", "grow",
			"local", "login", "mirror", "node", "node_balancer", "produce_ids", "queue", "queue_schedule", "records_avro_json",
			"records_csv_schema", "schema", "scrub", "secure", "table", "topic_erase",
			"topic_erase_kinds", "topic_grow", "topic_pending", "topic_restore",
		},
	},
	{
		name: "logins", folder: "clients/logins", seconds: 40, klammOnly: true,
		needs: []*need{newClients, franzGo, kcat, openssl},
		wants: []want{optional(kerberos), optional(clientsOf("clients/logins", npm), "kafkajs")},
	},
	{
		name: "teams", folder: "clients/teams", seconds: 65, klammOnly: true,
		needs: []*need{toolJars, kcat},
	},
	{
		name: "schemas", folder: "clients/schemas", seconds: 5,
		needs: []*need{clientsOf("clients/schemas", venv)},
		short: []string{"PAIRS=3000"},
		long:  []string{"PAIRS=10000"},
	},
	{
		name: "serializers", folder: "clients/serializers", seconds: 10, klammOnly: true,
		needs:   []*need{clientsOf("clients/serializers", venv)},
		wants:   []want{optional(npm, "javascript")},
		maySkip: []string{"javascript-reads-klamm-shop.Order.Item"}, // a fault of that client with nested messages
	},

	{
		name: "conformance", folder: "broker/conformance", seconds: 50,
	},
	{
		name: "dump-log", folder: "broker/dump-log", seconds: 30,
		needs: []*need{toolJars, kcat},
	},
	{
		name: "kill9", folder: "broker/kill9", seconds: 15,
		short: []string{"ROUNDS=15"},
		long:  []string{"ROUNDS=300"},
	},
	{
		name: "nemesis", folder: "broker/nemesis", seconds: 25,
		wants:   []want{optional(faultTools)},
		maySkip: []string{"deaf", "power-cut"}, // faults of networks and disks need rights that a container may lack
		short:   []string{"FAULTS=kill-controller|deaf|power-cut"},
	},
	{
		name: "balancing", folder: "broker/balancing", seconds: 35, klammOnly: true,
		needs: []*need{newClients, brokerJars},
		short: []string{"REST=1s"},
		long:  []string{"MEGABYTES=500", "THROTTLE=10"},
	},
	{
		name: "tiers", folder: "broker/tiers", seconds: 120, klammOnly: true,
		needs: []*need{newClients, brokerJars, streamsJars},
		wants: []want{optional(minIO, "minio", "seaweedfs")},
		short: []string{"POINTS=1"},
		long:  []string{"STORES=minio seaweedfs azurite", "ROUNDS=4", "OUTAGE=8s", "OBJECTS=2100", "POINTS=5"},
	},
	{
		name: "erasure", folder: "broker/erasure", seconds: 60, klammOnly: true,
	},
	{
		name: "many-topics", folder: "broker/many-topics", seconds: 20, klammOnly: true, aloneWhenLong: true,
		long: []string{"TOPICS=20000"},
	},
	{
		name: "delays", folder: "broker/delays", seconds: 35, klammOnly: true, aloneWhenLong: true,
		needs: []*need{newClients, brokerJars},
		long:  []string{"RECORDS=1000000", "SPREAD=120s", "KILLS=3", "SCALE=true"},
	},
	{
		name: "queues", folder: "broker/queues", seconds: 120, klammOnly: true,
		needs: []*need{newClients, npm, clientsOf("broker/queues", maven)},
		short: []string{"WORKERS=command|java"},
		long:  []string{"LONG=90s", "RESTART=.", "JOBS=100000", "KILLS=6", "SLOW=20s"},
	},
	{
		name: "platform", folder: "broker/platform", seconds: 50, klammOnly: true, alone: true,
		needs: []*need{postgres},
		wants: []want{optional(streamsJars)},
		short: []string{"STEPS=restart|settings|disaster|export"},
		long:  []string{"DURATION=30m", "LAST=1626602c", "FAILOVERS=3"},
	},
	{
		name: "secure", folder: "broker/secure", seconds: 45, klammOnly: true,
		needs: []*need{linux, postgres},
	},
	{
		name: "aged", folder: "broker/aged", seconds: 60, klammOnly: true, alone: true,
		needs: []*need{linux},
		short: []string{"STEPS=consume|health|lists|metrics|console|kill|backup|restore"},
		long:  []string{"PERCENT=100", "COMPARE=true", "LAST=1626602c"},
	},
	{
		name: "compat", folder: "compat", seconds: 60, klammOnly: true,
		needs: []*need{history, namespaces, kcat, program("curl", "curl")},
		short: []string{
			"CASES=/(pipeline|sql-standard|sql-test)/|/sql/(functions|operators|postgresforms|precision|zones)$" +
				"|/connector/connect-(jdbc|postgres)$|/guide/(schemas|sql|use-http)$" +
				"|/script/(group_seek|produce_consume|records_csv|topic_export_import)$",
		},
	},
	{
		name: "rules", folder: "broker/rules", seconds: 35,
	},
	{
		name: "alerts", folder: "broker/alerts", seconds: 90, klammOnly: true,
		needs: []*need{namespaces, strace, program("prometheus", "prometheus")},
		short: []string{"FAULTS=consumer|job|killed-node"},
	},
	{
		name: "properties", folder: "broker/properties", seconds: 5,
		needs: []*need{java},
	},
	{
		name: "registry", folder: "broker/registry", seconds: 15, broker: givenOnKafka, klammOnly: true,
	},
	{
		name: "reports", folder: "broker/reports", seconds: 80, klammOnly: true, aloneWhenLong: true,
		needs: []*need{brokerJars},
		short: []string{"PLACES=beside"},
		long:  []string{"LIMIT=30s"},
	},
	{
		name: "mirror-maker", folder: "broker/mirror-maker", seconds: 55, broker: givenBroker,
		needs: []*need{brokerJars, toolJars, mirrorJars, kcat},
	},
	{
		name: "migrate", folder: "broker/migrate", seconds: 150, klammOnly: true,
		needs: []*need{brokerJars, streamsJars, clientsOf("broker/migrate", venv, maven)},
		long:  []string{"RELEASES=3.9.2 4.4.0", "PARTS=page histories formats", "UPTIME=20s"},
	},
	{
		name: "overload", folder: "broker/overload", seconds: 60, klammOnly: true, alone: true,
		needs: []*need{linux},
		short: []string{"DURATION=5s"},
		long:  []string{"DURATION=2m", "DEPTH=20"},
	},

	{
		name: "streams", folder: "streams/crashes", seconds: 80, broker: givenOnKafka, klammOnly: true,
		wants: []want{optional(streamsJars)},
		short: []string{"PROTOCOLS=streams", "RATE=500"},
	},
	{
		name: "streams-differential", folder: "streams/differential", seconds: 20,
		needs: []*need{jars("streams-test")},
		short: []string{"EVENTS=12000"},
		long:  []string{"EVENTS=1000000"},
	},
	{
		name: "streams-flink", folder: "streams/flink", seconds: 10, klammOnly: true,
		needs: []*need{jars("flink")},
	},
	{
		name: "examples", folder: "streams/examples", seconds: 50, klammOnly: true,
		needs:   []*need{chromium, streamsJars, clientsOf("streams/examples", venv)},
		wants:   []want{optional(npm, "TestEachFirstClientReadsItsGreeting/Node")},
		maySkip: []string{"TestEveryBidArrives/Ruby"}, // Debian lacks the gem
	},

	{
		name: "connect", folder: "connect/worker", seconds: 95, broker: givenOnKafka, klammOnly: true,
		wants: []want{optional(toolJars)},
		short: []string{"BACKLOG=3000", "ONLY=same-rest-answers|crashes"},
		long:  []string{"BACKLOG=20000"},
	},
	{
		name: "connect-java", folder: "connect/java", seconds: 60, klammOnly: true,
		needs: []*need{maven, program("ps", "procps")},
		short: []string{"ONLY=java-take-over"},
	},
	{
		name: "plugin-sets", folder: "connect/sets", seconds: 45, klammOnly: true,
		needs: []*need{java, clientsOf("connect/sets", venv)},
		wants: []want{optional(micromamba, "apache", "s3", "mongodb")},
		short: []string{"PARTS=guide avro"},
		long:  []string{"ROUNDS=3"},
	},
	{
		name: "connect-transforms", folder: "connect/transforms", seconds: 5, klammOnly: true,
		needs: []*need{toolJars},
	},
	{
		name: "apicurio", folder: "connect/apicurio", seconds: 20, broker: givenBroker, klammOnly: true,
		needs: []*need{maven},
		short: []string{"RELEASES=2.6.13.Final"},
		long:  []string{"RELEASES=3.0.9 2.6.13.Final"},
	},
	{
		name: "connect-systems", folder: "connect/systems", seconds: 70, klammOnly: true,
		wants: []want{
			optional(mosquitto), optional(rabbitMQ),
			optional(searchServer("opensearch")), optional(searchServer("elasticsearch")),
		},
		short: []string{"RECORDS=200", "SERVERS=mosquitto rabbitmq"},
		long:  []string{"RECORDS=1000"},
	},
	{
		name: "logs", folder: "connect/logs", seconds: 5, broker: givenBroker, klammOnly: true,
		needs: []*need{logTools, openssl, venv},
	},
	{
		name: "jdbc", folder: "connect/jdbc", seconds: 55, klammOnly: true,
		needs: []*need{postgres, mariaDB},
		wants: []want{optional(mySQL, "mysql")},
		short: []string{"ROWS=22000"},
		long:  []string{"ROWS=1000000"},
	},
	{
		name: "capture", folder: "connect/capture", seconds: 5, broker: givenBroker,
		needs: []*need{postgres, mariaDB},
	},
	{
		name: "connect-oracle", folder: "connect/oracle", seconds: 20, broker: givenBroker, klammOnly: true,
		needs: []*need{postgres, mariaDB},
		wants: []want{
			optional(postgres18, "postgres18"), optional(mySQL, "mysql"), optional(searchServer("opensearch")),
			optional(mosquitto), optional(rabbitMQ),
		},
		short: []string{"STEPS=12", "ONLY=postgres/large-text|postgres18/(types|new-partition|publication-dropped)|mysql/types" +
			"|postgres/(truncate|odd-types|poll-both)" +
			"|mariadb/(prepared|cascade|online-migration|poll-incrementing|poll-named-zone)" +
			"|(postgres|mariadb|sqlite)/target-(moving-unique|collation)|mosquitto/source-(bad|full)"},
		long: []string{"SEEDS=4", "STEPS=60", "SEARCH=opensearch"},
	},
	{
		name: "debezium", folder: "connect/debezium", seconds: 150, klammOnly: true,
		needs: []*need{postgres, mariaDB},
		wants: []want{optional(postgres18, "postgres18"), optional(mySQL, "mysql"), optional(debezium)},
		short: []string{
			"ROWS=0", "SERVERS=postgres mysql", "SHORT_TESTS=true", "ONLY=tests|debezium/postgres",
			"VARIANTS=postgres_(plain|rewrite)",
		},
		long: []string{"CHANGES=1000000"},
	},
	{
		name: "storage", folder: "connect/storage", seconds: 50, klammOnly: true,
		needs: []*need{clientsOf("connect/storage", venv)},
		wants: []want{optional(minIO, "minio"), optional(hadoop)},
		short: []string{"RECORDS=10000", "ROUNDS=1", "OUTAGE=1s", "SHORT=true", "STORES=minio"},
		long:  []string{"RECORDS=300000", "ROUNDS=3", "OUTAGE=8s"},
	},
	{
		name: "tables", folder: "connect/tables", seconds: 45, klammOnly: true,
		needs:     []*need{postgres, psql, clientsOf("connect/tables", venv)},
		longNeeds: []*need{spark, npm},
		wants:     []want{optional(minIO, "s3")},
		long: []string{
			"SPARK=true", "ROUNDS=3", "PARTS=guide appends partitions s3 azure logins compacted capture workers shared",
		},
	},

	{
		name: "sql", folder: "sql/server", seconds: 25, klammOnly: true,
		needs: []*need{clientsOf("sql/server", venv)},
		wants: []want{optional(npm, "node"), optional(ksqlCases, "rest-cases")},
		short: []string{"EVERY=4"},
	},
	{
		name: "ksql-cases", folder: "sql/ksql-cases", seconds: 10, klammOnly: true,
		needs: []*need{ksqlCases},
	},
	{
		name: "sql-crashes", folder: "sql/crashes", seconds: 90, klammOnly: true,
		short: []string{"ROUNDS=1", "RATE=500"},
		long:  []string{"ROUNDS=2"},
	},
	{
		name: "sql-capture", folder: "sql/capture", seconds: 60, klammOnly: true,
		needs: []*need{postgres, psql, mariaDB},
		wants: []want{optional(mySQL, "mysql")},
		short: []string{"ROUNDS=1", "ONLY=shop"},
		long:  []string{"ROUNDS=10", "DATABASES=postgres mariadb mysql"},
	},
	{
		name: "sql-duckdb", folder: "sql/duckdb", seconds: 20, broker: givenBroker, klammOnly: true,
		needs: []*need{clientsOf("sql/duckdb", venv)},
		short: []string{"QUERIES=1000"},
		long:  []string{"QUERIES=10000"},
	},
	{
		name: "sql-tpch", folder: "sql/tpc", seconds: 70, broker: givenBroker, klammOnly: true,
		needs: []*need{clientsOf("sql/tpc", venv)},
		short: []string{"SCALE=0.01"},
		long:  []string{"SCALE=0.1"},
	},
	{
		name: "sql-standard", folder: "sql/standard", seconds: 10, klammOnly: true,
		needs: []*need{postgres},
		short: []string{"QUERIES=500"},
		long:  []string{"QUERIES=10000"},
	},
	{
		name: "sql-postgres", folder: "sql/postgres", seconds: 20, broker: givenBroker, klammOnly: true,
		needs: []*need{psql, clientsOf("sql/postgres", venv, maven)},
		short: []string{"TOOLS=false"},
		long:  []string{"TOOLS=true"},
	},

	{
		name: "console", folder: "console", seconds: 160, limit: 60 * time.Minute, klammOnly: true,
		needs:     []*need{chromium, brokerJars, clientsOf("console", npm)},
		longNeeds: []*need{libreOffice},
		wants:     []want{optional(minIO)},
		short:     []string{"ON_KAFKA=false"},
		long:      []string{"ON_KAFKA=true", "LONG=true"},
	},
}

func findSuite(name string) (suite, error) {
	i := slices.IndexFunc(suites, func(s suite) bool { return s.name == name })
	if i < 0 {
		return suite{}, fmt.Errorf("there is no suite %q; interop/run -list names them", name)
	}

	return suites[i], nil
}

package nodeconfig

import (
	"strings"
	"testing"
)

func TestTheEnvironmentWinsOverTheFileAndTheFlagOverBoth(t *testing.T) {
	file := []byte("node.id=1\nprocess.roles=broker,controller\nlisteners=PLAINTEXT://localhost:9092\nlog.dirs=/d\nnum.partitions=2\nlog.retention.ms=5\n")
	env := []string{"KAFKA_NUM_PARTITIONS=3", "KAFKA_LOG_RETENTION_MS=6", "KAFKA_OPTS=-Xmx1g", "KAFKA_BOOTSTRAP_SERVERS=x:1", "KAFKA_HEAP_OPTS=-Xmx1g", "KAFKA_SERVICE_PORT=9092", "KAFKA_PORT_9092_TCP_ADDR=10.0.0.1", "KAFKA_JMX_PORT=1", "KAFKA_VERSION=4", "KAFKA_HOME=/opt/kafka", "KAFKA_ENABLE_KRAFT=yes", "HOME=/h", "KLAMM_NUM_PARTITIONS=9"}
	cfg, err := Read(Source{File: "f", Data: file, Environment: env, Overrides: []string{"log.retention.ms=7"}})
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string][2]string{
		"num.partitions": {"3", "environment KAFKA_NUM_PARTITIONS"}, "log.retention.ms": {"7", "flag --override"}, "log.dirs": {"/d", "f:4"},
		"broker.id": {"1", "f:1"},
	} {
		if cfg.Static[key] != want[0] || cfg.Origins[key] != want[1] {
			t.Errorf("%s is %q from %q, want %v", key, cfg.Static[key], cfg.Origins[key], want)
		}
	}
	if len(cfg.Warnings) > 0 {
		t.Errorf("variables that name no key were warned of: %v", cfg.Warnings)
	}
	_, err = Read(Source{File: "f", Data: file, Environment: []string{"KAFKA_NUM_PARTITIONS=x"}})
	if err == nil || !strings.Contains(err.Error(), "KAFKA_NUM_PARTITIONS in the environment: num.partitions=x") {
		t.Errorf("%v", err)
	}
}

func TestVariablesOfOtherImagesCountAndTypingErrorsAreRefused(t *testing.T) {
	file := []byte("node.id=1\nprocess.roles=broker,controller\nlog.dirs=/d\n")
	cfg, err := Read(Source{File: "f", Data: file, Environment: []string{"KAFKA_CFG_NUM_PARTITIONS=6", "KAFKA_LISTENER=a"}})
	if err != nil || cfg.Static["num.partitions"] != "6" {
		t.Errorf("num.partitions=%s, %v", cfg.Static["num.partitions"], err)
	}

	const want = "KAFKA_LOG_RETENTION_HOUR in the environment is unknown; did you mean KAFKA_LOG_RETENTION_HOURS?"
	_, err = Read(Source{File: "f", Data: file, Environment: []string{"KAFKA_LOG_RETENTION_HOUR=5"}})
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the error is %v", err)
	}
}

package nodeconfig

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/foundation/config"
)

// differences are the keys on which we part from Kafka 4.4.0's answer, each with its reason.
func differences() map[string]string {
	return map[string]string{
		"group errors.deadletterqueue.copy.record.enable": "true, because a reference is useless once its record has expired",

		"broker admin.listener":                        "ours alone",
		"broker klamm.check.compressed.batches":        "ours alone",
		"topic klamm.check.compressed.batches":         "ours alone",
		"topic klamm.mirror.name":                      "ours alone",
		"topic klamm.mirror.promoting":                 "ours alone",
		"topic klamm.mirror.source.ids":                "ours alone",
		"topic klamm.mirror.standby":                   "ours alone",
		"topic klamm.mirror.epoch":                     "ours alone",
		"topic klamm.delay.max.ms":                     "ours alone",
		"topic klamm.delay.owner":                      "ours alone",
		"topic klamm.queue.enable":                     "ours alone",
		"topic klamm.queue.finished.retention.ms":      "ours alone",
		"topic klamm.queue.ttl.ms":                     "ours alone",
		"topic klamm.dedup.window.ms":                  "ours alone",
		"topic klamm.dedup.max.ids":                    "ours alone",
		"broker klamm.queue.handover.timeout.ms":       "ours alone",
		"group klamm.queue.max.run.ms":                 "ours alone",
		"group klamm.queue.paused":                     "ours alone",
		"topic klamm.delay.target":                     "ours alone",
		"broker klamm.remote.s3.role.arn":              "ours alone",
		"broker klamm.remote.s3.role.session.name":     "ours alone",
		"broker klamm.remote.s3.role.external.id":      "ours alone",
		"broker klamm.remote.s3.sts.endpoint.url":      "ours alone",
		"broker klamm.remote.s3.sse":                   "ours alone",
		"broker klamm.remote.s3.sse.kms.key.id":        "ours alone",
		"broker klamm.drain":                           "ours alone",
		"broker klamm.remote.snapshot.interval.ms":     "ours alone",
		"broker klamm.backup.keep.daily":               "ours alone",
		"broker klamm.backup.keep.weekly":              "ours alone",
		"broker klamm.backup.retention.ms":             "ours alone",
		"broker klamm.backup.scope":                    "ours alone",
		"topic klamm.backup.include":                   "ours alone",
		"broker klamm.remote.object.bytes":             "ours alone",
		"broker klamm.remote.upload.interval.ms":       "ours alone",
		"topic klamm.remote.upload.interval.ms":        "ours alone",
		"topic klamm.remote.restore.from":              "ours alone",
		"topic klamm.remote.restore.take.over":         "ours alone",
		"broker klamm.services":                        "ours alone",
		"topic klamm.key.payload.validation":           "ours alone",
		"topic klamm.value.payload.validation":         "ours alone",
		"broker klamm.client.metrics":                  "ours alone",
		"broker klamm.admin.open.pages":                "ours alone",
		"broker klamm.first.roles":                     "Kafka starts without ACLs",
		"broker klamm.first.users":                     "Kafka's users are created by kafka-storage",
		"broker klamm.unclean.recovery.timeout.ms":     "ours alone",
		"broker klamm.slow.disk.set.aside.enable":      "ours alone",
		"broker klamm.wal.dirs":                        "Kafka has no write-ahead log",
		"broker klamm.wal.repair":                      "Kafka has no write-ahead log",
		"broker klamm.wal.accept.loss":                 "Kafka has no write-ahead log",
		"broker klamm.delete.retention.ms":             "ours alone",
		"broker klamm.slow.request.ms":                 "ours alone",
		"group klamm.streams.warmup.replicas":          "ours alone",
		"group klamm.share.max.waiting.records":        "ours alone",
		"group klamm.share.deadletter.owner":           "ours alone",
		"group klamm.share.redelivery.delay.max.ms":    "ours alone",
		"group klamm.share.ordering":                   "ours alone",
		"group klamm.share.redelivery.delay.ms":        "ours alone",
		"broker klamm.transaction.hanging.abort.ms":    "ours alone",
		"broker log.flush.before.ack":                  "ours alone",
		"broker controller.quorum.auto.join.enable":    "Kafka's default is false; here a new controller joins without any command",
		"broker config.providers":                      "the file that has the references is read at the start",
		"broker listeners":                             "Kafka takes a change while it runs, opens new listeners and ignores new ports; here a restart is needed",
		"broker listener.security.protocol.map":        "as listeners",
		"topic flush.before.ack":                       "ours alone",
		"broker ssl.keystore.location":                 "the file is read again when it changes; the key itself needs a restart",
		"broker ssl.keystore.type":                     "the file is read again when it changes; the key itself needs a restart",
		"broker ssl.keystore.key":                      "the file is read again when it changes; the key itself needs a restart",
		"broker ssl.keystore.certificate.chain":        "the file is read again when it changes; the key itself needs a restart",
		"broker ssl.truststore.location":               "the file is read again when it changes; the key itself needs a restart",
		"broker ssl.truststore.type":                   "the file is read again when it changes; the key itself needs a restart",
		"broker ssl.truststore.certificates":           "the file is read again when it changes; the key itself needs a restart",
		"broker ssl.client.auth":                       "a restart is needed",
		"broker ssl.enabled.protocols":                 "a restart is needed",
		"broker ssl.cipher.suites":                     "a restart is needed",
		"broker ssl.endpoint.identification.algorithm": "a restart is needed",
		"broker ssl.keystore.password":                 "the file is read again when it changes; the key itself needs a restart",
		"broker ssl.key.password":                      "the file is read again when it changes; the key itself needs a restart",
		"broker ssl.truststore.password":               "the file is read again when it changes; the key itself needs a restart",
		"broker sasl.enabled.mechanisms":               "a restart is needed",
		"broker sasl.jaas.config":                      "a restart is needed",
		"broker sasl.mechanism.inter.broker.protocol":  "a restart is needed",
		"broker super.users":                           "in Kafka it belongs to the authorizer",
		"broker allow.everyone.if.no.acl.found":        "in Kafka it belongs to the authorizer",

		"broker sasl.kerberos.service.name":             "a restart is needed",
		"broker sasl.kerberos.principal.to.local.rules": "a restart is needed",

		// Kafka shows these only when they are set.
		"broker leader.replication.throttled.rate":              "only shown when set",
		"broker follower.replication.throttled.rate":            "only shown when set",
		"broker replica.alter.log.dirs.io.max.bytes.per.second": "only shown when set",

		"broker klamm.sasl.oauthbearer.groups.claim.name": "Kafka's authorizer knows no groups",
	}
}

// TestKeysAreThoseOfKafka compares name, type, default, whether it may change, secrecy and the first synonym of
// every key with what a real Apache Kafka 4.4.0 answered to DescribeConfigs.
func TestKeysAreThoseOfKafka(t *testing.T) {
	set, err := Keys()
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.Open("testdata/configs-4.4.0.tsv")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if len(set.Keys(config.Topic)) == 0 {
		t.Log("there are no topic keys to compare")
	}
	scopes := map[string]config.Scope{"broker": config.Broker, "topic": config.Topic, "group": config.Group, "client-metrics": config.ClientMetrics}
	seen := map[string]bool{}
	for s := bufio.NewScanner(f); s.Scan(); {
		if strings.HasPrefix(s.Text(), "#") {
			continue
		}
		want := strings.Split(s.Text(), "\t")
		scope, name := scopes[want[0]], want[1]
		id := want[0] + " " + name
		seen[id] = true
		if differences()[id] != "" || len(set.Keys(scope)) == 0 {
			continue
		}
		k, ok := set.Lookup(scope, name)
		if !ok {
			t.Errorf("%s is missing", id)
			continue
		}
		if got := line(set, want[0], k); got != s.Text() {
			t.Errorf("%s\n got %q\nwant %q", id, got, s.Text())
		}
	}
	for text, scope := range scopes { // the keys for schema validation are Confluent's
		for _, k := range set.Keys(scope) {
			if strings.HasPrefix(k.Name, "confluent.") || strings.HasPrefix(k.Name, "klamm.balancer.") { // Kafka has no balancer
				continue
			}
			if strings.HasPrefix(k.Name, "rsm.config.") { // Kafka leaves these to a plugin
				continue
			}
			if id := text + " " + k.Name; !seen[id] && differences()[id] == "" {
				t.Errorf("%s is not Kafka's; list it with its reason", id)
			}
		}
	}
}

// line writes a key as the table has it.
func line(set *config.Set, resource string, k *config.Key) string {
	value, _, _ := set.Value(k.Scope, k.Name, config.Layers{})
	update := "dynamic"
	if k.Scope == config.Broker && k.Update == config.ReadOnly {
		update = "read-only"
	}
	if k.Secret() {
		update += ",sensitive"
	}
	var syns strings.Builder
	for _, s := range set.Synonyms(k.Scope, k.Name, config.Layers{}) {
		if s.Name != k.Name && syns.Len() == 0 {
			fmt.Fprintf(&syns, " %s", s.Name)
		}
	}
	return strings.Join([]string{resource, k.Name, k.Kind.String(), value, update, syns.String()}, "\t")
}

func TestKeysWithoutEffectSayWhy(t *testing.T) {
	for _, k := range inertKeys() {
		if k.NoEffect == "" {
			t.Errorf("%s %s does not say why it has no effect", k.Scope, k.Name)
		}
	}
}

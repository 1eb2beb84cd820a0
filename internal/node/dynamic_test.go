package node_test

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/race"
)

// other returns an allowed value of a key that differs from the default.
func other(keys *config.Set, k *config.Key) string {
	if strings.HasSuffix(k.Name, "cleaner.threads") { // the node starts as many as it is told to
		return "7"
	}

	lowest, highest := keys.Limits(k.Name, config.Layers{})
	candidates := []string{"true", "false", "127.0.0.1:7", "RecordNameStrategy", "0.5"}
	for _, n := range []int64{-1, 0, 1, 2, 7, 1 << 21, 1 << 40} {
		candidates = append(candidates, strconv.FormatInt(n, 10))
	}
	candidates = append(candidates, regexp.MustCompile(`[\w-]+`).FindAllString(k.Allowed(), -1)...)
	slices.SortStableFunc(candidates, func(a, b string) int { // numbers that mean more than "none" first
		return cmp.Compare(len(b), len(a))
	})
	for _, v := range candidates {
		if number, err := strconv.ParseInt(v, 10, 64); err == nil && (number < lowest.Value || number > highest.Value) {
			continue
		}
		if n, err := k.Normalize(v); err == nil && n != k.Default && k.Validate(v) == nil {
			return v
		}
	}
	return ""
}

// isTierKey reports whether a key only counts with a store. The tests of packages tier and restorepoint change those.
func isTierKey(name string) bool {
	return strings.Contains(name, "remote.") || strings.Contains(name, "local.retention.") ||
		strings.HasPrefix(name, "klamm.backup.")
}

// Every key that may be changed while a broker runs is changed, and something in the running broker has to
// change with it. There is no list of keys here: one that says it is dynamic and is not obeyed fails.
func TestEveryKeyThatMayChangeWhileANodeRunsIsObeyed(t *testing.T) {
	if testing.Short() && race.Enabled {
		t.Skip("too slow under the race detector: hundreds of changes, one after another")
	}
	n := boot(t, plan{dir: "data", disk: disk.NewRAM()})
	c := dialRaw(t, n.addr)
	c.createTopic("t", 1)
	keys, err := nodeconfig.Keys()
	if err != nil {
		t.Fatal(err)
	}
	change := func(resource int8, name string, k *config.Key) {
		if k.Name == mirroring.KeySourceIDs { // only clients read it
			return
		}
		if k.Name == mirroring.KeyStandby || k.Name == mirroring.KeyEpoch { // package standby tests them in a mirror topic
			return
		}
		value := other(keys, k)
		if value == "" {
			t.Errorf("%s %s: no other value than %q was found; add one to the candidates", k.Scope, k.Name, k.Default)
			return
		}
		before := node.InForce(n.Node)
		c.alter(resource, name, k.Name, value)
		if node.InForce(n.Node) == before {
			t.Errorf("%s %s=%s was taken, and nothing in the broker has changed; obey it, or make it read-only", k.Scope, k.Name, value)
		}
		c.reset(resource, name, k.Name)
		if after := node.InForce(n.Node); after != before {
			t.Errorf("%s %s: deleting it does not bring the default back", k.Scope, k.Name)
		}
	}
	tried := 0
	for _, k := range keys.Keys(config.Broker) {
		if k.NoEffect != "" || k.Update == config.ReadOnly || isTierKey(k.Name) {
			continue
		}
		tried++
		change(metadata.BrokerResource, map[bool]string{true: "1"}[k.Update == config.PerBroker], k)
	}
	for _, k := range keys.Keys(config.Topic) {
		if k.NoEffect == "" && !isTierKey(k.Name) &&
			!strings.HasPrefix(k.Name, "klamm.queue.") && // these need a queue, as in the tests of client/queues
			!strings.HasPrefix(k.Name, "klamm.dedup.") && // these need each other, as in the tests of replica and delivery
			!strings.HasPrefix(k.Name, "klamm.delay.") { // these need a delay topic, as in the scheduler's tests
			tried++
			part, isStrategy := strings.CutSuffix(k.Name, ".subject.name.strategy")
			if isStrategy { // it only counts in a topic that validates
				c.alter(metadata.TopicResource, "t", part+".schema.validation", "true")
			}
			change(metadata.TopicResource, "t", k)
			if isStrategy {
				c.reset(metadata.TopicResource, "t", part+".schema.validation")
			}
		}
	}
	if tried < 40 {
		t.Errorf("only %d keys", tried)
	}
}

// Kafka takes listeners and does nothing when a listener gets another port; here it is refused.
func TestListenersAreNotChangedWhileANodeRuns(t *testing.T) {
	n := boot(t, plan{dir: "data", disk: disk.NewRAM()})
	for key, want := range map[string]string{
		"listeners":                               "restart the broker",
		"listener.security.protocol.map":          "restart the broker",
		"advertised.listeners":                    "restart the broker",
		"listener.name.plaintext.max.connections": "one max.connections for all listeners",
	} {
		if e, message := dialRaw(t, n.addr).tryAlter(metadata.BrokerResource, "1", key, "7"); e != code.InvalidRequest || !strings.Contains(message, want) {
			t.Errorf("%s: %v %q", key, e, message)
		}
	}
}

// Case 52 of the failure catalogue (CVE-2025-27817, CVE-2025-27818): no request makes a broker fetch a URL, or accept other users or keys.
func TestNoRequestChangesWhoMayLogIn(t *testing.T) {
	n := boot(t, plan{dir: "data", disk: disk.NewRAM()})
	for key, value := range map[string]string{
		"sasl.oauthbearer.jwks.endpoint.url":                                     "http://169.254.169.254/",
		"listener.name.plaintext.sasl.oauthbearer.jwks.endpoint.url":             "file:///etc/passwd",
		"listener.name.plaintext.oauthbearer.sasl.oauthbearer.jwks.endpoint.url": "file:///etc/passwd",
		"listener.name.plaintext.plain.sasl.jaas.config":                         "com.sun.security.auth.module.JndiLoginModule required;",
		"sasl.jaas.config": "com.sun.security.auth.module.JndiLoginModule required;",
		"listener.name.plaintext.ssl.truststore.location": "/etc/passwd",
		// The key has no effect, but anyone who can read the metadata log would see its value.
		"listener.name.plaintext.oauthbearer.sasl.oauthbearer.client.credentials.client.secret": "secret",
	} {
		if e, message := dialRaw(t, n.addr).tryAlter(metadata.BrokerResource, "1", key, value); e != code.InvalidRequest || !strings.Contains(message, "restart the broker") {
			t.Errorf("%s: %v %q", key, e, message)
		}
	}
}

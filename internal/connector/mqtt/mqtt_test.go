package mqtt

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
)

func queuedSource(window int, config string, payloads ...string) connecttest.Source {
	return connecttest.Source{
		Connector: Source{},
		Setup: func(t testing.TB) map[string]string {
			return connecttest.Config(newBroker(t, window, payloads...).uri, "mqtt.topics=a/#", config)
		},
		Records: len(payloads),
		ID:      func(r connect.Record) string { return string(r.Value.([]byte)) },
	}
}

func TestNoCrashLosesAQueuedMessageOrWaitsForAFullBatch(t *testing.T) {
	queuedSource(1, "", "a", "b").Crash(t)
}

func TestMoreQueuedMessagesThanTheBufferHoldsArriveInOrder(t *testing.T) {
	var got []string
	for _, r := range queuedSource(20, "records.buffer.queue.size=1", "a", "b", "", "d", "e", "f").Run(t) {
		got = append(got, fmt.Sprintf("%s %s=%s", r.Topic, r.Key, r.Value))
	}
	if want := "mqtt a/b=a,mqtt a/b=b,mqtt a/b=,mqtt a/b=d,mqtt a/b=e,mqtt a/b=f"; strings.Join(got, ",") != want {
		t.Errorf("got %q", got)
	}
}

func pollOnce(t *testing.T, env connect.SourceEnv) ([]connect.Record, error) {
	task, err := Source{}.OpenSource(t.Context(), env)
	if err != nil {
		return nil, err
	}
	defer task.Close()
	return task.Poll(t.Context())
}

func TestASessionLosesTheFiltersOfAnEarlierConfiguration(t *testing.T) {
	b := newBroker(t, 1)
	env := connecttest.SourceEnv(t, Source{}, connecttest.Config(b.uri, "mqtt.topics=kept, new"))
	env.Offset = func(map[string]any) map[string]any { return map[string]any{"filters": "old/#,kept"} }
	records, err := pollOnce(t, env)
	const want = "[connect klamm-test clean=false unsubscribe [old/#]]"
	if err != nil || records[0].SourceOffset["filters"] != "kept,new" || fmt.Sprint(b.log()) != want {
		t.Errorf("got %v (%v) after %v", records, err, b.log())
	}
}

func TestALostSessionIsCountedAndShown(t *testing.T) {
	for _, c := range []struct {
		user   string
		offset map[string]any
		want   any
	}{
		{"forgotten", nil, nil},
		{"forgotten", map[string]any{"filters": "a", cleanField: true}, nil},
		{"forgotten", map[string]any{"filters": "a"}, int64(1)},
		{"forgotten", map[string]any{"filters": "a", lostField: int64(1)}, int64(2)},
		{"known", map[string]any{"filters": "a"}, nil},
		{"known", map[string]any{"filters": "a", lostField: int64(1)}, int64(1)},
	} {
		env := connecttest.SourceEnv(t, Source{}, connecttest.Config(newBroker(t, 1).uri, "mqtt.topics=a", "mqtt.username="+c.user))
		env.Offset = func(map[string]any) map[string]any { return c.offset }
		var shown string
		env.Progress = func(p connect.Progress) { shown = p.Step }

		records, err := pollOnce(t, env)
		if err != nil || records[0].SourceOffset[lostField] != c.want || strings.Contains(shown, "lost the session") != (c.want != nil) {
			t.Errorf("%s after %v: got %v (%v), and the status has %q", c.user, c.offset, records, err, shown)
		}
	}
}

func TestADryRunLeavesTheSessionAlone(t *testing.T) {
	b := newBroker(t, 1, "a")
	env := connecttest.SourceEnv(t, Source{}, connecttest.Config(b.uri, "mqtt.topics=#"))
	env.DryRun = true
	if _, err := pollOnce(t, env); err != nil || strings.Contains(b.log()[0], "klamm-test") || !strings.HasSuffix(b.log()[0], "clean=true") {
		t.Errorf("got %v after %v", err, b.log())
	}
}

func TestARefusalIsNotAnOutage(t *testing.T) {
	for line, want := range map[string]string{
		"mqtt.username=stranger": "not Authorized; check mqtt.username",
		"mqtt.topics=lowered":    "grants only QoS 0 for lowered",
		"mqtt.topics=forbidden":  "subscription to forbidden",
	} {
		_, err := pollOnce(t, connecttest.SourceEnv(t, Source{}, connecttest.Config(newBroker(t, 1).uri, "mqtt.topics=#", line)))
		if err == nil || connect.IsRetriable(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

func TestNoCrashOrLostConnectionLosesARecord(t *testing.T) {
	connecttest.Sink{
		Connector: Sink{},
		Setup: func(t testing.TB) (map[string]string, func() []string) {
			b := newBroker(t, 1)
			return connecttest.Config(b.uri), b.log
		},
		Records: []connect.Record{{Value: "a"}, {Value: "hang up"}, {Value: "c"}},
		ID:      func(r connect.Record) string { return fmt.Sprint("test=", r.Value) },
	}.Crash(t)
}

func TestRecordsThatABrokerWouldHangUpOnAreRejected(t *testing.T) {
	b := newBroker(t, 1)
	task := connecttest.OpenSink(t, Sink{}, connecttest.Config(b.uri, "klamm.mqtt.max.message.bytes=30"))
	records := []connect.Record{{Topic: "a/b", Value: map[string]any{"n": int8(1)}}, {}, {Value: strings.Repeat("x", 30)}}
	for _, topic := range []string{"a/#", "a/+", "$SYS/a", "a\x00", "a\xff", "a\uffff"} {
		records = append(records, connect.Record{Topic: topic, Value: "x"})
	}
	err := task.Put(records...)
	want := []string{"connect klamm-test-0 clean=true", `a/b={"n":1}`, "test="}
	if err != nil || !slices.Equal(b.log(), want) || len(task.Rejected) != 7 {
		t.Errorf("got %q (%v), and rejected %v", b.log(), err, task.Rejected)
	}
}

func TestInvalidKeysAreRefusedByName(t *testing.T) {
	for _, line := range []string{
		"mqtt.server.uri=127.0.0.1:1883", "mqtt.server.uri=unix://broker", "mqtt.server.uri=,", "mqtt.qos=3", "mqtt.topics=a/#/b",
		"mqtt.topics=a+", "mqtt.topics=,", "mqtt.ssl.trust.store.path=ca.pem",
	} {
		_, err := Source{}.Definition().Parse(connecttest.Config("mqtt.server.uri=tcp://127.0.0.1", "mqtt.topics=+/a/#", line))
		if key, _, _ := strings.Cut(line, "="); err == nil || !strings.HasPrefix(err.Error(), key+": ") {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

func TestAnUnavailableValueIsABadRecord(t *testing.T) {
	task := connecttest.OpenSink(t, Sink{}, connecttest.Config(newBroker(t, 1).uri))
	if err := task.Put(connect.Record{Value: `{"body":"__debezium_unavailable_value"}`}); err != nil || len(task.Rejected) != 1 {
		t.Errorf("got %v, and rejected %v", err, task.Rejected)
	}
}

func TestMessagesThatWillNotComeAgainAreReportedWhenTheTaskStops(t *testing.T) {
	for qos := range byte(2) {
		b := newBroker(t, 1, "a")
		b.mu.Lock()
		b.queue[0].Qos = qos
		b.mu.Unlock()

		env := connecttest.SourceEnv(t, Source{}, connecttest.Config(b.uri, "mqtt.topics=#"))
		warned := false
		env.ShowWarning = func(string) { warned = true }

		task, err := Source{}.OpenSource(t.Context(), env)
		for records := []connect.Record{{}}; err == nil && records[0].Topic == ""; {
			records, err = task.Poll(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}

		task.(connect.Holder).Hold()
		if err := task.Close(); err != nil || warned != (qos == 0) {
			t.Errorf("QoS %d: warned is %v, %v", qos, warned, err)
		}
	}
}

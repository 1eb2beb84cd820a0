package mqtt

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/connect/connecttest"
)

func TestGapsInMosquittosIDsAreCountedAsDroppedMessages(t *testing.T) {
	for _, c := range []struct {
		version, filters string
		ids              []uint16
		want             any
	}{
		{"mosquitto version 2", "a/#", []uint16{7, 9, 15}, int64(6)},
		{"mosquitto version 2", "a/#", []uint16{65534, 65535, 1}, nil},
		{"mosquitto version 2", "a/#,+/b", []uint16{7, 9, 15}, nil},
		{"another broker", "a/#", []uint16{7, 9, 15}, nil},
	} {
		b := newBroker(t, 3, "a", "b", c.version)
		b.mu.Lock()
		b.queue[2].TopicName = markerTopic
		for i, id := range c.ids {
			b.queue[i].MessageID = id
		}
		b.mu.Unlock()

		warned := false
		env := connecttest.SourceEnv(t, Source{}, connecttest.Config(b.uri, "mqtt.topics="+c.filters))
		env.ShowWarning = func(string) { warned = true }
		task, err := Source{}.OpenSource(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}

		var dropped any
		copied := 0
		for task.(*sourceTask).drops.lastID != c.ids[2] {
			records, err := task.Poll(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range records {
				dropped = r.SourceOffset[droppedField]
				if r.Topic != "" {
					copied++
				}
			}
		}

		if dropped != c.want || warned != (c.want != nil) || copied != 2 {
			t.Errorf("%+v: copied %d, dropped %v, warned %t", c, copied, dropped, warned)
		}
		_ = task.Close()
	}
}

func TestABrokerThatHangsUpAtAMarkerIsNotAskedAgain(t *testing.T) {
	env := connecttest.SourceEnv(t, Source{}, connecttest.Config(newBroker(t, 1).uri, "mqtt.topics=a"))
	opened, err := Source{}.OpenSource(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	task := opened.(*sourceTask)
	defer task.Close()

	if _, err := task.Poll(t.Context()); err != nil {
		t.Fatal(err)
	}
	task.drops.ask(task.conn.client)
	records, err := task.Poll(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	env.Offset = func(map[string]any) map[string]any { return records[0].SourceOffset }
	next, err := Source{}.OpenSource(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close()

	if !next.(*sourceTask).drops.off {
		t.Errorf("the next task would ask again after the offset %v", records[0].SourceOffset)
	}
}

func TestFiltersOverlapIfATopicMatchesBoth(t *testing.T) {
	for filters, want := range map[string]bool{
		"a/# a": true, "a/+ +/b": true, "x # y": true, "$share/g/a a": true, "$SYS/# $SYS/broker/version": true,
		"a/+ a": false, "a/b a/c": false, "# $SYS/broker/version": false, "a/# b/#": false,
	} {
		if anyOverlap(strings.Fields(filters)) != want {
			t.Errorf("%s: want %t", filters, want)
		}
	}
}

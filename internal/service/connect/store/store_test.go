package store

import (
	"encoding/hex"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/testing/mutate"
)

// replay applies lines of a key and a value. A key alone is a tombstone.
func replay(lines string) *Configs {
	c := NewConfigs(nil, func() {})
	for line := range strings.Lines(lines) {
		if key, value, ok := strings.Cut(strings.TrimSpace(line), " "); ok {
			_ = c.Apply([]byte(key), []byte(value))
		} else {
			_ = c.Apply([]byte(key), nil)
		}
	}
	return c
}

const (
	connector = `connector-a-1 {"properties":{"k":"v","null":null}}` + "\n"
	oneTask   = `task-a-1-0 {"properties":{}}` + "\n" + `commit-a-1 {"tasks":1}` + "\n"
	fencing   = `tasks-fencing-a-1 {"task-count":1}` + "\n"
)

func TestTheConfigTopicIsReadInAnyOrderThatCompactionLeaves(t *testing.T) {
	for lines, want := range map[string]string{
		connector + oneTask + fencing:                                                 "STARTED 1 true 1",
		oneTask + fencing + connector:                                                 "STARTED 1 true 1",
		oneTask + fencing:                                                             "",
		connector + oneTask + fencing + oneTask:                                       "STARTED 1 false 1",
		connector + oneTask + fencing + "connector-a-1\n" + connector:                 "STARTED 0 false 1",
		connector + `task-a-1-0 {"properties":{}}`:                                    "STARTED 0 false 0",
		connector + `task-a-1-1 {"properties":{}}` + "\ncommit-a-1 {\"tasks\":2}":     "STARTED 0 false 0",
		`target-state-a-1 {"state":"PAUSED","state.v2":"STOPPED"}` + "\n" + connector: "STOPPED 0 false 0",
		connector + `target-state-a-1 {"schema":null,"payload":{"state":"PAUSED"}}`:   "PAUSED 0 false 0",
	} {
		var got string
		if c, ok := replay(lines).Snapshot()["a-1"]; ok {
			got = fmt.Sprint(c.Target, " ", len(c.Tasks), c.Fenced, c.FencedTasks)
		}
		if got != want {
			t.Errorf("%s\ngot %q, want %q", lines, got, want)
		}
	}
}

func TestDeletingAConnectorDeletesEveryTaskThatItEverHad(t *testing.T) {
	const stopped = `task-a-1-1 {"properties":{}}` + "\n" + `commit-a-1 {"tasks":0}` + "\n"
	const others = `task-gone-0 {"properties":{}}` + "\n" + `connector-b {"properties":{}}` + "\n" + `task-b-0 {"properties":{}}`
	c := replay(connector + oneTask + stopped + others)

	err := c.Update(t.Context(), func(s Snapshot) ([]Record, error) { return DeleteRecords(s["a-1"]), nil })
	if err != nil || len(c.taskKeys) != 1 || !c.taskKeys[Job{"b", 0}] {
		t.Errorf("the topic keeps %v: %v", c.taskKeys, err)
	}
}

func TestALateUnassignedDoesNotReplaceANewerStatus(t *testing.T) {
	s, job := NewStatuses(nil, &statelog.Guard{}), Job{"c", 0}
	running := Status{State: StateRunning, Worker: "new", Generation: 5}
	s.Put(job, running)
	s.Put(job, Status{State: StateUnassigned, Worker: "old", Generation: 4})
	if s.All()[job] != running || s.Stored(job, running) {
		t.Errorf("got %v; it must stay, and be written again before compaction removes it", s.All())
	}
	s.Put(job, Status{State: StateUnassigned, Worker: "new", Generation: 5})
	if s.All()[job].State != StateUnassigned {
		t.Errorf("got %v after the owner gave the job up", s.All())
	}
}

// javasFile is from Java's ObjectOutputStream: one offset, and one that was removed.
const javasFile = "aced0005737200116a6176612e7574696c2e486173684d61700507dac1c31660d103000246000a6c6f6164466163746f72" +
	"4900097468726573686f6c6478703f4000000000000c77080000001000000002757200025b42acf317f8060854e00200007870000000165b2263222c7b22" +
	"66696c656e616d65223a2262227d5d70" +
	"7571007e0002000000165b2263222c7b2266696c656e616d65223a2261227d5d7571007e00020000000e7b22706f736974696f6e223a377d78"

func TestJavasOffsetFileIsRead(t *testing.T) {
	data, _ := hex.DecodeString(javasFile)
	entries, err := parseOffsetFile(data)
	if err != nil || len(entries) != 1 || string(entries[`["c",{"filename":"a"}]`].value) != `{"position":7}` {
		t.Errorf("got %v, %v", entries, err)
	}
}

func TestOffsetsKeepTheirDigitsAndAllSpellingsOfTheirKey(t *testing.T) {
	p := &Positions{connector: "c", partitions: map[string]*position{}}
	for _, key := range []string{`["c",{"b":"<","a":1}]`, `["c",{"a":1,"b":"<"}]`, `["other",{"a":1,"b":"<"}]`, "junk"} {
		if err := p.add(key, entry{value: []byte(`{"lsn":9007199254740993}`)}); err != nil {
			t.Fatal(err)
		}
	}
	partition := map[string]any{"a": 1, "b": "<"}
	records, err := p.Records([]Offset{{Partition: partition}})
	if got := p.Get(partition)["lsn"]; got != int64(9007199254740993) || len(records) != 2 || err != nil {
		t.Errorf("got %v, %d tombstones, %v", got, len(records), err)
	}
	if err := p.add(`["c",{}]`, entry{value: []byte("7")}); err == nil {
		t.Error("a damaged offset was skipped")
	}
}

func FuzzOffsetFile(f *testing.F) {
	data, _ := hex.DecodeString(javasFile)
	mutate.Add(f, 300, data)
	f.Fuzz(func(t *testing.T, data []byte) {
		entries, err := parseOffsetFile(data)
		if err != nil {
			return
		}
		again, err := parseOffsetFile(formatOffsetFile(entries))
		if err != nil || !maps.EqualFunc(entries, again, func(a, b entry) bool { return string(a.value) == string(b.value) }) {
			t.Errorf("%v became %v, %v", entries, again, err)
		}
	})
}

func FuzzRecords(f *testing.F) {
	mutate.Add(f, 300, connector+oneTask+fencing+`restart-connector-a-1 {"include-tasks":true}`)
	mutate.Add(f, 100, `status-task-a-0 {"state":"RUNNING","generation":1}`)
	mutate.Add(f, 100, `["c",{"a":1}] {"b":2.5}`)
	f.Fuzz(func(t *testing.T, lines string) {
		snapshot := replay(lines).Snapshot()
		for _, job := range snapshot.Jobs() {
			if !snapshot.Has(job) || job.IsTask() && snapshot[job.Connector].Tasks[job.Task] == nil {
				t.Errorf("job %v has no configuration", job)
			}
		}
		key, value, _ := strings.Cut(lines, " ")
		NewStatuses(nil, &statelog.Guard{}).apply(&kgo.Record{Key: []byte(key), Value: []byte(value)})
		_ = (&Positions{connector: "c", partitions: map[string]*position{}}).add(key, entry{value: []byte(value)})
	})
}

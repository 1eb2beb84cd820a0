package history

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// TestEachAnomalyIsFound reads a hand-made history for each anomaly. The name of the file is that of the
// anomaly, and nothing else that fails a test may be found. The files good*.jsonl have none.
func TestEachAnomalyIsFound(t *testing.T) {
	files, err := filepath.Glob("testdata/*.jsonl")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	fails := map[string]bool{}
	for _, path := range files {
		name := strings.TrimSuffix(filepath.Base(path), ".jsonl")
		t.Run(name, func(t *testing.T) {
			f, err := os.Open(path)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			ops, err := Read(f)
			if err != nil {
				t.Fatal(err)
			}
			found := Check(ops, Options{})
			if strings.HasPrefix(name, "good") {
				if len(found) > 0 {
					t.Errorf("found %v", found)
				}
				return
			}
			name, _, _ := strings.Cut(name, "+")
			i := slices.IndexFunc(found, func(a Anomaly) bool { return a.Name == name })
			if i < 0 {
				t.Fatalf("not found; there is only %v", found)
			}
			fails[name] = found[i].Fails
			t.Log(found[i])
			for _, a := range Failures(found) {
				if a.Name != name && !slices.Contains(alsoFound[name], a.Name) {
					t.Errorf("also found %v", a)
				}
			}
		})
	}
	for _, name := range append(jepsens, ours...) {
		if _, ok := fails[name]; !ok {
			t.Errorf("%s has no history", name)
		}
	}
	// What Kafka does not promise is no failure.
	for _, name := range []string{"int-send-skip", "G0", "G0-process", "G0-realtime", "PL-2-cycle-exists"} {
		if f, ok := fails[name]; !ok || f {
			t.Errorf("%s has a history: %t; fails a test: %t", name, ok, f)
		}
		delete(fails, name)
	}
	for name, f := range fails {
		if !f {
			t.Errorf("%s does not fail a test", name)
		}
	}
}

// jepsens are the anomalies that Jepsen's test of Kafka finds, and ours those that it does not look for.
var (
	jepsens = []string{"inconsistent-offsets", "duplicate", "lost-write", "G1a", "precommitted-read", "int-poll-skip", "int-nonmonotonic-poll",
		"int-nonmonotonic-send", "int-send-skip", "poll-skip", "nonmonotonic-poll", "nonmonotonic-send", "unseen", "G0", "G0-process", "G0-realtime",
		"G1c", "G1c-process", "G1c-realtime", "PL-2-cycle-exists"}
	ours = []string{"high-watermark-went-back", "last-stable-offset-went-back", "committed-offset-went-back", "read-beyond-stable",
		"last-value-compacted", "tombstone-left", "deleted-key-returned", "wrong-offset-for-time", "replicas-differ", "not-copied", "copied-twice",
		"fenced-producer-wrote", "torn-transaction", "read-before-commit", "accepted-twice", "two-owners", "forbidden-but-done", "allowed-but-refused"}
)

// alsoFound has anomalies that cannot come alone.
var alsoFound = map[string][]string{
	"precommitted-read": {"G1c-realtime"},
}

func TestSubscribersMayRepeatAndSkip(t *testing.T) {
	f, err := os.ReadFile("testdata/poll-skip.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	ops, err := Read(bytes.NewReader(bytes.ReplaceAll(f, []byte(`"assign"`), []byte(`"subscribe"`))))
	if err != nil {
		t.Fatal(err)
	}
	if found := Failures(Check(ops, Options{})); len(found) > 0 {
		t.Errorf("found %v", found)
	}
}

func TestWriteOrderMakesReadCyclesHarmless(t *testing.T) {
	f, err := os.ReadFile("testdata/PL-2-cycle-exists.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	ops, err := Read(bytes.NewReader(f))
	if err != nil {
		t.Fatal(err)
	}
	found := Check(ops, Options{WriteOrder: true})
	if len(found) != 1 || found[0].Name != "G1c" || found[0].Fails {
		t.Errorf("found %v", found)
	}
}

func TestAHistoryIsReadAsWritten(t *testing.T) {
	ops := []Op{
		{Process: 1, F: "send", Type: OK, Start: 1, End: 2, Send: []Record{{Key: "t-0", Offset: 5, Value: 7, Time: 9}}},
		{Process: 2, F: "check", Type: OK, Replicas: []Replica{{Key: "t-0", Broker: 1, High: 3, Sums: map[int64]uint64{0: 1<<64 - 1}}}},
	}
	var b bytes.Buffer
	if err := Write(&b, ops...); err != nil {
		t.Fatal(err)
	}
	back, err := Read(&b)
	if err != nil || !reflect.DeepEqual(back, ops) {
		t.Errorf("%v %+v", err, back)
	}
	if _, err := Read(strings.NewReader(`{"process":1,"type":"maybe"}`)); err == nil || !strings.Contains(err.Error(), "maybe") {
		t.Errorf("an unknown type: %v", err)
	}
}

// A run of some hours has millions of operations.
func BenchmarkCheck(b *testing.B) {
	var ops []Op
	for i := range int64(100_000) {
		ops = append(ops, Op{Process: int(i % 7), F: "send", Type: OK, Start: 3 * i, End: 3*i + 5, Send: []Record{{Key: "t-0", Offset: i, Value: i + 1}}},
			Op{Process: 10, F: "poll", Type: OK, Start: 3*i + 5, End: 3*i + 6, Poll: []Record{{Key: "t-0", Offset: i, Value: i + 1}}})
	}
	for b.Loop() {
		if found := Check(ops, Options{}); len(found) > 0 {
			b.Fatal(found[:min(3, len(found))])
		}
	}
}

package bulk

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// inEachFormat runs a test with a new topic that has a=1 and b=2, and that the command line export has exported.
func inEachFormat(t *testing.T, b *broker, c configs, test func(t *testing.T, topic, file, export string)) {
	for topic, flag := range map[string]string{"binary": " --binary", "json": ""} {
		t.Run(topic, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "export")
			export := "topic export " + topic + " --resume --file " + file + flag

			b.create(t, topic, 1, c)
			b.put(t, topic, "a=1", "b=2")
			b.expect(t, app.ExitOK, "2 records", "", export)
			test(t, topic, file, export)
		})
	}
}

func readFile(t *testing.T, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(name)
	must(t, err)
	return content
}

// refuses runs an export that must fail and leave its file alone.
func (b *broker) refuses(t *testing.T, says, file, export string) {
	t.Helper()
	before := readFile(t, file)
	b.expect(t, app.ExitFailed, says, "", export)
	if !bytes.Equal(before, readFile(t, file)) {
		t.Errorf("%s has changed the file", export)
	}
}

func TestResumeNamesRecordsThatWereDeletedInBetween(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	inEachFormat(t, b, nil, func(t *testing.T, topic, file, export string) {
		const loss = "offsets 2 to 3 of partition 0 were deleted"
		b.trim(t, topic, b.put(t, topic, "c=3", "d=4", "e=5"))

		b.expect(t, app.ExitPartly, loss, "", export)
		b.expect(t, app.ExitOK, "0 records", "", export)
		b.expect(t, app.ExitOK, loss, "", "topic import copy"+topic+" --file "+file)
	})
}

func TestResumeAddsTombstonesThatCompactionRemoved(t *testing.T) {
	t.Parallel()
	b := newBroker(t, quickCleaner)
	inEachFormat(t, b, compacting(), func(t *testing.T, topic, file, export string) {
		b.put(t, topic, "a", "filler=x")
		b.awaitCompaction(t, topic)

		b.expect(t, app.ExitOK, "added 1 tombstone", "", export)
		b.expect(t, app.ExitOK, "", "", "topic import copy"+topic+" --file "+file)
		if got := fmt.Sprint(latest(b.read(t, "copy"+topic)[0])); got != "map[b:2 filler:x]" {
			t.Error(got)
		}
	})
}

// writerFunc is an io.Writer that hands its text to a function.
type writerFunc func(text string)

func (w writerFunc) Write(p []byte) (int, error) {
	w(string(p))
	return len(p), nil
}

func TestResumeKeepsATombstoneThatCompactionRemovesDuringTheRun(t *testing.T) {
	t.Parallel()
	b := newBroker(t, quickCleaner)
	inEachFormat(t, b, compacting(), func(t *testing.T, topic, file, export string) {
		b.put(t, topic, "a")
		b.awaitCompaction(t, topic)
		b.put(t, topic, "a") // it stays until another record follows

		// The export reports a torn end after it has compared the keys, and before it reads the new records.
		must(t, os.WriteFile(file, append(readFile(t, file), make([]byte, 100)...), 0o600))
		var said string
		a := apptest.Discard()
		a.Err = writerFunc(func(text string) {
			said += text
			if strings.Contains(text, "removed 100 bytes") {
				b.awaitCompaction(t, topic)
			}
		})

		exit := apptest.RunApp(t, a, build, b.addr, strings.Fields(export)...)
		if exit != app.ExitOK || !strings.Contains(said, "added 1 tombstone") {
			t.Errorf("exit %d: %s", exit, said)
		}

		b.expect(t, app.ExitOK, "", "", "topic import copy"+topic+" --file "+file)
		got := latest(b.read(t, "copy"+topic)[0])
		delete(got, "filler")
		if fmt.Sprint(got) != "map[b:2]" {
			t.Error(got)
		}
	})
}

func TestResumeRefusesAnotherLog(t *testing.T) {
	t.Parallel()
	b, other := newBroker(t), newBroker(t)
	inEachFormat(t, b, nil, func(t *testing.T, topic, file, export string) {
		other.create(t, topic, 1, nil)
		other.refuses(t, "of an older topic", file, export)

		// Without the id, this is what a truncated log looks like, before and after it has grown again.
		if os.Remove(file+descriptionSuffix) == nil {
			other.refuses(t, "truncated", file, export)
			other.put(t, topic, "a=1", "b=other", "c=3")
			other.refuses(t, "truncated", file, export)
			b.expect(t, app.ExitOK, "0 records", "", export)
		}
	})
}

func TestResumeRemovesOnlyATornEnd(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	inEachFormat(t, b, nil, func(t *testing.T, topic, file, export string) {
		content := readFile(t, file)
		must(t, os.WriteFile(file, append(content, make([]byte, 100)...), 0o600))
		b.expect(t, app.ExitOK, "removed 100 bytes", "", export)

		if asJSON, isBinary := strings.CutSuffix(export, " --binary"); isBinary {
			b.refuses(t, "add --binary", file, asJSON)
		}

		content[len(magic)+1] ^= 0x10 // in the length of a block, or a quote
		for _, bad := range [][]byte{content, []byte("notes")} {
			must(t, os.WriteFile(file, bad, 0o600))
			b.refuses(t, "could not continue", file, export)
		}
	})
}

func TestOnlyOneExportWritesToAFile(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	inEachFormat(t, b, nil, func(t *testing.T, _, file, export string) {
		f, err := (&exporting{file: file, resume: true}).openExportFile()
		must(t, err)
		b.refuses(t, "another export", file, export)
		must(t, f.Close())
	})
}

func TestResumeAddsATransactionThatWasOpen(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	inEachFormat(t, b, nil, func(t *testing.T, topic, _, export string) {
		cl := testclient.Connect(t, b.addr, kgo.TransactionalID(topic))
		must(t, cl.BeginTransaction(), cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr())
		b.put(t, topic, "c=3")
		b.expect(t, app.ExitOK, "left out 2 offsets", "", export)

		must(t, cl.EndTransaction(t.Context(), kgo.TryCommit))
		b.read(t, topic)
		b.expect(t, app.ExitOK, ": 2 records", "", export)
	})
}

func TestCountAndSampleSayOnceWhatATransactionHoldsBack(t *testing.T) {
	t.Parallel()
	b := newBroker(t)

	for topic, committed := range map[string]int{"none": 0, "some": 3} {
		b.create(t, topic, 1, nil)
		for range committed {
			b.put(t, topic, "a=1")
		}
		cl := testclient.Connect(t, b.addr, kgo.TransactionalID(topic))
		must(t, cl.BeginTransaction(), cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr())

		for _, command := range []string{"topic count ", "topic count --exact ", "topic sample "} {
			r := b.expect(t, app.ExitOK, "left out 1 offset of "+topic+"/0", "", command+topic)
			if strings.Count(r.Err, "left out") != 1 {
				t.Errorf("%s%s said\n%s", command, topic, r.Err)
			}
		}
	}
}

func TestAResumedImportTakesWhatTheExportHasAdded(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	inEachFormat(t, b, nil, func(t *testing.T, topic, file, export string) {
		load := "topic import copy" + topic + " --resume --file " + file
		b.expect(t, app.ExitOK, ": 2 records", "", load)

		b.put(t, topic, "c=3")
		b.expect(t, app.ExitOK, "", "", export)
		b.expect(t, app.ExitOK, ": 1 record ", "", load)
		b.expect(t, app.ExitOK, "nothing to do", "", load)

		must(t, os.Remove(file))
		b.expect(t, app.ExitOK, "", "", export+" -o 1:end")
		b.expect(t, app.ExitFailed, "does not begin with", "", load)
	})
}

// The file has two runs of release 0.5. The second wrote a small frame that lacks its content size.
func TestAnExportOfAnEarlierReleaseIsImportedAndResumed(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	content := readFile(t, "testdata/orders-0.5.klamm")
	b.expect(t, app.ExitOK, ": 3 records", string(content), "topic import orders")

	// Replace the first block with one that has no topic id.
	blocks, err := newBinaryReader(bufio.NewReader(bytes.NewReader(content)))
	must(t, err)
	var head bytes.Buffer
	_, err = newBinaryWriter(&head, source{topic: "orders", partitions: 1}, false)
	file := filepath.Join(t.TempDir(), "export")
	must(t, err, os.WriteFile(file, append(head.Bytes(), content[blocks.whole:]...), 0o600))

	b.put(t, "orders", "a=1")
	b.expect(t, app.ExitOK, ": 1 record ", "", "topic export orders --binary --resume --file "+file)
	b.expect(t, app.ExitOK, ": 4 records", "", "topic import copy --file "+file)
}

func TestAResumedReplayNamesRecordsThatWereDeletedInBetween(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	b.create(t, "a", 1, nil)
	last := b.put(t, "a", "a=1", "b=2", "c=3", "d=4")

	state := filepath.Join(t.TempDir(), "state")
	replay := "topic replay a b --state " + state
	b.expect(t, app.ExitOK, "4 records", "", replay)

	var interrupted replayed
	_, err := readNote(state, &interrupted)
	interrupted.Done = false
	interrupted.Next[0] = 1
	must(t, err, writeNote(state, interrupted))

	b.trim(t, "a", last)
	b.expect(t, app.ExitPartly, "offsets 1 to 2 of a partition 0 were deleted", "", replay)
}

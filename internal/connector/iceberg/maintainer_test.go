package iceberg

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
)

// commitEvery commits a few records so many times.
func (w *worker) commitEvery(pause time.Duration, commits, keys int) {
	for range commits {
		for range 5 {
			n := len(w.f.logs[0])
			w.f.produce(0, fmt.Sprint(n*7919%keys), number(int64(n)))
		}

		<-time.After(pause)
		w.f.must(w.drain())
		w.maintain()
	}
}

func TestFilesAndMetadataDoNotGrowWithTheCommits(t *testing.T) {
	for _, policy := range []string{"delete", "compact"} {
		inBubble(t, 1, policy, func(f *fixture) {
			f.config[keyPartitionBy] = unpartitioned
			f.config[prefixProperties+"write.metadata.previous-versions-max"] = "3"
			w, err := f.start()
			f.must(err)

			const commits, keys = 150, 300
			w.commitEvery(50*time.Minute, commits, keys)

			t := f.load()
			manifests, err := snapshot.Manifests(f.Context(), t.Files, t.Metadata.Current())
			f.must(err)

			// A day has 29 commits, each with a file of rows, one of deletes, their manifests and a list.
			files, objects, snapshots := len(f.entries(t, t.Metadata.Current())), len(f.objects()), len(t.Metadata.Snapshots)
			if files > 2*mergeFiles || len(manifests) > 2*mergeFiles || snapshots > 45 || objects > 240 || len(f.warnings) > 0 {
				f.Errorf("%s: %d files, %d manifests, %d snapshots, %d objects and the warnings %q",
					policy, files, len(manifests), snapshots, objects, f.warnings)
			}

			want := map[string]int{"delete": commits * 5, "compact": keys}[policy]
			for _, s := range t.Metadata.Snapshots {
				if rows := len(f.scan(t, s)); s == t.Metadata.Current() && rows != want {
					f.Errorf("%s: the table has %d rows", policy, rows)
				}
			}
		})
	}
}

func TestOneKeyTurnsMaintenanceOff(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.config[keyMaintenance], f.config[keyPartitionBy] = "false", unpartitioned
		w, err := f.start()
		f.must(err)
		w.commitEvery(12*time.Hour, 12, 100)

		t := f.load()
		if files := len(f.entries(t, t.Metadata.Current())); files != 12 || len(t.Metadata.Snapshots) != 12 {
			f.Errorf("the table has %d files and %d snapshots", files, len(t.Metadata.Snapshots))
		}
	})
}

func TestMaintenanceKeepsTaggedSnapshotsAndTheFilesOfOthers(t *testing.T) {
	inBubble(t, 1, "compact", func(f *fixture) {
		w, err := f.start()
		f.must(err)
		w.commitEvery(0, 2, 5)
		w.kill()

		tagged := f.load().Metadata.Snapshots[0]
		f.editMetadata(func(table map[string]any) {
			table["refs"].(map[string]any)["audit"] = map[string]any{"snapshot-id": tagged.ID, "type": "tag"}
		})

		others := []string{"data/00000-spark.parquet", "data/klamm-00000000-of-a-renamed-table.parquet"}
		for _, name := range others {
			f.must(f.memory.Put(f.Context(), "lake/default/orders/"+name, strings.NewReader("x"), 1))
		}

		w, err = f.start()
		f.must(err)
		w.commitEvery(25*time.Hour, 6, 5)

		t := f.load()
		if t.Metadata.SnapshotByID(tagged.ID) == nil || len(f.scan(t, tagged)) != 5 || len(t.Metadata.Snapshots) > 5 {
			f.Errorf("the table has the snapshots %+v", t.Metadata.Snapshots)
		}
		for _, name := range others {
			if f.objects()["lake/default/orders/"+name] == 0 {
				f.Errorf("%s was deleted", name)
			}
		}
	})
}

func TestARowIsRewrittenOnlyAFewTimes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	l := defaultLimits()

	for _, commitBytes := range []int64{100 << 10, 1 << 20, 30 << 20} {
		var files []candidate
		var added, rewritten int64
		mostSmall := 0

		for i := range 10_000 {
			size := commitBytes/2 + random.Int64N(commitBytes)
			files = append(files, candidate{File: &snapshot.File{Location: strconv.Itoa(i)}, liveBytes: size})
			added += size

			merged := candidate{File: new(snapshot.File)}
			picked := l.pickSmall(files, false)
			for _, c := range picked {
				merged.liveBytes += c.liveBytes
			}

			rewritten += merged.liveBytes
			files = slices.DeleteFunc(append(files, merged), func(c candidate) bool {
				return slices.Contains(picked, c) || c.liveBytes == 0 || c.liveBytes >= l.fileBytes*3/4
			})
			mostSmall = max(mostSmall, len(files))
		}

		if rewritten > 5*added || mostSmall > 16 {
			t.Errorf("commits of %d bytes: rows are rewritten %.1f times, and %d files are small",
				commitBytes, float64(rewritten)/float64(added), mostSmall)
		}
	}
}

func TestMaintenanceWarnsOfAMissingFileOnlyIfItStaysMissing(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.copyNumbers(1)
		w, err := f.start()
		f.must(err)

		f.commitAsAnotherProgram(f.load(), snapshot.Update{KeepsRows: true})
		(&simulation{fixture: f}).expireAsAnotherProgram()
		w.maintain()
		if len(f.warnings) > 0 {
			f.Fatalf("the warnings are %q", f.warnings)
		}

		table := f.load()
		f.must(table.Files.Delete(f.Context(), table.Metadata.Current().ManifestList))
		for range maxMissing + 1 {
			w.maintain()
		}
		if len(f.warnings) != 1 {
			f.Errorf("the warnings are %q", f.warnings)
		}
	})
}

package iceberg

import (
	"fmt"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/unavailable"
	"github.com/klamm/klamm/internal/process/budget"
)

func TestACompactedTopicGivesOneRowForEachKey(t *testing.T) {
	inBubble(t, 1, "compact,delete", func(f *fixture) {
		f.produce(0, "gone", nil)
		f.produce(0, "a", number(1))
		f.produce(0, "b", number(2))
		f.must(f.run())

		f.produce(0, "a", number(3))
		f.produce(0, "b", nil)
		f.must(f.run())
		f.wantRows("_key=a n=3")

		described, err := f.sink(f.memory).LoadTable(f.Context(), f.env(), tableName)
		f.must(err)
		if described.Rows != 1 || described.Next[partitionOf(0)] != 5 ||
			fmt.Sprint(described.Key, described.PartitionBy) != "[_key] []" {
			f.Errorf("the table is described as %+v", described)
		}
	})
}

func TestAFieldCanNameTheKeyAndTheOperation(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.config[keyOperation], f.config[keyIDColumns] = "op", "id"
		for i, op := range []string{"I", "I", "U", "D"} {
			f.produce(0, nil, map[string]any{"op": op, "id": int64(i % 2), "n": int64(i)})
		}
		f.must(f.run())
		f.wantRows("id=0 n=2")

		f.produce(0, nil, map[string]any{"id": int64(0)})
		f.wantError(f.run(), "is not I, U or D")
	})
}

func TestWhatUpsertsCannotDoRightIsRefused(t *testing.T) {
	for want, change := range map[string]func(*fixture){
		"set tasks.max=1": func(f *fixture) { f.config["tasks.max"] = "2" },
		"is now false":    func(f *fixture) { f.config[keyUpserts] = "false" },
		"names another":   func(f *fixture) { f.config[keyIDColumns] = "n" },
		"was renamed or dropped": func(f *fixture) {
			f.editMetadata(func(table map[string]any) {
				for _, field := range table["schemas"].([]any)[0].(map[string]any)["fields"].([]any) {
					if field := field.(map[string]any); field["name"] == "_key" {
						field["name"] = "customer"
					}
				}
			})
		},
		"no earlier row with its key": func(f *fixture) { f.produce(0, "b", map[string]any{"n": unavailable.Placeholder}) },
	} {
		inBubble(t, 2, "compact", func(f *fixture) {
			f.produce(0, "a", number(1))
			f.must(f.run())

			change(f)
			f.wantError(f.run(), want)
		})
	}
}

func TestTheModeIsNotGuessed(t *testing.T) {
	inBubble(t, 1, "", func(f *fixture) {
		f.produce(0, "a", number(1))
		f.wantError(f.run(), "unknown whether topic orders is compacted")

		f.logs[0] = nil
		f.produce(0, nil, event("c", number(1)))
		f.wantError(f.run(), "it has no key")
	})
}

func TestAKeyInTwoPartitionsStopsTheTask(t *testing.T) {
	inBubble(t, 2, "compact", func(f *fixture) {
		f.produce(1, "a", number(1))
		<-time.After(time.Second)
		f.produce(0, "a", number(2))
		f.wantError(f.run(), "is in two partitions")

		f.accept()
		f.must(f.run())
		f.wantRows("_key=a n=2")
	})
}

func TestAKeyMayMoveToANewPartitionWhenItsTopicGrows(t *testing.T) {
	inBubble(t, 2, "compact", func(f *fixture) {
		f.produce(1, "a", number(1))
		f.produce(1, "b", number(1))
		f.must(f.run())

		f.produce(1, "a", number(2))
		f.produce(1, "b", number(2))
		f.logs = append(f.logs, nil, nil)
		f.produce(3, "a", number(3))
		f.produce(3, "b", nil)

		// The new partition is read first.
		w := f.open()
		f.must(w.assign(3))
		f.must(w.drain())
		f.must(w.assign(0, 1, 2))
		f.must(w.drain())
		f.wantRows("_key=a n=3")

		f.produce(2, "a", number(4))
		f.wantError(w.drain(), "is in two partitions")
	})
}

func TestATruncationAmongSeveralPartitionsStopsTheTask(t *testing.T) {
	inBubble(t, 2, "delete", func(f *fixture) {
		f.produce(0, "a", event("c", number(1)))
		f.produce(0, nil, event("t", nil))
		f.wantError(f.run(), "was truncated")
		f.wantRows("_key=a n=1")
	})
}

func TestBuffersStayWithinTheBudget(t *testing.T) {
	for _, policy := range []string{"delete", "compact"} {
		inBubble(t, 1, policy, func(f *fixture) {
			text := string(make([]byte, 4<<10))
			for i := range 3000 {
				f.produce(0, fmt.Sprint(i), map[string]any{"text": text})
			}

			pool := budget.New(24 << 20)
			others := pool.Lease(budget.TableRows)
			others.TryTake(1 << 20)

			w, err := f.start()
			f.must(err)
			w.task.memory.lease = pool.Lease(budget.TableRows)

			for range 30 {
				f.must(w.poll(100))
				if buffered := w.task.tables[tableName.String()].bytes(); buffered > 7<<20 {
					f.Fatalf("the task of a topic with the policy %s buffers %d bytes", policy, buffered)
				}
			}

			f.must(w.drain())
			described, err := f.sink(f.memory).LoadTable(f.Context(), connect.Env{}, tableName)
			f.must(err)

			w.kill()
			others.Close()
			if described.Rows != 3000 || pool.Used() != 0 {
				f.Errorf("the table has %d rows, and %d bytes are still charged", described.Rows, pool.Used())
			}
		})
	}
}

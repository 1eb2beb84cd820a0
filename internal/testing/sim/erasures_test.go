//go:build synctests

package sim

import (
	"encoding/json"
	"math"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
)

// erasingOthers returns a mutant that changes each record of an erasure.
func erasingOthers(change func(erasure.Record) []erasure.Record) *mutant {
	const deleteRecordsKey = 21
	return &mutant{key: deleteRecordsKey, request: func(m wire.Message) wire.Message {
		request := m.(*wire.DeleteRecordsRequest)
		text, _ := request.Tags.Field(tagged.Erasures)

		var q erasing.Query
		if json.Unmarshal(text, &q) != nil || q.Erase == nil {
			return nil
		}

		for i, part := range q.Erase.Parts {
			var changed []erasure.Record
			for _, r := range part.Records.Records() {
				changed = append(changed, change(r)...)
			}
			q.Erase.Parts[i].Records = erasure.NewSet(changed...)
		}

		text, _ = json.Marshal(q)
		request.Tags = wire.OneTag(tagged.Erasures, text)
		return nil
	}}
}

// hoarding is a disk that keeps a copy of each segment that is removed.
type hoarding struct{ disk.FS }

// Remove implements disk.FS.
func (d hoarding) Remove(name string) error {
	if data, err := disk.ReadFile(d.FS, name, math.MaxInt32); err == nil && strings.Contains(name, ".log") {
		_ = d.MkdirAll("hoard")
		_ = disk.ReplaceFile(d.FS, "hoard/"+path.Base(path.Dir(name))+path.Base(name), data)
	}
	return d.FS.Remove(name)
}

func TestTheSimulatorCatchesMutantsOfErasures(t *testing.T) {
	for name, c := range map[string]struct {
		mutate  func(*run)
		anomaly string
	}{
		"an erasure names another leader epoch": {
			mutate: func(r *run) {
				r.c.Between = erasingOthers(func(r erasure.Record) []erasure.Record {
					return []erasure.Record{{Offset: r.Offset, Epoch: r.Epoch + 1}}
				})
			},
			anomaly: "erased-read",
		},
		"an erasure takes the next record too": {
			mutate: func(r *run) {
				r.c.Between = erasingOthers(func(r erasure.Record) []erasure.Record {
					return []erasure.Record{r, {Offset: r.Offset + 1, Epoch: r.Epoch}}
				})
			},
			anomaly: "erased-other",
		},
		"a replaced segment stays on the disk": {
			mutate:  func(r *run) { r.c.Beneath = func(d disk.FS) disk.FS { return hoarding{d} } },
			anomaly: "erased-on-disk",
		},
		"the list does not reach the store": {
			mutate: func(r *run) {
				r.tier()
				r.c.Store.Drops = ".erasure"
			},
			anomaly: "erased-restored",
		},
	} {
		t.Run(name, func(t *testing.T) {
			catch(t, []string{c.anomaly}, func(seed uint64) []string {
				r := newRun(seed, true)
				r.faults, r.careful = []fault{kill}, true
				r.transactions, r.rights, r.state, r.revived = false, nil, nil, nil
				r.members, r.sharers, r.counters = 0, 0, 0
				r.eraser = newEraser(r.load)
				c.mutate(r)
				return r.run(15 * time.Second)
			})
		})
	}
}

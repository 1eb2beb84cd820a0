package points

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const somePiece = `"object":"000000000000007-AAAA.pack","position":20,"bytes":70,"crc":1`

// documents are of format 1. Every later release has to read them.
var documents = map[string]func() Document{
	`{"version":1,"id":7,"taken_at":"2026-01-31T15:04:05Z","hold_micros":900,"topics":1,"left_out":0,"bytes":70,"uploaded":70,` +
		`"next_producer_id":1000,"leader_epoch":2,"metadata":{` + somePiece + `},"blocks":[{` + somePiece + `}]}`: func() Document {
		return new(Point)
	},
	`{"version":1,"written_at":0,"retention":{"ms":-1,"bytes":-1},"topics":[{"name":"t","id":"4L6g3nShT-eMCtK--X86sw",` +
		`"partitions":1,"replication_factor":3,"kafka_id":"4L6g3nShT-eMCtK--X86sw","policy":"delete"}]}`: func() Document {
		return new(Metadata)
	},
	`{"version":1,"partitions":[{"topic":"4L6g3nShT-eMCtK--X86sw","index":0,"start":1,"from":5,"end":9,"epoch":2,` +
		`"tier":{` + somePiece + `,"manifest":"m","size":3,"first_timestamp":1,"max_timestamp":2},` +
		`"pages":[{` + somePiece + `,"end":6,"size":3,"first_timestamp":1,"max_timestamp":2}],` +
		`"ranges":[{` + somePiece + `,"base":6,"end":9,"first_timestamp":1,"max_timestamp":2}],"since":7}]}`: func() Document {
		return new(Block)
	},
	`{"version":1,"ranges":[{` + somePiece + `,"base":0,"end":6,"first_timestamp":1,"max_timestamp":2}]}`: func() Document {
		return new(RangeList)
	},
	`{"version":1,"homes":["c/t"],"partition":3,"keys":["c/t/3/a.log"]}`: func() Document { return new(Trash) },
}

func sealed(line string) []byte {
	return fmt.Appendf(nil, "%s\n%08x\n", line, tiering.Checksum([]byte(line)))
}

func TestDocumentsKeepTheirFormat(t *testing.T) {
	for line, empty := range documents {
		d := empty()
		if err := Decode(sealed(line), d); err != nil {
			t.Errorf("%T: %v", d, err)
		}
		if got := Encode(d); !bytes.Equal(got, sealed(line)) {
			t.Errorf("got  %swant %s", got, line)
		}

		err := Decode(sealed(strings.Replace(line, `"version":1`, `"version":2`, 1)), empty())
		if err == nil || errors.Is(err, tiering.ErrDamaged) {
			t.Errorf("%T of a newer release: %v", d, err)
		}
	}
}

func TestDocumentsThatWouldMisleadAreDamaged(t *testing.T) {
	for old, bad := range map[string]string{
		`"bytes":70,"crc"`:  `"bytes":70000000000,"crc"`,
		`007-AAAA.pack`:     `007-/../other`,
		`"base":6`:          `"base":7`,
		`"from":5,"end":9`:  `"from":5,"end":10`,
		`"start":1,"from"`:  `"start":5,"from"`,
		`"partitions":1,`:   `"partitions":0,`,
		`["c/t/3/a.log"]`:   `["other/t/3/a.log"]`,
		`"base":0,"end":6,`: `"base":6,"end":6,`,
	} {
		found := false
		for line, empty := range documents {
			if !strings.Contains(line, old) {
				continue
			}

			found = true
			if err := Decode(sealed(strings.Replace(line, old, bad, 1)), empty()); !errors.Is(err, tiering.ErrDamaged) {
				t.Errorf("%T with %s: %v", empty(), bad, err)
			}
		}
		if !found {
			t.Errorf("no document has %s", old)
		}
	}
}

func TestNamesAreReadBack(t *testing.T) {
	topic, folder := UUID{1, 2, 3}, FolderOf("cluster", UUID{9})
	head := Head{ID: 1769871845123, Base: 1769871785000}

	if got, ok := folder.ParseHead(folder.Key(head)); !ok || got != head || folder.Cluster() != "cluster" {
		t.Errorf("%s is read as %+v of %s", folder.Key(head), got, folder.Cluster())
	}
	if id, ok := ParseID(head.ID.String()); !ok || id != head.ID || head.ID.String() != "20260131-150405.123" {
		t.Errorf("%s is read as %d", head.ID, id)
	}

	log := NewLog(head.ID, topic)
	if got, ok := log.Topic(); !ok || got != topic || log.Point() != head.ID || log.Shared() {
		t.Errorf("%s is of topic %s and point %d", log, got, log.Point())
	}
	if _, ok := NewObject(head.ID, PackExtension).Topic(); ok {
		t.Error("a pack has a topic")
	}
}

func TestARestoredClusterHasOtherHomes(t *testing.T) {
	topic, restored := wire.UUID{7, 7}, &State{Restored: &Restored{Incarnation: UUID{1, 2, 3}}}
	id := restored.StoreID(topic)
	if id == topic || id[0] != topic[0] || restored.StoreID(id) != topic || new(State).StoreID(topic) != topic {
		t.Errorf("topic %s has the id %s in the store", topic, id)
	}
}

func TestScrubLeavesOtherTopicsInPlace(t *testing.T) {
	pack, _ := AppendFrame(nil, UUID{1}, []byte("secret"))
	pack, position := AppendFrame(pack, UUID{2}, []byte("public"))

	found, err := Scrub(pack, SetOf([]UUID{{1}}))
	if !found || err != nil || bytes.Contains(pack, []byte("secret")) || string(pack[position:]) != "public" {
		t.Errorf("%q, %t, %v", pack, found, err)
	}
	if found, err := Scrub(pack, SetOf([]UUID{{1}})); found || err != nil {
		t.Errorf("the second time: %t, %v", found, err)
	}
	if _, err := Scrub(pack[:len(pack)-1], nil); !errors.Is(err, tiering.ErrDamaged) {
		t.Errorf("a short pack: %v", err)
	}
}

func FuzzDecode(f *testing.F) {
	for line := range documents {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		_, _ = Scrub([]byte(line), SetOf([]UUID{{}}))
		for _, empty := range documents {
			d := empty()
			if Decode(sealed(line), d) != nil {
				continue
			}
			if err := Decode(Encode(d), empty()); err != nil {
				t.Errorf("%T is not read back: %v", d, err)
			}
		}
	})
}

func TestNoPointIsWrittenWithAPieceThatReadersRefuse(t *testing.T) {
	for excess := range int64(2) {
		p := &Point{Version: Version, Metadata: Piece{Object: NewObject(1, IndexExtension), Bytes: MaxPieceBytes + excess}}
		_, refused := EncodeChecked(p)
		unreadable := Decode(Encode(p), new(Point))
		if (refused != nil) != (excess > 0) || (unreadable != nil) != (excess > 0) {
			t.Errorf("%d bytes too many: the writer says %v, and the reader %v", excess, refused, unreadable)
		}
	}
}

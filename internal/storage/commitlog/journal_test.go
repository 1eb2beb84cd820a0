package commitlog

import (
	"bytes"
	"testing"
)

// journalEndingAt returns a journal of a size, whose last frame is a group.
func journalEndingAt(j *journal, size int) []byte {
	head := j.appendHead(nil)
	name := bytes.Repeat([]byte{'x'}, size-len(head)-2*(frameHead+1))

	return appendFrame(head, frameGroup, func(b []byte) []byte {
		return appendFrame(b, frameGone, func(b []byte) []byte { return append(b, name...) })
	})
}

func TestATornSectorIsNoDamageWhereverTheJournalsLastFrameBegins(t *testing.T) {
	for _, sector := range []int{512, 4096} {
		j := &journal{sector: sector, boot: "first"}

		for at := 3*sector - 12; at < 3*sector; at++ {
			torn := j.appendOpen(journalEndingAt(j, at))
			clear(torn[2*sector : 3*sector])
			if l, err := loadJournal(torn); err != nil || !l.whole || l.boot != j.boot || l.end != int64(sector) {
				t.Errorf("a torn frame at byte %d gave %+v, %v", at, l, err)
			}

			flipped := j.appendOpen(journalEndingAt(j, at))
			flipped[at-1] ^= 1
			for name, damaged := range map[string][]byte{"a flipped bit": flipped, "a later frame": j.appendOpen(torn)} {
				if l, _ := loadJournal(damaged); l.whole {
					t.Errorf("with a frame at byte %d, %s does not count as damage", at, name)
				}
			}
		}
	}
}

package partition

import (
	"testing"
	"time"

	"github.com/klamm/klamm/internal/client/reassign"
)

func TestTheTimeLeftFollowsFromWhatWasCopiedSinceTheFirstLook(t *testing.T) {
	before := []reassign.Moving{{Topic: "a", Copied: 100, Total: 1000}, {Topic: "done", Copied: 9, Total: 10}}
	after := []reassign.Moving{{Topic: "a", Copied: 300, Total: 1000}, {Topic: "new", Total: 5}}
	rows := rates(before, after, 2*time.Second)
	if len(rows) != 2 || *rows[0].Rate != 100 || rows[0].left() != "7 s" || rows[1].Rate != nil || rows[1].left() != "-" {
		t.Errorf("%+v", rows)
	}
}

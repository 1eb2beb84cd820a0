package planning

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/groups"
)

func TestWhatReversesIsReadAsWhatItTells(t *testing.T) {
	a := &app.App{Env: func(string) string { return "" }}
	p := groups.Plan{Description: groups.Description{Group: "it's g"}}
	want := map[groups.Partition]int64{}
	var moved []groups.Move
	for i := range int32(20_000) {
		m := groups.Move{Topic: fmt.Sprintf("topic-%d", i/5000), Partition: i % 5000, From: int64(i / 3), To: 1}
		if i%7 == 0 {
			m.From = groups.NoOffset
		}
		want[m.Key()] = m.From
		moved = append(moved, m.Reverse())
	}
	got := map[groups.Partition]int64{}
	lines := SeekCommands(a, &cobra.Command{}, "klamm group seek", p.Group, moved)
	for _, l := range lines {
		text, ok := strings.CutPrefix(l, `klamm group seek 'it'\''s g' --to `)
		text, too := strings.CutSuffix(text, " --apply")
		target, err := groups.ParseTarget(text, "", "", nil, time.Time{})
		if !ok || !too || err != nil || len(l) > 2*mostLine {
			t.Fatalf("%v: %.200s", err, l)
		}
		for key, o := range target.Offsets {
			got[key] = o
		}
	}
	if !reflect.DeepEqual(got, want) || len(lines) < 2 {
		t.Errorf("%d of %d offsets came back in %d lines", len(got), len(want), len(lines))
	}
}

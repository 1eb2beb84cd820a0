package groups

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestAGoalOutsideOfTheLogIsBroughtInsideAndSaid(t *testing.T) {
	for _, c := range []struct {
		from, to       int64
		end            int64
		again, skipped int64
		note           string
	}{
		{50, 20, 20, 30, 0, ""},
		{50, 5, 10, 40, 0, "5 is before the start"},
		{50, 500, 100, 0, 50, "500 is after the end"},
		{5, 20, 20, 0, 10, "5 was out of range"},
		{500, 20, 20, 80, 0, "500 was out of range"},
		{NoOffset, 20, 20, 0, 0, "no offset yet"},
		{50, NoOffset, NoOffset, 0, 0, "the offset will be deleted"},
	} {
		m := Move{From: c.from, To: c.to, Start: 10, End: 100}
		m.bound()
		if m.To != c.end || m.Again != c.again || m.Skipped != c.skipped || m.Note != c.note {
			t.Errorf("%+v: %+v", c, m)
		}
	}
}

func TestFilesOfOffsetsAreReadOrRefusedByLine(t *testing.T) {
	for _, c := range []struct{ text, into, want string }{
		{"{\"group\":\"g\",\"topic\":\"t\",\"partition\":0,\"offset\":5}\n\n{\"group\":\"h\",\"topic\":\"t\",\"partition\":1,\"offset\":6,\"more\":1}\n", "", "map[g:map[t:0:5] h:map[t:1:6]]"},
		{"g,t,0,5\ng,t,1,6\n", "", "map[g:map[t:0:5 t:1:6]]"},
		{"\"t\",0,5\n", "g", "map[g:map[t:0:5]]"},
		{"topic,partition,offset\nt,0,5", "g", "map[g:map[t:0:5]]"},
		{"group,topic,partition,offset\nx,t,0,5", "g", "map[g:map[t:0:5]]"},
		{"", "", "map[]"},
		{"\ufeffg,t,0,5\r\n\r\n g , t , 1 , 6 \r\n,,,\r\n", "", "map[g:map[t:0:5 t:1:6]]"},
		{"Offsets of January\n\ng;t;0;5\n# checked\n", "", "map[g:map[t:0:5]]"},
		{"Offsets,January\nOffset,Note,Topic,Partition,Group\n5,x,t,0,g\n", "", "map[g:map[t:0:5]]"},
		{"'=1+1,t,0,5", "", "map[=1+1:map[t:0:5]]"},
		{"g t 0 5\ng,t,1,6", "", "line 1: expected topic"},
		{"g,t,0,x\ng,t,1,6", "", "line 1: \"x\" is not an offset"},
		{"g,t,0.0,5.0", "", "map[g:map[t:0:5]]"},
		{"g,t,0,5.000", "", "is not an offset"},
		{"g,t,0,1.2E+10", "", "is not an offset"},
		{"nothing here", "", "no line has an offset"},
		{"g,t,0,5\ngr\xfc\xdfe,t,0,5", "", "line 2: byte 0xfc in column 3 is not UTF-8"},
		{"t,0,5", "", "line 1 has no group"},
		{"g,t,0,5\ng,t,0,6", "", "line 2: t:0 of group g appears twice"},
		{"g,t,x,5", "", "line 1: \"x\" is not a partition number"},
		{"g,t,0,-5", "", "line 1 needs"},
		{"a,b", "", "line 1: expected topic"},
		{"{\"group\":\"g\",\"topic\":\"t\",\"partition\":0}", "", "the offset is missing"},
		{"{", "", "line 1: unexpected end"},
		{"{\"group\":\"g\",\"topic\":\"t\",\"partition\":4294967296,\"offset\":5}", "", "line 1"},
		{strings.Repeat("x", 2<<20), "", "line 1: larger than the limit of 1 MiB"},
	} {
		goals, _, err := ReadOffsets(strings.NewReader(c.text), c.into, "")
		got := fmt.Sprint(goals)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%.60q: %s, want %s", c.text, got, c.want)
		}
	}
}

func FuzzFilesOfOffsetsAreReadWithoutHarm(f *testing.F) {
	mutate.Add(f, 100, "g,t,0,5\n", "")
	mutate.Add(f, 100, "{\"group\":\"g\",\"topic\":\"t\",\"partition\":0,\"offset\":5}", "g")
	f.Fuzz(func(t *testing.T, text, into string) {
		goals, groups, err := ReadOffsets(strings.NewReader(text), into, "")
		if err != nil {
			return
		}
		if len(goals) != len(groups) {
			t.Errorf("%d groups and %d goals", len(groups), len(goals))
		}
		for g, offsets := range goals {
			for key, o := range offsets {
				if g == "" || key.Topic == "" || key.Index < 0 || o < 0 {
					t.Errorf("%s %v %d was taken", g, key, o)
				}
			}
		}
	})
}

func TestLagIsCountedFromWhatIsThere(t *testing.T) {
	for _, c := range []struct {
		committed, lag int64
		known, exists  bool
		note           string
	}{
		{50, 50, true, true, ""}, {100, 0, true, true, ""}, {-1, -1, true, true, ""},
		{5, 90, true, true, "out of range: before the start"}, {101, 0, true, true, "out of range: after the end"},
		{50, -1, false, true, "the partition has no leader"}, {50, -1, false, false, "the partition does not exist any more"},
	} {
		o := Offset{Committed: c.committed, Start: -1, End: -1, Lag: -1}
		o.place(10, 100, c.known, c.exists)
		if o.Lag != c.lag || o.Note != c.note {
			t.Errorf("%+v: %+v", c, o)
		}
	}
}

func TestTheLagSaysThatAMemberHasNeverCommitted(t *testing.T) {
	for end, want := range map[int64]string{
		10:  "",
		510: "the lag leaves out up to 500 records in partition 0, where no offset is committed yet",
	} {
		o := Offset{Committed: -1, Lag: -1, MemberID: "m"}
		o.place(10, end, true, true)

		if got := (TopicLag{Partitions: []Offset{o}}).Note(); got != want {
			t.Errorf("end %d: %q", end, got)
		}
	}
}

func TestOnlyAnExportInAFileMayExceedTheLimitOfLines(t *testing.T) {
	const line = `{"group":"g","topic":"t","partition":0,"offset":1}`

	for first, isExport := range map[string]bool{line: true, "t,0,1": true, "prose": false} {
		path := filepath.Join(t.TempDir(), "offsets")
		if err := os.WriteFile(path, []byte(first+strings.Repeat("\n", mostOffsets+1)), 0o600); err != nil {
			t.Fatal(err)
		}
		file, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()

		if _, err := readOffsetText(file); (err == nil) != isExport {
			t.Errorf("%s: %v", first, err)
		}
	}

	for _, lines := range []int{mostOffsets, mostOffsets + 1} {
		if _, err := readOffsetText(strings.NewReader(line + strings.Repeat("\n", lines))); (err != nil) != (lines > mostOffsets) {
			t.Errorf("a pipe of %d lines: %v", lines, err)
		}
	}
}

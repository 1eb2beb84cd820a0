package postgres

import (
	"maps"
	"testing"
)

func TestAShapeShowsANameThatHasMoved(t *testing.T) {
	old := shape{Names: []uint32{11, 0, 33}} // the second column was dropped long ago

	for name, c := range map[string]struct {
		numbers []int16
		names   []uint32
		want    bool
	}{
		"added":             {[]int16{1, 3, 4}, []uint32{11, 33, 44}, false},
		"dropped":           {[]int16{1}, []uint32{11}, false},
		"renamed and added": {[]int16{1, 3, 4}, []uint32{11, 35, 44}, true},
		"swapped":           {[]int16{3}, []uint32{11}, true},
		"added again":       {[]int16{1, 5}, []uint32{11, 33}, true},
	} {
		m := &member{ColumnNumbers: c.numbers, ColumnNames: c.names}
		next := m.shapeAfter(old)
		if next.movesName(old) != c.want || m.shapeAfter(next).movesName(next) {
			t.Errorf("%s: got %v", name, next)
		}
	}
}

func FuzzShapes(f *testing.F) {
	known := shapes{5: {Key: 1, HidesKey: true, Names: []uint32{7, 0, 9}}, 6: {}}
	if got := parseShapes(known.encode()); !maps.EqualFunc(got, known, shape.equal) {
		f.Errorf("got %v", got)
	}
	f.Add(known.encode())
	f.Add(known.encode()[:24])

	f.Fuzz(func(t *testing.T, text string) {
		if parsed := parseShapes(text); !maps.EqualFunc(parseShapes(parsed.encode()), parsed, shape.equal) {
			t.Errorf("%v changes when it is stored", parsed)
		}
	})
}

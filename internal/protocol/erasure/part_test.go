package erasure

import (
	"encoding/json"
	"math/rand/v2"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func randomPart(random *rand.Rand) Part {
	var records []Record
	var keys []Key
	for range random.IntN(20) {
		r := Record{Offset: random.Int64N(1 << random.IntN(62)), Epoch: random.Int32N(1<<random.IntN(31)) - 1}
		records = append(records, r)
		keys = append(keys, Key{DigestOf([]byte{byte(random.IntN(8))}), r})
	}
	return Part{Partition: random.Int32N(3), Records: NewSet(records...), Keys: NewKeys(keys[:len(keys)/2]...)}
}

func TestAPartHasItsDocumentedText(t *testing.T) {
	p := Part{Partition: 3, Records: NewSet(Record{2000, 2}, Record{2001, 2})}
	if text, _ := json.Marshal(p); string(text) != `{"partition":3,"records":"0A8EAQA="}` {
		t.Errorf("got %s", text)
	}
}

func TestAPartSurvivesEncodingAndCutting(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		p := randomPart(random)

		var decoded Part
		text, _ := json.Marshal(p)
		if err := json.Unmarshal(text, &decoded); err != nil || !decoded.Equal(p) {
			t.Fatalf("seed %d: %s is read as %+v, with the error %v", seed, text, decoded, err)
		}

		n := random.IntN(40)
		first, rest := p.Cut(n)
		merged := Merge([]Part{rest, first})
		if first.Size() != min(n, p.Size()) || p.Size() > 0 && !merged[0].Equal(p) {
			t.Fatalf("seed %d: %+v is cut into %+v and %+v", seed, p, first, rest)
		}
	}
}

func TestAKeyIsErasedOnlyBeforeItsPosition(t *testing.T) {
	keys := NewKeys(Key{DigestOf([]byte("k")), Record{10, 2}}, Key{DigestOf([]byte{}), Record{10, 2}})
	for _, c := range []struct {
		key           []byte
		at            Record
		known, erased bool
	}{
		{[]byte("k"), Record{9, 2}, true, true},
		{[]byte("k"), Record{0, 0}, true, true},
		{[]byte("k"), Record{10, 2}, true, false},
		{[]byte("k"), Record{9, 3}, true, false},
		{[]byte("other"), Record{9, 2}, false, false},
		{[]byte{}, Record{9, 2}, true, true},
		{nil, Record{9, 2}, false, false},
	} {
		if known, erased := keys.match(c.key, c.at); known != c.known || erased != c.erased {
			t.Errorf("%+v: got %t and %t", c, known, erased)
		}
	}
}

func FuzzPart(f *testing.F) {
	text, _ := json.Marshal(randomPart(rand.New(rand.NewPCG(1, 0))))
	mutate.Add(f, 300, text)

	f.Fuzz(func(t *testing.T, text []byte) {
		var p Part
		if json.Unmarshal(text, &p) != nil {
			return
		}

		records := p.Records.Records()
		if !p.Records.Equal(NewSet(records...)) || len(records) > 0 && records[0].Offset < 0 {
			t.Errorf("%s is accepted as %v", text, records)
		}
	})
}

package wire

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/protocol/tagged"
)

func TestEachOwnFieldIsReadUpToItsLimit(t *testing.T) {
	all := records()
	for _, api := range slices.Concat(APIs(), PrivateAPIs()) {
		all = append(all, NewRequest(api.Key), NewResponse(api.Key))
	}
	messages := map[string]Message{}
	for _, m := range all {
		messages[reflect.TypeOf(m).Elem().Name()] = m
	}

	seen := map[string]bool{}
	for _, f := range tagged.Fields() {
		m, name := messages[f.Message], fmt.Sprintf("field %#x of %s", f.ID, f.Message)
		if m == nil || seen[name] {
			t.Fatalf("%s has no message, or is declared twice", name)
		}
		seen[name] = true

		// A foreign field takes all the room for unknown ones.
		read := func(size int) error {
			tags := &Tags{Fields: []Tag{{ID: 999, Data: make([]byte, MaxTagBytes)}, {ID: f.ID, Data: make([]byte, size)}}}
			reflect.ValueOf(m).Elem().FieldByName("Tags").Set(reflect.ValueOf(tags))

			_, version := m.Versions()
			d := NewDecoder(m.Append(nil, version))
			m.Decode(&d, version)
			return d.Done()
		}

		if err := read(min(f.MaxBytes, 2<<20)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if f.MaxBytes != tagged.Unlimited && read(f.MaxBytes+1) == nil {
			t.Errorf("%s is read beyond its limit", name)
		}
	}

	query := make([]byte, tagged.MaxQueryBytes+1)
	if tagged.CheckQuery(query[1:]) != nil || tagged.CheckQuery(query) == nil {
		t.Error("clients have another limit for queries than brokers")
	}
}

func TestEachOfManyPartitionsHasAnOwnField(t *testing.T) {
	var appends ProduceRequestTopicProduceData
	var fetched FetchResponseFetchableTopicResponse
	for range 20_000 {
		appends.PartitionData = append(appends.PartitionData,
			ProduceRequestPartitionProduceData{Tags: OneTag(tagged.MirrorAppend, make([]byte, 18))})

		var p FetchResponsePartitionData
		p.Default()
		p.Tags = OneTag(tagged.CompactedTo, make([]byte, 8))
		fetched.Partitions = append(fetched.Partitions, p)
	}

	q := &ProduceRequest{TopicData: []ProduceRequestTopicProduceData{appends}}
	if _, err := produceByReader(q.Append(nil, 12), 12); err != nil {
		t.Error(err)
	}

	a := &FetchResponse{Responses: []FetchResponseFetchableTopicResponse{fetched}}
	var r FetchResponseReader
	if err := r.Open(a.Append(nil, 18), 18); err != nil {
		t.Fatal(err)
	}
	for range fetched.Partitions {
		if _, _, p := r.Next(); p == nil {
			t.Fatal(r.Err())
		}
	}
}

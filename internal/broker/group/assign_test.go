package group

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// TestAssignorsKeepTheirPromises gives random groups random changes.
func TestAssignorsKeepTheirPromises(t *testing.T) {
	for seed := range uint64(400) {
		r := rand.New(rand.NewPCG(seed, 1))
		topics := make([]*topic, 1+r.IntN(6))
		for i := range topics {
			topics[i] = &topic{id: wire.UUID{byte(i + 1)}, count: int32(r.IntN(9))}
		}
		alike := r.IntN(2) == 0
		var members []assignee
		for round := range 8 {
			for i := len(members); i > 0 && r.IntN(2) == 0; i-- {
				members = slices.Delete(members, 0, 1)
			}
			for range 1 + r.IntN(5) {
				m := assignee{id: fmt.Sprintf("m%d.%d", round, len(members)), topics: topics}
				if !alike {
					m.topics = nil
					for _, topic := range topics {
						if r.IntN(2) == 0 {
							m.topics = append(m.topics, topic)
						}
					}
				}
				members = append(members, m)
			}
			slices.SortFunc(members, func(a, b assignee) int { return slices.Compare([]byte(a.id), []byte(b.id)) })
			for name, assign := range assignors() {
				where := fmt.Sprintf("seed=%d round=%d %s", seed, round, name)
				result := assign(members)
				checkAssignment(t, where, members, result)
				if name != "uniform" {
					continue
				}
				checkBalance(t, where, members, result)
				if alike {
					checkSticky(t, where, members, result)
				}
				for i := range members {
					members[i].owned = result[i]
				}
				if again := assign(members); !slices.EqualFunc(again, result, partitions.equal) {
					t.Fatalf("%s: nothing has changed, but %v became %v", where, result, again)
				}
			}
		}
	}
}

// checkAssignment checks that each partition with a subscriber has exactly one owner,
// and that the owner subscribes to it.
func checkAssignment(t *testing.T, where string, members []assignee, result []partitions) {
	t.Helper()
	owner := make(map[topicPartition]int)
	for i, p := range result {
		for at := range p.all() {
			if other, twice := owner[at]; twice {
				t.Fatalf("%s: %v belongs to %s and %s", where, at, members[other].id, members[i].id)
			}
			owner[at] = i
			if !slices.ContainsFunc(members[i].topics, func(s *topic) bool { return s.id == at.topic && at.index < s.count }) {
				t.Fatalf("%s: %s has %v without a subscription", where, members[i].id, at)
			}
		}
		if !slices.IsSortedFunc(p, func(a, b topicPartitions) int { return slices.Compare(a.topic[:], b.topic[:]) }) {
			t.Fatalf("%s: %v is not in order", where, p)
		}
	}
	for i := range members {
		for _, topic := range members[i].topics {
			for index := range topic.count {
				if _, ok := owner[topicPartition{topic.id, index}]; !ok {
					t.Fatalf("%s: nobody has partition %d of topic %d", where, index, topic.id[0])
				}
			}
		}
	}
}

// checkBalance checks that moving one partition cannot make two members more equal.
func checkBalance(t *testing.T, where string, members []assignee, result []partitions) {
	t.Helper()
	for i := range members {
		for _, own := range result[i] {
			for j := range members {
				if slices.ContainsFunc(members[j].topics, func(s *topic) bool { return s.id == own.topic }) && result[i].count()-result[j].count() > 1 {
					t.Fatalf("%s: %s has %d partitions, and %s could have one of its %d", where, members[i].id, result[i].count(), members[j].id, result[j].count())
				}
			}
		}
	}
}

// checkSticky checks that a member loses partitions only if it has too many.
func checkSticky(t *testing.T, where string, members []assignee, result []partitions) {
	t.Helper()
	total := 0
	for _, p := range result {
		total += p.count()
	}
	for i := range members {
		lost := 0
		for at := range members[i].owned.all() {
			if _, has := result[i].of(at.topic).has(at.index); !has {
				lost++
			}
		}
		if lost > 0 && result[i].count() < total/len(members) {
			t.Fatalf("%s: %s lost %d partitions and has only %d of %d", where, members[i].id, lost, result[i].count(), total)
		}
	}
}

func TestUniformPrefersTheRackOfAReplica(t *testing.T) {
	one := &topic{id: wire.UUID{1}, count: 4, racks: [][]string{{"b"}, {"a"}, {"b"}, {"a"}}}
	result := assignUniformly([]assignee{{id: "1", rack: "a", topics: []*topic{one}}, {id: "2", rack: "b", topics: []*topic{one}}})
	if !slices.Equal(result[0][0].index, []int32{1, 3}) || !slices.Equal(result[1][0].index, []int32{0, 2}) {
		t.Errorf("%v", result)
	}
}

func TestRangesOfTopicsMatch(t *testing.T) {
	topics := []*topic{{id: wire.UUID{1}, count: 5}, {id: wire.UUID{2}, count: 5}}
	static := "a"
	result := assignRanges([]assignee{{id: "1", topics: topics}, {id: "2", topics: topics, instance: &static}})
	for i, want := range [][]int32{{3, 4}, {0, 1, 2}} {
		if len(result[i]) != 2 || !slices.Equal(result[i][0].index, want) || !slices.Equal(result[i][1].index, want) {
			t.Errorf("member %d got %v, want %v of both", i+1, result[i], want)
		}
	}
}

// BenchmarkAssign is a member that joins 1,000 others with 10,000 partitions.
func BenchmarkAssign(b *testing.B) {
	var topics []*topic
	for i := range 100 {
		topics = append(topics, &topic{id: wire.UUID{byte(i)}, count: 100})
	}
	for _, kind := range []string{"alike", "different"} {
		b.Run(kind, func(b *testing.B) {
			members := make([]assignee, 1000)
			for i := range members {
				members[i] = assignee{id: fmt.Sprintf("%04d", i), topics: topics}
				if kind == "different" {
					members[i].topics = topics[i%7:]
				}
			}
			for i, p := range assignUniformly(members) {
				members[i].owned = p
			}
			members = append(members, assignee{id: "new", topics: topics})
			for b.Loop() {
				assignUniformly(members)
			}
		})
	}
}

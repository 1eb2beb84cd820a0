package mirror

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/kafka/member"
)

// protocol names the format of an assignment, which is INDEX/COUNT, and the rule by which it shares the work.
const protocol = "v1"

// share is an instance's place among all. The zero value has no work.
type share struct{ index, count int }

// assign numbers the members. Each works out the rest, so that a new topic or mirror needs no rebalance.
func assign(_ context.Context, members []member.Peer) (map[string][]byte, error) {
	slices.SortFunc(members, func(a, b member.Peer) int { return strings.Compare(a.ID, b.ID) })

	assignments := map[string][]byte{}
	for i, m := range members {
		assignments[m.ID] = fmt.Appendf(nil, "%d/%d", i, len(members))
	}
	return assignments, nil
}

func parseShare(assignment []byte) (s share) {
	if _, err := fmt.Sscanf(string(assignment), "%d/%d", &s.index, &s.count); err != nil {
		return share{}
	}
	return s
}

// has reports whether the instance copies a partition. Those of a topic go to the instances in turn.
func (s share) has(mirror string, id mirrors.PartitionID) bool {
	first := int64(crc32.ChecksumIEEE([]byte(mirror + "/" + id.Topic)))
	return s.count > 0 && (first+int64(id.Index))%int64(s.count) == int64(s.index)
}

// reconciles reports whether the instance runs a mirror's reconciler.
func (s share) reconciles(mirror string) bool { return s.has(mirror, mirrors.PartitionID{}) }

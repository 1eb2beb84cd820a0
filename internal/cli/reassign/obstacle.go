package reassign

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/placement"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
)

// findObstacles sets Obstacle in the moves that cannot go on. It leaves them alone if the brokers do not answer.
func (m *Mover) findObstacles(ctx context.Context, moving []Moving) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	topics := map[string]bool{}
	for _, mv := range moving {
		topics[mv.Topic] = true
	}
	meta, err := m.CL.Admin.Metadata(ctx, sorted(topics)...)
	if err != nil {
		return
	}
	up := meta.Brokers.NodeIDs()
	for i := range moving {
		mv := &moving[i]
		if p, ok := meta.Topics[mv.Topic].Partitions[mv.Partition]; ok {
			mv.Obstacle = obstacle(mv.To, p, up)
		}
	}
}

// obstacle returns what keeps a partition from moving to some brokers, or "". up are the brokers that serve clients.
func obstacle(to []int32, p kadm.PartitionDetail, up []int32) string {
	if p.Leader < 0 {
		return "it has no leader to copy from"
	}
	if i := slices.IndexFunc(to, func(id int32) bool { return !slices.Contains(up, id) }); i >= 0 {
		return fmt.Sprintf("broker %d is down", to[i])
	}
	return ""
}

// stuckText says why the first of the moves that cannot go on waits. It returns "" if there is none.
func stuckText(moving []Moving) string {
	stuck := slices.DeleteFunc(slices.Clone(moving), func(mv Moving) bool { return mv.Obstacle == "" })
	if len(stuck) == 0 {
		return ""
	}
	mv, more := stuck[0], ""
	if len(stuck) > 1 {
		more = fmt.Sprintf(" (%s in all)", humanize.Count(len(stuck), "move"))
	}
	return fmt.Sprintf("the move of %s/%d waits, because %s%s; try: klamm explain %[1]s:%[2]d", mv.Topic, mv.Partition, mv.Obstacle, more)
}

// emptyMoveTime is how long a command waits for moves that copy nothing.
const emptyMoveTime = 2 * time.Second

// unfinished returns which of some moves have not ended. It waits for them for at most wait, unless one is stuck.
func (m *Mover) unfinished(ctx context.Context, moves []placement.Move, wait time.Duration) ([]Moving, error) {
	set := kadm.TopicsSet{}
	for _, mv := range moves {
		set.Add(mv.Topic, mv.ID)
	}
	for end := time.Now().Add(wait); ; {
		moving, err := m.Moving(ctx, set)
		if err != nil || len(moving) == 0 || stuckText(moving) != "" || !time.Now().Before(end) || !client.Sleep(ctx, 50*time.Millisecond) {
			return moving, err
		}
	}
}

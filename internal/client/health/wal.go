package health

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// checkWALs looks for brokers that have abandoned the volume of a write-ahead log. It returns nothing if there are none.
func (s *Cluster) checkWALs(ctx context.Context, cl *client.Client) []Result {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()

	brokers := s.Answering()
	found := make([][]string, len(brokers))
	var requests sync.WaitGroup
	for i, id := range brokers {
		requests.Go(func() { found[i] = abandonedWALs(ctx, cl, id) })
	}
	requests.Wait()

	problems := slices.Concat(found...)
	if len(problems) == 0 {
		return nil
	}

	// Only a restart ends it, so this must not keep a rolling restart waiting.
	return []Result{{"wal_dirs", StatusWarning, strings.Join(problems, "; "), "repair that volume, then restart the node"}}
}

// abandonedWALs describes each log directory of a broker that cannot use klamm.wal.dirs.
func abandonedWALs(ctx context.Context, cl *client.Client, broker int32) (problems []string) {
	request := kmsg.NewPtrDescribeLogDirsRequest()
	request.Topics = []kmsg.DescribeLogDirsRequestTopic{} // not nil, which would ask for all
	request.UnknownTags.Set(tagged.AbandonedWAL, nil)
	response, err := cl.Broker(int(broker)).RetriableRequest(ctx, request)
	if err != nil {
		return nil // the check of the brokers reports it
	}

	for _, dir := range response.(*kmsg.DescribeLogDirsResponse).Dirs {
		dir.UnknownTags.Each(func(tag uint32, value []byte) {
			var reason string
			if tag == tagged.AbandonedWAL && json.Unmarshal(value, &reason) == nil {
				problems = append(problems,
					fmt.Sprintf("broker %d keeps its write-ahead log in %s, because %s", broker, dir.Dir, reason))
			}
		})
	}
	return problems
}

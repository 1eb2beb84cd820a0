// Package scrubs has brokers check their segments for damage, and says what they have found.
package scrubs

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/logdirs"
	"github.com/klamm/klamm/internal/protocol/saturation"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// poll is the pause between two looks at a scrub.
const poll = 250 * time.Millisecond

// Dir describes the checks of one log directory.
type Dir struct {
	Node int32  `json:"node_id"`
	Path string `json:"dir"`
	// AgeSeconds is the age of the oldest check. It is nil until a pass has read all segments.
	AgeSeconds *float64 `json:"oldest_check_seconds"`
	// Running says that a pass is under way. It has read DoneBytes of about TotalBytes.
	Running    bool  `json:"running"`
	DoneBytes  int64 `json:"checked_bytes"`
	TotalBytes int64 `json:"total_bytes"`
	// Repairs is how many segments were repaired in the last seven days.
	Repairs int `json:"repairs_this_week"`
	// Damage has the places that are not repaired. It is never nil.
	Damage []saturation.DamagedLog `json:"damage"`
}

// Start has a broker begin a pass over all its segments. That needs alter on the cluster.
func Start(ctx context.Context, cl *client.Client, broker int32) error {
	request := kmsg.NewPtrAlterReplicaLogDirsRequest()
	request.UnknownTags.Set(tagged.Scrubs, nil)

	response, err := cl.AskBroker(ctx, broker, request)
	if err != nil {
		return failure.Wrap(err, "could not start a scrub on node %d", broker)
	}

	err = unsupported(broker)
	response.(*kmsg.AlterReplicaLogDirsResponse).UnknownTags.Each(func(tag uint32, value []byte) {
		if tag != tagged.Scrubs || len(value) != 2 {
			return
		}

		err = kerr.ErrorForCode(int16(binary.BigEndian.Uint16(value)))
		if err != nil {
			err = failure.Wrap(err, "could not start a scrub on node %d", broker)
		}
	})
	return err
}

func unsupported(broker int32) error {
	return &failure.Error{
		Code: failure.CodeNotHere,
		What: fmt.Sprintf("node %d has no scrub", broker),
		Why:  "it runs Apache Kafka, or a release of Klamm before 0.8",
	}
}

// Describe returns the log directories of some brokers.
func Describe(ctx context.Context, cl *client.Client, brokers []int32) ([]Dir, error) {
	var dirs []Dir
	for _, id := range brokers {
		// The damage is asked for last, so that it includes all that a pass has found if that has ended.
		scrubs, err := health.AskScrubs(ctx, cl, id)
		var damage []saturation.DamagedLog
		if err == nil {
			damage, err = logdirs.DamageOn(ctx, cl, id)
		}
		if err != nil {
			return nil, failure.Wrap(err, "could not ask node %d about its scrubs", id)
		}
		if len(scrubs) == 0 {
			return nil, unsupported(id)
		}

		for _, s := range scrubs {
			dirs = append(dirs, newDir(id, s, damage))
		}
	}
	return dirs, nil
}

func newDir(node int32, s saturation.Scrub, damage []saturation.DamagedLog) Dir {
	d := Dir{
		Node:       node,
		Path:       s.Dir,
		Running:    s.Running,
		DoneBytes:  s.DoneBytes,
		TotalBytes: s.TotalBytes,
		Repairs:    s.Repairs,
		Damage:     []saturation.DamagedLog{},
	}
	if s.Complete {
		d.AgeSeconds = &s.AgeSeconds
	}

	for _, place := range damage {
		if place.Dir == s.Dir {
			d.Damage = append(d.Damage, place)
		}
	}
	return d
}

// Await waits until some brokers have ended their passes, and have tried to repair what those have found. It calls progress with
// a line for people after each look.
func Await(ctx context.Context, cl *client.Client, brokers []int32, progress func(string)) ([]Dir, error) {
	for settled := false; ; {
		dirs, err := Describe(ctx, cl, brokers)
		if err != nil {
			return nil, err
		}

		// One more look counts the repairs that have ended between the two requests of this one.
		line, busy := activity(dirs)
		if !busy && settled {
			return dirs, nil
		}
		if settled = !busy; settled {
			continue
		}

		progress(line)
		if !client.Sleep(ctx, poll) {
			return nil, ctx.Err()
		}
	}
}

// activity says what some directories are doing, and whether that is anything.
func activity(dirs []Dir) (line string, busy bool) {
	var done, total int64
	repairing := 0
	for _, d := range dirs {
		busy = busy || d.Running
		done, total = done+d.DoneBytes, total+d.TotalBytes
		for _, place := range d.Damage {
			if place.Problem == "" {
				repairing++
			}
		}
	}

	line = fmt.Sprintf("checked %s of %s", humanize.Bytes(done), humanize.Bytes(total))
	if repairing > 0 {
		line += ", repairing " + humanize.Count(repairing, "damaged place")
	}
	return line, busy || repairing > 0
}

// Verdict returns a failure if one of the directories has damage that is not repaired.
func Verdict(dirs []Dir) error {
	var first *saturation.DamagedLog
	var replicas []string
	for _, d := range dirs {
		for _, place := range d.Damage {
			first = cmp.Or(first, &place)
			replicas = append(replicas, fmt.Sprintf("%s/%d on node %d", place.Topic, place.Partition, d.Node))
		}
	}
	if first == nil {
		return nil
	}

	return &failure.Error{
		Code: failure.CodeUnhealthy,
		What: "damaged records are left in " + humanize.Some(slices.Compact(replicas), 6, "and more"),
		Why:  first.Problem,
		Try:  fmt.Sprintf("klamm explain %s:%d", first.Topic, first.Partition),
	}
}

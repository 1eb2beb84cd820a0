package health

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/saturation"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// DamagedRecords is the name of the check for replicas with records that cannot be read.
const DamagedRecords = "damaged_records"

// checkDamage looks for damage that brokers have found in their logs. It returns nothing if there is none.
func checkDamage(ctx context.Context, cl *client.Client, brokers []int32) []Result {
	found, missed := askEach(ctx, brokers, func(ctx context.Context, id int32) ([]saturation.DamagedLog, error) {
		return readLogDirsField[saturation.DamagedLog](ctx, cl, id, tagged.DamagedLogs)
	})

	return missed.qualify(DamagedRecords, judgeDamage(brokers, found)...)
}

// judgeDamage fails the check if a replica refuses writes. Other damage only warns: it stops just the consumers that reach it,
// and it may stay until retention removes it.
func judgeDamage(brokers []int32, found [][]saturation.DamagedLog) []Result {
	var refusing, others []string
	for i, logs := range found {
		for _, l := range logs {
			place := fmt.Sprintf("%s/%d from offset %d on broker %d", l.Topic, l.Partition, l.From, brokers[i])
			if l.RefusesWrites {
				refusing = append(refusing, place)
			} else {
				others = append(others, place)
			}
		}
	}

	const remedy = "klamm partition move: take the replica off that broker, then put it back; or restore its files from a copy"
	switch {
	case len(refusing) > 0:
		detail := "writes are refused, because acknowledged records may be lost: " + humanize.Some(refusing, 3, "and more")
		return []Result{{DamagedRecords, statusBad, detail, remedy}}
	case len(others) > 0:
		detail := "some records cannot be read: " + humanize.Some(others, 3, "and more")
		return []Result{{DamagedRecords, StatusWarning, detail, remedy}}
	}
	return nil
}

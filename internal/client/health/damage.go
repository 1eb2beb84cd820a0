package health

import (
	"cmp"
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/logdirs"
	"github.com/klamm/klamm/internal/protocol/saturation"
)

// DamagedRecords is the name of the check for replicas with records that cannot be read.
const DamagedRecords = "damaged_records"

// checkDamage looks for damage that brokers have found in their logs. It returns nothing if there is none.
func checkDamage(ctx context.Context, cl *client.Client, brokers []int32) []Result {
	found, missed := askEach(ctx, brokers, func(ctx context.Context, id int32) ([]saturation.DamagedLog, error) {
		return logdirs.DamageOn(ctx, cl, id)
	})

	return missed.qualify(DamagedRecords, judgeDamage(brokers, found)...)
}

// judgeDamage fails the check if a replica refuses writes, or if no copy of some records is left. Other damage only warns,
// because readers get those records from another replica.
func judgeDamage(brokers []int32, found [][]saturation.DamagedLog) []Result {
	verdicts := []struct {
		status, text string
		applies      func(saturation.DamagedLog) bool
	}{
		{statusBad, "no replica has these records intact", func(l saturation.DamagedLog) bool { return l.Lost }},
		{statusBad, "writes are refused until these records are repaired", func(l saturation.DamagedLog) bool { return l.RefusesWrites }},
		{StatusWarning, "some records are damaged, and not repaired yet", func(saturation.DamagedLog) bool { return true }},
	}

	for _, v := range verdicts {
		var places []string
		var remedy string
		for i, logs := range found {
			for _, l := range logs {
				if v.applies(l) {
					places = append(places, fmt.Sprintf("%s/%d from offset %d on broker %d", l.Topic, l.Partition, l.From, brokers[i]))
					remedy = cmp.Or(remedy, fmt.Sprintf("klamm explain %s:%d", l.Topic, l.Partition))
				}
			}
		}

		if len(places) > 0 {
			return []Result{{DamagedRecords, v.status, v.text + ": " + humanize.Some(places, 3, "and more"), remedy}}
		}
	}
	return nil
}

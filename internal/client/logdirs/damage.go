package logdirs

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/protocol/saturation"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// damageTimeout is how long Damage waits for a broker.
const damageTimeout = 3 * time.Second

// DamagedPlace is damage in one broker's replica.
type DamagedPlace struct {
	saturation.DamagedLog
	Broker int32
}

// DamageOn returns the damaged places that a broker knows of in its replicas.
func DamageOn(ctx context.Context, cl *client.Client, broker int32) ([]saturation.DamagedLog, error) {
	return Field[saturation.DamagedLog](ctx, cl, broker, tagged.DamagedLogs)
}

// Damage returns the damaged places on some brokers, by broker. Ids may repeat. A broker that does not answer adds nothing.
func Damage(ctx context.Context, cl *client.Client, brokers []int32) []DamagedPlace {
	ctx, cancel := context.WithTimeout(ctx, damageTimeout)
	defer cancel()

	brokers = slices.Compact(slices.Sorted(slices.Values(brokers)))
	found := make([][]DamagedPlace, len(brokers))

	var requests sync.WaitGroup
	for i, id := range brokers {
		requests.Go(func() {
			logs, _ := DamageOn(ctx, cl, id)
			for _, l := range logs {
				found[i] = append(found[i], DamagedPlace{l, id})
			}
		})
	}
	requests.Wait()

	return slices.Concat(found...)
}

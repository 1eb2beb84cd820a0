//go:build unix

package main

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/testing/launcher"
)

// total is the count and the sum of an account's numbers.
type total struct{ count, sum int64 }

// awaitExact waits until the results are those of the input, and returns how many there are.
func awaitExact(ctx context.Context, c launcher.Cluster) (results int, err error) {
	var wrong error // what no wait can mend
	err = launcher.Retry(ctx, func() error {
		backoff.Sleep(ctx, time.Second)

		// The results come first, so that the input has every number that they count.
		committed, err := readCommitted(ctx, c, output)
		if err != nil {
			return err
		}
		numbers, err := readCommitted(ctx, c, input)
		if err != nil {
			return err
		}

		results = len(committed)
		want := addUp(numbers)
		got, err := lastTotals(committed, want)
		if err != nil {
			wrong = err
			return nil
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("the totals are %v, and the input has %v", got, want)
		}
		return nil
	})
	if wrong != nil {
		return 0, wrong
	}

	return results, err
}

// addUp returns the total of each account.
func addUp(numbers []*kgo.Record) map[string]total {
	totals := map[string]total{}
	for _, r := range numbers {
		var n int64
		var account string
		_, _ = fmt.Sscanf(string(r.Key), "%d:%s", &n, &account) // this program has written it

		totals[account] = total{totals[account].count + 1, totals[account].sum + n}
	}

	return totals
}

// lastTotals returns each account's last result. It fails if a result is missing or repeated, or exceeds the input's total.
func lastTotals(results []*kgo.Record, limits map[string]total) (map[string]total, error) {
	totals := map[string]total{}
	for _, r := range results {
		var next total
		if _, err := fmt.Sscanf(string(r.Value), "%d:%d", &next.count, &next.sum); err != nil {
			return nil, fmt.Errorf("the result %q: %w", r.Value, err)
		}

		account := string(r.Key)
		if last := totals[account]; next.count != last.count+1 {
			return nil, fmt.Errorf("in account %s, the count %d follows %d", account, next.count, last.count)
		}
		if limit := limits[account]; next.count > limit.count {
			return nil, fmt.Errorf("account %s has counted more than its %d numbers", account, limit.count)
		}
		totals[account] = next
	}

	return totals, nil
}

func readCommitted(ctx context.Context, c launcher.Cluster, topic string) (found []*kgo.Record, err error) {
	config, err := client.NewConfig(map[string]string{"bootstrap.servers": c.Bootstrap()}, nil)
	if err != nil {
		return nil, err
	}

	cl, err := config.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer cl.Close()

	query := records.Query{Topics: []string{topic}, Range: records.Whole(), ReadOptions: records.ReadOptions{Committed: true}}
	err = records.Scan(ctx, cl, query, func(r *kgo.Record) error {
		found = append(found, r)
		return nil
	})

	return found, err
}

package flow_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/klamm/klamm/flow"
)

func Example() {
	words := flow.FromSeq(strings.FieldsSeq("a slow sink slows its source down"))
	long := words.Filter(func(word string) bool { return len(word) > 3 })
	batches := flow.Batch(flow.Map(long, strings.ToUpper), 2, time.Minute)

	err := batches.To(context.Background(), flow.ForEach(func(_ context.Context, batch []string) error {
		fmt.Println(batch)
		return nil
	}))
	fmt.Println(err)
	// Output:
	// [SLOW SINK]
	// [SLOWS SOURCE]
	// [DOWN]
	// <nil>
}

func ExampleMapAsync() {
	price := func(_ context.Context, item string) (int, error) {
		if item == "" {
			return 0, errors.New("no such item")
		}
		return 10 * len(item), nil
	}
	prices := flow.MapAsync(flow.Of("tea", "coffee", "milk"), 8, flow.Retry(flow.Backoff{Attempts: 3}, price))

	for p, err := range prices.All(context.Background()) {
		fmt.Println(p, err)
	}
	// Output:
	// 30 <nil>
	// 60 <nil>
	// 40 <nil>
}

func ExampleBroadcast() {
	sum := func(numbers flow.Source[int]) flow.Source[int] {
		return flow.Fold(numbers, 0, func(sum, n int) int { return sum + n })
	}
	each, total := make(chan int, 3), make(chan int, 1)

	err := flow.Of(1, 2, 3).To(context.Background(), flow.Broadcast(flow.ToChan(each), flow.Via(sum, flow.ToChan(total))))
	fmt.Println(<-each, <-each, <-each, <-total, err)
	// Output: 1 2 3 6 <nil>
}

func ExampleZip() {
	ranks := flow.Zip(flow.Of(1, 2, 3), flow.Of("gold", "silver"), func(rank int, medal string) string {
		return fmt.Sprint(rank, ":", medal)
	})
	fmt.Println(ranks.Collect(context.Background()))
	// Output: [1:gold 2:silver] <nil>
}

package exec

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"sync"

	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/streams"
)

// pruning returns the options for the table of a join whose condition optimize.IntoKeyJoin has found.
func (b *builder) pruning(join *plan.Step) []streams.Option {
	if b.pruned[join] == nil {
		return nil
	}
	condition := b.pruned[join]
	text, _ := json.Marshal(condition) // it is part of a plan

	// The goroutine that restores the table calls it too, so it shares nothing with the operators. A row for which it
	// fails stays, and the filter after the join reports that.
	var mu sync.Mutex // guards compiler and failed
	var failed bool
	compiler := &eval.Compiler{
		Functions: b.Env.Functions,
		OnError:   func(error) { failed = true },
		Meter:     meter.New(context.Background(), ""),
	}
	holds := compiler.Compile(condition)
	keep := func(row types.Row) bool {
		mu.Lock()
		defer mu.Unlock()

		failed = false
		return holds(row) == true || failed
	}

	return []streams.Option{streams.Prune(fmt.Sprintf("%x", sha256.Sum256(text)), keep)}
}

package types_test

import (
	"testing"

	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

func TestAStoredRowMayBeAsDeepAsTheTypeOfAnyExpression(t *testing.T) {
	var value any = true
	for range syntax.MaxTypeNodes - 1 {
		value = []any{value}
	}

	// The state of an aggregate puts a few levels around it.
	if _, err := types.DecodeRow(types.AppendRow(nil, types.Row{[]any{[]any{value}}}), 1); err != nil {
		t.Error(err)
	}
}

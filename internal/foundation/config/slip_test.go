package config_test

import (
	"testing"

	"github.com/klamm/klamm/internal/foundation/config"
)

func TestASlipIsOneMistake(t *testing.T) {
	for name, want := range map[string]bool{
		"column.exclude.list":   false,
		"columns.exclude.list":  true,
		"column.exlcude.list":   true,
		"colum.exclude.list":    true,
		"COLUMN_EXCLUDE_LIST":   true,
		"columnExcludeList":     true,
		"exclude.column.list":   true,
		"column.include.list":   false,
		"columns.excluded.list": false,
	} {
		if got := config.IsSlip(name, "column.exclude.list"); got != want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

package settings_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/settings"
)

func TestTheManualHasEverySettingAndEveryDefaultIsValid(t *testing.T) {
	table := "| setting | default | meaning |\n|---|---|---|\n"
	for _, k := range settings.Keys() {
		table += fmt.Sprintf("| `%s` | %s | %s |\n", k.Name, k.Default, k.Doc)
		if warning, err := (settings.Settings{}).Set("ksql.streams."+k.Name, k.Default); warning != "" || err != nil {
			t.Errorf("%s: %s %v", k.Name, warning, err)
		}
	}
	if page, err := os.ReadFile("../../../docs/reference/sql-reference.md"); err != nil || !strings.Contains(string(page), table) {
		t.Errorf("the manual lacks this table (%v):\n%s", err, table)
	}
}

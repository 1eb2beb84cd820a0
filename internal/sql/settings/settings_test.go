package settings_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/settings"
)

func TestTheManualHasEverySettingAndEveryDefaultIsValid(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/keys.md")
	if err != nil {
		t.Fatal(err)
	}

	for _, k := range settings.Keys() {
		if !strings.Contains(string(page), fmt.Sprintf("\n| `%s` |", k.Name)) || !strings.Contains(string(page), k.Doc) {
			t.Errorf("docs/reference/keys.md does not explain %s", k.Name)
		}
		if warning, err := (settings.Settings{}).Set("ksql.streams."+k.Name, k.Default); warning != "" || err != nil {
			t.Errorf("%s: %s %v", k.Name, warning, err)
		}
	}
}

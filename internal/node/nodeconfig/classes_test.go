package nodeconfig

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/security/team"
)

func TestEveryKeyOfTopicsAndGroupsSaysWhichCopiesGetIt(t *testing.T) {
	keys, err := Keys()
	if err != nil {
		t.Fatal(err)
	}

	for _, k := range slices.Concat(keys.Keys(config.Topic), keys.Keys(config.Group)) {
		if _, ok := copying.Lookup(k.Name); !ok {
			t.Errorf("the %s key %s has no class; choose one in internal/protocol/copying", k.Scope, k.Name)
		}
	}

	for _, name := range copying.RetainingKeys() {
		if k, ok := keys.Lookup(config.Topic, name); !ok || slices.Index(k.Synonyms, copying.BrokerKey(name)) != 0 {
			t.Errorf("%s does not take its default from %s", name, copying.BrokerKey(name))
		}
	}

	for _, note := range []string{controller.KeyDurableSince, team.KeyFull} {
		if copying.ClassOf(note) != copying.State {
			t.Errorf("copies get the controller's note %s", note)
		}
	}
}

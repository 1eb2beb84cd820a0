package connector

import (
	"os"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// withoutConnections are the packages whose connectors only read files, make up records or listen.
var withoutConnections = []string{"file", "logfile", "datagen", "syslog", "otlp"}

// The contract runs beside each connector, where the fakes of its servers are.
func TestEveryConnectorThatConnectsIsTestedForOutages(t *testing.T) {
	for _, c := range Builtin() {
		kind := reflect.TypeOf(c)
		folder := path.Base(kind.PkgPath())
		if slices.Contains(withoutConnections, folder) {
			continue
		}

		test, _ := os.ReadFile(path.Join(folder, "outage_test.go"))
		if !strings.Contains(string(test), "outage.Subject{") || !strings.Contains(string(test), kind.Name()+"{") {
			t.Errorf("%s/outage_test.go must run the contract of package outage on %s", folder, kind)
		}
	}
}

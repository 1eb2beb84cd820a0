package properties

import (
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/security/sasl"
)

// logins turns the logins of the JAAS file into keys of the listeners and mechanisms that need them.
func (m *migration) logins() {
	for _, l := range listenersOf(m.set["listeners"]) {
		if !strings.HasPrefix(m.protocol(l.name), "SASL_") {
			continue
		}
		lower := strings.ToLower(l.name)
		mechanisms, ok := m.set["listener.name."+lower+".sasl.enabled.mechanisms"]
		if !ok {
			if mechanisms, ok = m.set["sasl.enabled.mechanisms"]; !ok {
				mechanisms = sasl.GSSAPI
			}
		}
		for _, mechanism := range config.SplitList(mechanisms) {
			key := "listener.name." + lower + "." + strings.ToLower(mechanism) + ".sasl.jaas.config"
			module, found := m.sections.Server(l.name, mechanism)
			if _, set := m.set[key]; found && !set {
				m.rewrite(key, module.String(), "from the file with logins")
			}
		}
	}
}

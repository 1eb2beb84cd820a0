package properties

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/config"
	"github.com/klamm/klamm/internal/security/sasl"
)

// jaasPart matches what a JAAS file consists of. Quoted texts and comments can contain any of the others.
var jaasPart = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|//[^\n]*|(?s:/\*.*?\*/)|\s+|[{};]|[^\s{};"'/]+|/`)

// jaasSections returns the login modules of a JAAS file by the name of their section, each as a value of sasl.jaas.config.
func jaasSections(text string) (map[string][]string, error) {
	sections := map[string][]string{}
	name, module, inside := "", "", false
	for _, part := range jaasPart.FindAllString(text, -1) {
		if strings.TrimSpace(part) == "" {
			part = " "
		}
		switch {
		case strings.HasPrefix(part, "//"), strings.HasPrefix(part, "/*"):
		case part == "{" && !inside && strings.TrimSpace(name) != "":
			name, inside = strings.TrimSpace(name), true
		case part == "}" && inside && strings.TrimSpace(module) == "":
			name, module, inside = "", "", false
		case part == "{" || part == "}":
			return nil, errors.New("a brace is at the wrong place; it should have sections such as KafkaServer { CLASS required NAME=\"VALUE\"; };")
		case part == ";" && inside:
			module = strings.TrimSpace(module) + ";"
			if _, err := sasl.ParseJAAS(module); err != nil {
				return nil, fmt.Errorf("section %s: %w", name, err)
			}
			sections[name] = append(sections[name], module)
			module = ""
		case part == ";": // after a section
		case inside && (part != " " || !strings.HasSuffix(module, " ")):
			module += part
		case inside:
		default:
			name += part
		}
	}
	if inside {
		return nil, errors.New("the last section does not end; write }; after its modules")
	}
	if len(sections) == 0 {
		return nil, errors.New("it has no section with login modules, such as KafkaServer { ... };")
	}
	return sections, nil
}

// logins turns the logins of the JAAS file into keys of the listeners and mechanisms that need them, as Kafka finds them: those in
// LISTENER.KafkaServer come first.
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
			modules := slices.Concat(m.sections[lower+".KafkaServer"], m.sections["KafkaServer"])
			i := slices.IndexFunc(modules, func(text string) bool { return isFor(text, mechanism) })
			if _, set := m.set[key]; i >= 0 && !set {
				m.rewrite(key, modules[i], "from the file with logins")
			}
		}
	}
}

// isFor reports whether a login module is for a mechanism.
func isFor(module, mechanism string) bool {
	class, _, _ := strings.Cut(module, " ")
	class = class[strings.LastIndex(class, ".")+1:]
	switch class {
	case "PlainLoginModule":
		return mechanism == sasl.Plain
	case "Krb5LoginModule":
		return mechanism == sasl.GSSAPI
	case "OAuthBearerLoginModule":
		return mechanism == sasl.OAuthBearer
	case "ScramLoginModule":
		return strings.HasPrefix(mechanism, "SCRAM-")
	}
	return false
}

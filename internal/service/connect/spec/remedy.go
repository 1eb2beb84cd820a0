package spec

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/service/connect/install"
)

const (
	addCommand = "klamm connect plugins add "
	addPlugin  = addCommand + "ZIP|JAR|GROUP:ARTIFACT:VERSION"

	confluentAvro = "io.confluent.connect.avro.AvroConverter"
	apicurioAvro  = "io.apicurio.registry.utils.converter.AvroConverter"
)

// AddCommand returns the command that installs the set with a class, or "" if no set has it.
func AddCommand(class string) string {
	if set := install.SetWith(class); set != "" {
		return addCommand + set
	}

	return ""
}

// remedyInJava says how Java's worker gets a class that it lacks.
func remedyInJava(class Class) string {
	if class.Name != confluentAvro {
		return "add it with: " + cmp.Or(AddCommand(class.Name), addPlugin)
	}

	// No set can have Confluent's converter, because Maven Central lacks it.
	return fmt.Sprintf("for a sink that reads from Klamm's registry, run %[1]s, and set %[2]s=%[3]s, "+
		"%[4]sapicurio.registry.url=URL and %[4]sapicurio.registry.as-confluent=true. "+
		"Otherwise add Confluent's archive with: %[5]sZIP",
		AddCommand(apicurioAvro), class.Key, apicurioAvro, class.Prefix, addCommand)
}

// suggestPlugin adds the remedy to the problem that a Java plugin would solve.
func (w *Worker) suggestPlugin(raw map[string]string, problems []*connect.KeyError) {
	key, _ := w.findLack(raw)
	for _, p := range problems {
		switch {
		case key == "" || p.Key != key || w.suggestSet(raw, p):
		case !IsIcebergSink(raw) || !strings.HasPrefix(key, "iceberg."):
			p.Reason += ". To use a Java plugin instead, run: " + addPlugin
		case w.hasApacheSink(): // so the connector has used the built-in sink so far
			p.Reason += ". To move to Apache's sink, set " + KeyRuntime + "=java"
		default:
			p.Reason += ". To use Apache's sink instead, run: " + AddCommand(icebergSink)
		}
	}
}

// suggestSet rewrites a problem with a class that only a set has, and reports whether it is one. The name of such a class
// is not misspelt, so the list of choices would not help.
func (w *Worker) suggestSet(raw map[string]string, problem *connect.KeyError) bool {
	for _, class := range w.Classes(raw) {
		if command := AddCommand(class.Name); class.Key == problem.Key && command != "" && w.builtIn(class) == "" {
			problem.Reason = fmt.Sprintf("the %s %s is a Java plugin; add it with: %s", class.noun, class.Name, command)
			return true
		}
	}

	return false
}

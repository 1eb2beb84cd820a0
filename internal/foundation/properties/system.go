package properties

import (
	"slices"
	"strings"
)

// SystemProperty returns the value that a Java program of Kafka would have for a system property: what -Dname=value sets in the
// variables that hold Java's options, such as KAFKA_OPTS. environ holds the environment as NAME=value.
func SystemProperty(environ []string, name string) (value string, ok bool) {
	for _, variable := range []string{"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "KAFKA_OPTS"} { // the last one wins
		options, _ := lookupEnv(environ, variable)
		for option := range strings.FieldsSeq(options) {
			if rest, found := strings.CutPrefix(strings.Trim(option, `"'`), "-D"+name+"="); found {
				value, ok = strings.Trim(rest, `"'`), true
			}
		}
	}
	return value, ok
}

// lookupEnv returns the value of a variable. If it is repeated, the last value wins.
func lookupEnv(environ []string, name string) (string, bool) {
	for _, variable := range slices.Backward(environ) {
		if value, ok := strings.CutPrefix(variable, name+"="); ok {
			return value, true
		}
	}
	return "", false
}

package store

import "strings"

// HasConfigOf reports whether the records with a key of the config topic have the configuration of a connector, or of one of
// its tasks.
func HasConfigOf(key []byte, connector string) bool {
	if task, isTask := strings.CutPrefix(string(key), prefixTask); isTask {
		job, err := parseTask(task)
		return err == nil && job.Connector == connector
	}
	return string(key) == prefixConnector+connector
}

// ConfigIn returns the Config and the Runtime in the value of such a record. They are empty if it has none.
func ConfigIn(value []byte) Connector {
	var v configValue
	if unmarshal(value, &v) != nil {
		return Connector{}
	}
	return Connector{Config: withoutNulls(v.Properties), Runtime: v.Runtime}
}

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

// statusInterval is how often a trial asks whether its connector has failed.
const statusInterval = time.Second

// measureConnector times a connector in the node's worker, from its creation until isDone.
func (t *trial) measureConnector(isDone func() bool, settings ...string) {
	t.measureUntil(t.prepareConnector(settings...), t.watchConnector(isDone))
}

// source returns a side that times a source connector until the trial's topic has the input, and then checks that.
func source(check func(*trial), settings ...string) func(*trial) {
	return func(t *trial) {
		t.measureConnector(t.watchTopic(), settings...)
		check(t)
	}
}

// prepareConnector returns a function that creates the trial's connector. The settings have the form key=value, and may
// have variables. If a key is repeated, the last value wins.
func (t *trial) prepareConnector(settings ...string) (create func()) {
	config := map[string]string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		config[key] = value
	}

	for key, value := range config {
		config[key] = t.expand(value)
	}

	body, err := json.Marshal(config)
	t.must(err)

	t.awaitWorker()
	return func() {
		t.cleanUp(t.deleteConnectors)
		t.call("PUT", url(connectPort)+"/connectors/"+t.name+"/config", "application/json", body)
	}
}

// deleteConnectors deletes all connectors, whatever names they have been given.
func (t *trial) deleteConnectors() {
	var names []string
	t.must(json.Unmarshal(t.call("GET", url(connectPort)+"/connectors", "", nil), &names))

	for _, name := range names {
		t.call("DELETE", url(connectPort)+"/connectors/"+name, "", nil)
	}
}

func (t *trial) awaitWorker() {
	t.await(func() bool {
		_, err := t.request("GET", url(connectPort)+"/health", "", nil)
		return err == nil
	})
}

// watchConnector returns isDone with a check that the trial's connector has not failed.
func (t *trial) watchConnector(isDone func() bool) func() bool {
	checked := time.Now()
	return func() bool {
		if time.Since(checked) > statusInterval {
			checked = time.Now()

			status := t.call("GET", url(connectPort)+"/connectors?expand=status", "", nil)
			if bytes.Contains(status, []byte(`"FAILED"`)) {
				t.must(fmt.Errorf("the connector has failed: %.700s", status))
			}
		}

		return isDone()
	}
}

// jsonTopic returns the settings with which a sink reads the input's JSON as records with a schema.
func jsonTopic(t *trial) []string {
	return []string{
		"topics=$topic",
		"key.converter=StringConverter",
		"value.converter=JsonConverter",
		"value.converter.schema.content=" + connectSchema(t.schema()),
	}
}

// avroTopic returns the settings with which a sink reads the input's Avro.
func avroTopic(*trial) []string {
	return []string{
		"topics=$avro",
		"key.converter=StringConverter",
		"value.converter=AvroConverter",
		"value.converter.schema.registry.url=" + url(registryPort),
	}
}

// The converters of connectors whose records are text, and JSON without a schema.
var (
	plainText = []string{"key.converter=StringConverter", "value.converter=StringConverter"}
	plainJSON = []string{"key.converter=StringConverter", "value.converter=JsonConverter", "value.converter.schemas.enable=false"}
)

// with returns the settings of a list and more.
func with(settings []string, more ...string) []string { return slices.Concat(settings, more) }

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// statusInterval is how often a trial asks whether its connector has failed.
const statusInterval = time.Second

// measureConnector times a connector in the node's worker, from its creation until isDone. The settings have the form
// key=value, and may have variables.
func (t *trial) measureConnector(isDone func() bool, settings ...string) {
	config := map[string]string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		config[key] = t.expand(value)
	}

	body, err := json.Marshal(config)
	t.must(err)

	t.awaitWorker()
	create := func() { t.call("PUT", t.connectorURL()+"/config", "application/json", body) }
	t.measureUntil(create, t.watchConnector(isDone))
}

func (t *trial) connectorURL() string { return url(connectPort) + "/connectors/" + t.name }

func (t *trial) awaitWorker() {
	t.await(func() bool {
		_, err := t.request("GET", url(connectPort)+"/health", "", nil)
		return err == nil
	})
}

// watchConnector returns isDone with a check that the trial's connector has not failed, and deletes it at the end.
func (t *trial) watchConnector(isDone func() bool) func() bool {
	t.cleanUp(func() { _, _ = t.request("DELETE", t.connectorURL(), "", nil) }) // it may have been refused

	checked := time.Now()
	return func() bool {
		if time.Since(checked) > statusInterval {
			checked = time.Now()
			if status, _ := t.request("GET", t.connectorURL()+"/status", "", nil); bytes.Contains(status, []byte(`"FAILED"`)) {
				t.must(fmt.Errorf("the connector has failed: %.700s", status))
			}
		}

		return isDone()
	}
}

// call returns the body of a successful response.
func (t *trial) call(method, url, contentType string, body []byte) []byte {
	response, err := t.request(method, url, contentType, body)
	t.must(err)
	return response
}

func (t *trial) request(method, url, contentType string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(t.ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", contentType)

	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	data, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s: %.500s", method, url, response.Status, data)
	}
	return data, err
}

// typedJSON returns the settings with which a sink reads the input's topic as records with a schema.
func (t *trial) typedJSON() []string {
	return []string{
		"topics=$topic",
		"key.converter=StringConverter",
		"value.converter=JsonConverter",
		"value.converter.schema.content=" + connectSchema(t.schema()),
	}
}

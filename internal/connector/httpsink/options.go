package httpsink

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectjson"
	"github.com/klamm/klamm/connect/connecttls"
	"github.com/klamm/klamm/internal/connector/httpclient"
)

const urlDoc = "The endpoint's URL. ${topic} and ${key} in its path or query are replaced by the record's."

// options are the settings of either connector.
type options struct {
	url        string // may have ${topic} and ${key}
	method     string
	header     http.Header
	oauth      *oauth // nil without OAuth2
	tls        connecttls.Names
	client     httpclient.Options // without TLS, which needs files
	format     format
	batchSize  int
	onNull     string
	retried    map[int]bool // statuses that are retried maxRetries times
	maxRetries int
}

// checkURL also refuses a placeholder before the path, because braces are not valid there.
func (o options) checkURL(c connect.Config, key string) error {
	if err := httpclient.CheckURL(o.url); err != nil {
		return &connect.KeyError{Key: key, Reason: err.Error()}
	}
	if strings.Contains(o.expand("", ""), "${") {
		return &connect.KeyError{Key: key, Reason: "the only placeholders are ${topic} and ${key}"}
	}
	if strings.HasPrefix(strings.ToLower(o.url), "http:") {
		return o.tls.Unused(c, "use https in "+key)
	}
	return nil
}

func (o options) expand(topic, key string) string {
	return strings.ReplaceAll(strings.ReplaceAll(o.url, "${topic}", escape(topic)), "${key}", escape(key))
}

// escape makes text safe in both a path segment and a query.
func escape(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

// urlOf returns the URL for a record.
func (o options) urlOf(r connect.Record) (string, error) {
	key, err := connectjson.Payload(r.KeySchema, r.Key)
	if err != nil {
		return "", fmt.Errorf("the key: %w", err)
	}
	for _, p := range [][2]string{{"${topic}", r.Topic}, {"${key}", string(key)}} {
		// Servers resolve these to another resource, even if they are escaped.
		if (p[1] == "" || p[1] == "." || p[1] == "..") && strings.Contains(o.url, p[0]) {
			return "", fmt.Errorf("%s in the URL cannot be %q", p[0], p[1])
		}
	}
	return o.expand(r.Topic, string(key)), nil
}

// format says how records become a body.
type format struct {
	encoder                   connectjson.Encoder
	json                      bool // text that is not JSON is quoted
	prefix, separator, suffix string
}

func (f format) value(r connect.Record) ([]byte, error) {
	switch r.Value.(type) {
	case string, []byte:
		if text, err := connectjson.Payload(nil, r.Value); !f.json || utf8.Valid(text) && json.Valid(text) {
			return text, err
		}
	}
	return f.encoder.Append(nil, r.ValueSchema, r.Value)
}

func (f format) body(messages []message) []byte {
	body := bytes.NewBufferString(f.prefix)
	for i, m := range messages {
		if i > 0 {
			body.WriteString(f.separator)
		}
		body.Write(m.value)
	}
	body.WriteString(f.suffix)
	return body.Bytes()
}

// parseHeaders adds headers of the form name:value. Its error does not show them.
func parseHeaders(to http.Header, key string, lines []string) error {
	notInName := func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`"(),/;<=>?@[\]{}`, r) }
	for i, line := range lines {
		if strings.TrimSpace(line) == "" {
			continue
		}
		name, value, found := strings.Cut(line, ":")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		if !found || name == "" || strings.ContainsFunc(name, notInName) || strings.ContainsFunc(value, unicode.IsControl) {
			return &connect.KeyError{Key: key, Reason: fmt.Sprintf("header %d is not valid; expected name:value on one line", i+1)}
		}
		to.Add(name, value)
	}
	return nil
}

// parseStatuses reads statuses and ranges, such as 404, 409-412 and 400-.
func parseStatuses(key string, ranges []string) (map[int]bool, error) {
	const lowest, highest = 100, 599
	statuses := map[int]bool{}
	for _, text := range ranges {
		from, to, isRange := strings.Cut(text, "-")
		if !isRange {
			to = from
		} else if to == "" {
			to = strconv.Itoa(highest)
		}
		first, firstErr := strconv.Atoi(strings.TrimSpace(from))
		last, lastErr := strconv.Atoi(strings.TrimSpace(to))
		if firstErr != nil || lastErr != nil || first < lowest || last < first || last > highest {
			return nil, &connect.KeyError{Key: key, Reason: fmt.Sprintf("%q is not a status or a range such as 409-412 or 400-", text)}
		}
		for status := first; status <= last; status++ {
			statuses[status] = true
		}
	}
	return statuses, nil
}

// require returns an error for each of the keys that has no value.
func require(c connect.Config, because string, keys ...string) (err error) {
	for _, key := range keys {
		if c.String(key) == "" {
			err = errors.Join(err, &connect.KeyError{Key: key, Reason: "a value is required for " + because})
		}
	}
	return err
}

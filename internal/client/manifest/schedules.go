package manifest

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.yaml.in/yaml/v3"

	"github.com/klamm/klamm/internal/client/schedules"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/recurring"
)

// binaryTag is YAML's tag for bytes that are written in base64.
const binaryTag = "!!binary"

// ScheduleKey returns the key for which Manifest.Place finds a schedule in its queue.
func ScheduleKey(name string) string { return "schedules/" + name }

// schedules returns nil if n is absent, and otherwise a map, which may be empty.
func (l *loader) schedules(queue string, n node) map[string]schedules.Definition {
	if !n.isPresent() {
		return nil
	}

	all := map[string]schedules.Definition{}
	for _, entry := range n.entries() {
		all[entry.key] = schedule(entry)
		l.places[address{Queues, queue, ScheduleKey(entry.key)}] = entry.place
	}
	return all
}

func schedule(n node) schedules.Definition {
	n.allow("cron", "zone", "value", "key", "headers", "ttl")
	d := schedules.Definition{
		Cron:  n.get("cron").required().text(),
		Zone:  cmp.Or(n.get("zone").text(), recurring.DefaultZone),
		Key:   n.get("key").bytes(),
		Value: n.get("value").bytes(),
	}

	for _, header := range n.get("headers").entries() {
		for _, value := range header.required().items() {
			d.Headers = append(d.Headers, kgo.RecordHeader{Key: header.key, Value: value.bytes()})
		}
	}

	if ttl := n.get("ttl"); ttl.isPresent() {
		length, err := millis.read(ttl.text())
		if ttl.check(err) && (length < 1 || length > queue.MaxTTL) {
			ttl.fail("ttl is %q; write a duration from 1ms to 100 years, or leave it out", ttl.text())
		} else if err == nil {
			d.Headers = append(d.Headers, kgo.RecordHeader{Key: queue.HeaderTTL, Value: strconv.AppendInt(nil, length, 10)})
		}
	}

	if d.Cron != "" {
		n.check(schedules.Check(n.key, d))
	}
	return d
}

// bytes returns a text as it is written, what binaryTag marks, or nil if the value is absent.
func (n node) bytes() []byte {
	if !n.isPresent() {
		return nil
	}
	if n.yaml.ShortTag() != binaryTag {
		return []byte(n.text())
	}

	data, err := base64.StdEncoding.DecodeString(n.text())
	if err != nil {
		n.check(fmt.Errorf("%s has the tag %s, and is not base64: %w", n.key, binaryTag, err))
	}
	return data
}

func scheduleNode(d schedules.Definition) *yaml.Node {
	var m mapping
	m.addText("cron", d.Cron)
	if d.Zone != recurring.DefaultZone {
		m.addText("zone", d.Zone)
	}

	// Any other spelling of the time to live stays a header, so that the schedule is read back as it is.
	headers := slices.Clone(d.Headers)
	isTTL := func(h kgo.RecordHeader) bool {
		return h.Key == queue.HeaderTTL && string(h.Value) == strconv.FormatInt(d.TTL(), 10)
	}
	if i := slices.IndexFunc(headers, isTTL); i >= 0 {
		m.addText("ttl", millis.format(d.TTL()))
		headers = slices.Delete(headers, i, i+1)
	}

	if d.Key != nil {
		m = append(m, scalar("key"), bytesNode(d.Key))
	}
	if d.Value != nil {
		m = append(m, scalar("value"), bytesNode(d.Value))
	}

	values := map[string][]*yaml.Node{}
	for _, h := range headers {
		values[h.Key] = append(values[h.Key], bytesNode(h.Value))
	}
	m.add("headers", byName(values, func(items []*yaml.Node) *yaml.Node {
		if len(items) == 1 {
			return items[0]
		}
		return list(items)
	}))
	return m.node()
}

func bytesNode(data []byte) *yaml.Node {
	if utf8.Valid(data) {
		return scalar(string(data))
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: binaryTag, Value: base64.StdEncoding.EncodeToString(data)}
}

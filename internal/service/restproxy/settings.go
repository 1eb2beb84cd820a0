package restproxy

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// defaultPollTime and maxPollTime are for how long a poll waits for records.
	defaultPollTime = time.Second
	maxPollTime     = 30 * time.Second
	// maxNameBytes limits the names of groups and instances.
	maxNameBytes = 255
)

// consumerSettings are what a client chooses when it creates a consumer instance.
type consumerSettings struct {
	group, name string
	format      format
	share       bool
	pollTime    time.Duration
	// maxRecords limits a poll. 0 is the default.
	maxRecords int

	// The rest is for consumer groups.
	earliest, readCommitted, autoCommit bool
	// commitsNext says that the client commits the offset of the next record, as with Strimzi's bridge. With Confluent's proxy,
	// it commits the last one's.
	commitsNext bool
}

// parseSettings reads the body of a request for an instance. Confluent's clients send all values as strings.
func parseSettings(group string, fields map[string]json.RawMessage) (consumerSettings, error) {
	s := consumerSettings{group: group, format: formatBinary, pollTime: defaultPollTime, autoCommit: true}
	if len(group) > maxNameBytes {
		return s, refuse(codeInvalidConsumer, "the name of the group is longer than %d bytes", maxNameBytes)
	}

	maps.DeleteFunc(fields, func(_ string, value json.RawMessage) bool { return string(value) == "null" })
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		value := string(fields[name])
		if strings.HasPrefix(value, `"`) {
			value = string(unquote(fields[name]))
		}
		if err := s.set(name, value); err != nil {
			return s, refuse(codeInvalidConsumer, "%.40s: %v", name, err)
		}
	}

	switch {
	case !s.share:
	case s.earliest:
		return s, refuse(codeInvalidConsumer, "auto.offset.reset: all members of a share group have one position; "+
			"move it with klamm share seek GROUP --to start --topic TOPIC --apply")
	case s.readCommitted:
		return s, refuse(codeInvalidConsumer,
			"isolation.level: a share group has it in its own configuration, as share.isolation.level")
	case s.autoCommit && (fields["auto.commit.enable"] != nil || fields["enable.auto.commit"] != nil):
		return s, refuse(codeInvalidConsumer, "a member of a share group does not commit; it sends POST to its instance's /acks")
	}
	return s, nil
}

func (s *consumerSettings) set(name, value string) (err error) {
	switch name {
	case "name", "id":
		s.name = value
		if len(value) > maxNameBytes || value == "." || value == ".." {
			return fmt.Errorf("write a name of at most %d bytes", maxNameBytes)
		}
	case "format":
		s.format, err = parseFormat(value)
	case "group.type":
		s.share, err = choose(value, "share", "consumer")
	case "auto.offset.reset":
		s.earliest, err = choose(value, "earliest", "latest")
	case "isolation.level":
		s.readCommitted, err = choose(value, "read_committed", "read_uncommitted")
	case "auto.commit.enable":
		s.autoCommit, err = choose(value, "true", "false")
	case "enable.auto.commit":
		s.commitsNext = true
		s.autoCommit, err = choose(value, "true", "false")
	case "max.poll.records":
		s.maxRecords, err = parseCount(value, 1, maxShareRecords)
	case "consumer.request.timeout.ms":
		var ms int
		ms, err = parseCount(value, 0, 1<<31-1)
		s.pollTime = min(time.Duration(ms)*time.Millisecond, maxPollTime)
	case "fetch.min.bytes": // a poll returns as soon as there are records
		_, err = parseCount(value, -1, 1<<31-1)
	default:
		return fmt.Errorf("an instance has no such setting; it has name, format, group.type, auto.offset.reset, " +
			"auto.commit.enable, isolation.level, max.poll.records and consumer.request.timeout.ms")
	}
	return err
}

// choose reports whether a value is the first of two.
func choose(value, first, second string) (bool, error) {
	if !strings.EqualFold(value, first) && !strings.EqualFold(value, second) {
		return false, fmt.Errorf("%.40q is not %s or %s", value, first, second)
	}
	return strings.EqualFold(value, first), nil
}

func parseCount(value string, least, most int) (int, error) {
	n, err := strconv.Atoi(value)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("%.40q is not a whole number from %d to %d", value, least, most)
	}
	return n, nil
}

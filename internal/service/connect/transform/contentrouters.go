package transform

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/timeformat"
	"github.com/klamm/klamm/internal/data/values"
)

const keySkipMissing = "skip.missing.or.null"

// contentRouterPlugins returns Confluent's transforms that choose the topic by a record's content.
func contentRouterPlugins() []Plugin {
	skip := connect.Key{
		Name: keySkipMissing, Type: connect.KeyBoolean, Default: "false",
		Doc: "Whether a record keeps its topic if the new one is missing or null.",
	}
	timeKey := func(name, value, doc string) connect.Key {
		return connect.Key{Name: name, Default: value, Validate: validatePattern, Doc: doc}
	}

	return append(
		readingKeyOrValue("ExtractTopic", extractTopic,
			connect.Key{Name: "field", Doc: "The field that has the topic. Without it, the whole is the topic."},
			choiceKey("field.format", "Whether field is a name or a JSONPath.", "PLAIN", "JSON_PATH"),
			skip, useDefaultsKey()),
		newPlugin("ExtractTopic$Header", extractTopicFromHeader,
			requiredKey("field", connect.KeyString, "The header that has the topic."),
			choiceKey("field.format", "Headers have only names.", "PLAIN"), skip),
		newPlugin("MessageTimestampRouter", messageTimestampRouter,
			requiredKey("message.timestamp.keys", connect.KeyList, "The fields for the time. The first with one counts."),
			timeKey("message.timestamp.format", "", "The pattern of that time. The default is Unix milliseconds."),
			connect.Key{Name: "topic.format", Default: "${topic}-${timestamp}", Doc: "The new topic."},
			timeKey("topic.timestamp.format", "yyyy.MM.dd", "The pattern of ${timestamp}."), useDefaultsKey()),
	)
}

func extractTopic(config settings) (partReader, error) {
	name := config.String("field")
	if name != "" && config.String("field.format") == "JSON_PATH" {
		return extractTopicByPath(config)
	}

	return func(r *connect.Record, _ *connect.Schema, v any) (_ bool, err error) {
		if name != "" {
			v, err = config.readField(r, v, name)
		} else {
			err = config.checkAvailable(r, "", v)
		}
		if err != nil {
			return false, err
		}
		return true, setTopic(config, r, v)
	}, nil
}

func extractTopicByPath(config settings) (partReader, error) {
	selectFrom, err := pathReader(config, "field")
	return func(r *connect.Record, _ *connect.Schema, v any) (bool, error) {
		result, err := selectFrom(r, v)
		switch {
		case err != nil:
			return false, err
		case len(result.Values) > 1:
			return false, fmt.Errorf("the JSONPath selects %d values; make it select one", len(result.Values))
		case len(result.Values) == 0:
			return true, setTopic(config, r, nil)
		}
		return true, setTopic(config, r, result.Values[0])
	}, err
}

func extractTopicFromHeader(config settings) (transform, error) {
	name := config.String("field")
	return func(r *connect.Record) (bool, error) {
		v := values.LastHeader(r.Headers, name)
		if err := config.checkAvailable(r, name, v); err != nil {
			return false, err
		}
		return true, setTopic(config, r, v)
	}, nil
}

// setTopic accepts only plain names, because sinks put a topic into paths, URLs and statements.
func setTopic(config settings, r *connect.Record, v any) error {
	if v == nil && config.Bool(keySkipMissing) {
		return nil
	} else if v == nil {
		return errors.New("the new topic is missing or null; to keep the old one, set " + keySkipMissing + "=true")
	}

	topic := textOf(v)
	isSpecial := func(c rune) bool {
		return !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune("._-/:", c)
	}
	leavesFolder := strings.Contains("/"+topic+"/", "/../")
	if strings.Trim(topic, "./") == "" || leavesFolder || strings.ContainsFunc(topic, isSpecial) {
		return fmt.Errorf("the %s for the new topic is not a name of letters, digits and ._-/: only", values.Describe(v))
	}
	r.Topic = topic
	return nil
}

// textOf returns the text from which a header converter has inferred a value.
func textOf(v any) string {
	if data, ok := v.([]byte); ok {
		return string(data)
	}
	return values.Format(v)
}

func messageTimestampRouter(config settings) (transform, error) {
	names := config.List("message.timestamp.keys")
	format := config.String("topic.format")
	pattern, err := timeformat.SimpleDateFormat.Compile(config.String("topic.timestamp.format"))

	reader := timestampConverter{unit: time.Millisecond}
	if text := config.String("message.timestamp.format"); text != "" {
		reader.pattern, _ = timeformat.SimpleDateFormat.Compile(text) // the key has checked it
	}

	return func(r *connect.Record) (bool, error) {
		for _, name := range names {
			v, err := config.readField(r, r.Value, name)
			if err != nil {
				return false, err
			} else if v == nil {
				continue
			}

			at, err := readMessageTime(reader, r.ValueSchema, name, v)
			if err != nil {
				return false, values.InField(name, err)
			}
			r.Topic = strings.ReplaceAll(format, "${topic}", r.Topic)
			r.Topic = strings.ReplaceAll(r.Topic, "${timestamp}", pattern.Format(at.UTC()))
			return true, nil
		}
		return false, fmt.Errorf("the record has no time in %s; add a predicate", strings.Join(names, " or "))
	}, err
}

func readMessageTime(reader timestampConverter, s *connect.Schema, name string, v any) (time.Time, error) {
	if _, isTime := v.(time.Time); !isTime && reader.pattern != nil {
		return reader.read(values.String(v))
	}

	if text, ok := v.(string); ok {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return time.Time{}, errors.New("the text is no number of milliseconds; set message.timestamp.format")
		}
		v = n
	}
	return instantOf(s, name, v)
}

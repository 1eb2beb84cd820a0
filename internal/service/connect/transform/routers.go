package transform

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/timeformat"
)

// routerPlugins returns the transforms that decide where a record goes.
func routerPlugins() []Plugin {
	return []Plugin{
		newPlugin("Filter", func(settings) (transform, error) {
			return func(*connect.Record) (bool, error) { return false, nil }, nil
		}),
		newPlugin("RegexRouter", regexRouter, requiredKey("regex", connect.KeyString, "The pattern that the whole topic has to match."),
			requiredKey("replacement", connect.KeyString, "The new topic, with $1 or ${name} for a group.")),
		newPlugin("TimestampRouter", timestampRouter,
			connect.Key{Name: "topic.format", Default: "${topic}-${timestamp}", Importance: connect.High, Doc: "The new topic."},
			connect.Key{Name: "timestamp.format", Default: "yyyyMMdd", Importance: connect.High, Validate: validatePattern,
				Doc: "The pattern of ${timestamp}, as in Java's SimpleDateFormat."}),
	}
}

func predicatePlugins() []Plugin {
	plugin := func(name string, open func(settings) (predicate, error), keys ...connect.Key) Plugin {
		return Plugin{Definition: connect.Definition{Class: predicatePackage + name, Keys: keys}, IsPredicate: true, newPredicate: open}
	}
	return []Plugin{
		plugin("HasHeaderKey", func(config settings) (predicate, error) {
			name := config.String("name")
			return func(r *connect.Record) bool {
				return slices.ContainsFunc(r.Headers, func(h connect.Header) bool { return h.Key == name })
			}, nil
		}, requiredKey("name", connect.KeyString, "The header's name.")),
		plugin("RecordIsTombstone", func(settings) (predicate, error) {
			return func(r *connect.Record) bool { return r.Value == nil }, nil
		}),
		plugin("TopicNameMatches", func(config settings) (predicate, error) {
			pattern, err := wholePattern(config, "pattern")
			return func(r *connect.Record) bool { return pattern.MatchString(r.Topic) }, err
		}, requiredKey("pattern", connect.KeyString, "The pattern that the whole topic has to match.")),
	}
}

// wholePattern compiles a key's pattern so that it matches only whole texts, as Java's matches does.
func wholePattern(config settings, key string) (*regexp.Regexp, error) {
	if _, err := regexp.Compile(config.String(key)); err != nil {
		return nil, errPattern(key, err)
	}
	return regexp.Compile(`^(?:` + config.String(key) + `)$`)
}

func errPattern(key string, err error) error {
	return &connect.KeyError{Key: key, Reason: err.Error() + "; lookarounds and backreferences are not available"}
}

func regexRouter(config settings) (transform, error) {
	route, err := replacer(config, "regex", "replacement")
	return func(r *connect.Record) (bool, error) {
		r.Topic, _ = route(r.Topic)
		return true, nil
	}, err
}

// replacer returns a function that replaces a text if a key's pattern matches all of it, and otherwise returns it unchanged.
func replacer(config settings, patternKey, replacementKey string) (func(string) (string, bool), error) {
	whole, err := wholePattern(config, patternKey)
	if err != nil {
		return nil, err
	}
	// Java checks the whole text, and then replaces the first match, which can be shorter.
	first := regexp.MustCompile(config.String(patternKey))
	template, err := goTemplate(config.String(replacementKey), first)
	if err != nil {
		return nil, &connect.KeyError{Key: replacementKey, Reason: err.Error()}
	}
	var from, to string
	var matches bool
	return func(text string) (string, bool) {
		if text != from || text == "" {
			if from, to, matches = text, text, whole.MatchString(text); matches {
				match := first.FindStringSubmatchIndex(from)
				to = string(first.ExpandString([]byte(from[:match[0]]), template, from, match)) + from[match[1]:]
			}
		}
		return to, matches
	}, nil
}

// goTemplate translates a Java replacement. There, a group's number ends where it would exceed the number of groups.
func goTemplate(replacement string, pattern *regexp.Regexp) (string, error) {
	var out strings.Builder
	for replacement != "" {
		c, rest := replacement[:1], replacement[1:]
		switch {
		case c == `\` && rest != "":
			out.WriteString(strings.ReplaceAll(rest[:1], "$", "$$"))
			rest = rest[1:]
		case c == "$":
			var group string
			if group, rest = cutGroup(rest, pattern); group == "" {
				return "", fmt.Errorf(`%q names no group of the pattern; write \$ for a dollar sign`, replacement)
			}
			out.WriteString("${" + group + "}")
		default:
			out.WriteString(c)
		}
		replacement = rest
	}
	return out.String(), nil
}

func cutGroup(text string, pattern *regexp.Regexp) (group, rest string) {
	if name, rest, closed := strings.Cut(text, "}"); closed && strings.HasPrefix(name, "{") && pattern.SubexpIndex(name[1:]) >= 0 {
		return name[1:], rest
	}
	for end := 1; end <= len(text); end++ {
		n, err := strconv.ParseUint(text[:end], 10, 16)
		if err != nil || int(n) > pattern.NumSubexp() {
			break
		}
		group, rest = strconv.Itoa(int(n)), text[end:]
	}
	return group, rest
}

func timestampRouter(config settings) (transform, error) {
	format := config.String("topic.format")
	pattern, err := timeformat.SimpleDateFormat.Compile(config.String("timestamp.format"))
	return func(r *connect.Record) (bool, error) {
		if r.Timestamp.IsZero() {
			return false, errors.New("the record has no timestamp; route it in a sink, where every record has one")
		}
		r.Topic = strings.ReplaceAll(strings.ReplaceAll(format, "${topic}", r.Topic), "${timestamp}", pattern.Format(r.Timestamp.UTC()))
		return true, nil
	}, err
}

package syslog

import (
	"strconv"
	"strings"
	"time"
)

var (
	facilities = [...]string{
		"kern", "user", "mail", "daemon", "auth", "syslog", "lpr", "news", "uucp", "cron", "authpriv", "ftp", "ntp", "audit",
		"alert", "clock", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7",
	}
	severities = [...]string{"emerg", "alert", "crit", "err", "warning", "notice", "info", "debug"}
)

// message is the value of a record. What cannot be parsed stays in Message.
type message struct {
	Time      string                    `json:"time,omitempty"`
	Host      string                    `json:"host,omitempty"`
	App       string                    `json:"app,omitempty"`
	ProcessID string                    `json:"procid,omitempty"`
	MessageID string                    `json:"msgid,omitempty"`
	Facility  string                    `json:"facility,omitempty"`
	Severity  string                    `json:"severity,omitempty"`
	Data      map[string]map[string]any `json:"data,omitempty"`
	Message   string                    `json:"message"`
	Peer      string                    `json:"peer"`
	Truncated bool                      `json:"truncated,omitempty"`

	// The rest comes from Cisco's headers.
	Sequence       string `json:"sequence,omitempty"`
	Node           string `json:"node,omitempty"`
	Uptime         string `json:"uptime,omitempty"`
	LocalTime      string `json:"local_time,omitempty"` // replaces Time if the zone is unknown
	Unsynchronized bool   `json:"unsynchronized,omitempty"`
}

// parse reads a message of RFC 5424 or RFC 3164. now gives the latter its year and its zone.
func parse(text string, now time.Time) message {
	priority, rest, ok := cutPriority(text)
	if !ok {
		return message{Message: text}
	}

	m, ok := parseRFC5424(rest)
	if !ok {
		m = parseRFC3164(rest, now)
	}
	m.Facility = facilities[priority/len(severities)]
	m.Severity = severities[priority%len(severities)]
	return m
}

func cutPriority(text string) (priority int, rest string, ok bool) {
	text, opened := strings.CutPrefix(text, "<")
	digits, rest, closed := strings.Cut(text, ">")
	n, err := strconv.ParseUint(digits, 10, 8)
	return int(n), rest, opened && closed && err == nil && int(n) < len(facilities)*len(severities)
}

func parseRFC5424(text string) (m message, ok bool) {
	text, ok = strings.CutPrefix(strings.TrimLeft(text, " "), "1 ")
	if !ok {
		return m, false
	}

	for _, field := range []*string{&m.Time, &m.Host, &m.App, &m.ProcessID, &m.MessageID} {
		*field, text, ok = strings.Cut(text, " ")
		if !ok {
			return m, false
		}
		if *field == "-" {
			*field = ""
		}
	}
	if m.Time != "" && !isRFC3339(m.Time) {
		return m, false
	}

	if data, rest, ok := cutData(text); ok {
		m.Data = data
		text = strings.TrimPrefix(rest, " ")
	}
	m.Message = strings.TrimPrefix(text, "\uFEFF")
	return m, true
}

// cutData reads the structured data. A parameter that is repeated becomes a list.
func cutData(text string) (data map[string]map[string]any, rest string, ok bool) {
	if text == "-" || strings.HasPrefix(text, "- ") {
		return nil, text[1:], true
	}

	data = map[string]map[string]any{}
	for strings.HasPrefix(text, "[") {
		end := strings.IndexAny(text, " ]")
		if end < 2 {
			return nil, "", false
		}
		id := text[1:end]
		if data[id] == nil {
			data[id] = map[string]any{}
		}

		if text, ok = cutParameters(text[end:], data[id]); !ok {
			return nil, "", false
		}
	}
	return data, text, len(data) > 0
}

// cutParameters reads up to and including the bracket that ends an element.
func cutParameters(text string, parameters map[string]any) (rest string, ok bool) {
	for strings.HasPrefix(text, " ") {
		name, quoted, ok := strings.Cut(text[1:], `="`)
		if !ok || strings.ContainsAny(name, " ]") {
			return "", false
		}
		value, rest, ok := cutQuoted(quoted)
		if !ok {
			return "", false
		}
		text = rest

		switch earlier := parameters[name].(type) {
		case string:
			parameters[name] = []string{earlier, value}
		case []string:
			parameters[name] = append(earlier, value)
		default:
			parameters[name] = value
		}
	}
	return strings.CutPrefix(text, "]")
}

func cutQuoted(text string) (value, rest string, ok bool) {
	var unescaped []byte
	for i := 0; i < len(text); i++ {
		if text[i] == '"' {
			return string(unescaped), text[i+1:], true
		}
		if text[i] == '\\' && i+1 < len(text) && strings.IndexByte(`"\]`, text[i+1]) >= 0 {
			i++
		}
		unescaped = append(unescaped, text[i])
	}
	return "", "", false
}

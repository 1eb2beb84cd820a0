package syslog

import (
	"slices"
	"strings"
	"time"
)

var (
	// ciscoCounters has the numbers of a message as its group. NX-OS sends only the colon.
	ciscoCounters = lazyRegexp(`^(?:: )?((?:\d{1,10}: ){0,2})`)
	// ciscoOrigin has the groups host, and host and node of IOS XR.
	ciscoOrigin = lazyRegexp(`^(?:([\w.-]+) ?: |(?:([\w.-]+) )?([A-Z]+/\d[\w/]*):)`)
	ciscoUptime = lazyRegexp(`^(\d\d:\d\d:\d\d|\d+[ywd]\d+[wdh]): `)
	// mnemonic finds Cisco's name for a kind of message, such as %LINK-3-UPDOWN.
	mnemonic     = lazyRegexp(`%[A-Z][\w-]*-[0-7]-\w+ ?:`)
	libraryStamp = lazyRegexp(`^\d{4}-\d\d-\d\d `)
	// processTag is a tag that ordinary text does not begin with.
	processTag = lazyRegexp(`^[\w./-]+\[\d+\]: `)
	// joinedTag is a tag without a space after its colon. An IPv6 address has more colons, and a host's port only digits.
	joinedTag = lazyRegexp(`^[\w./-]+:[^\s:\d][^\s:]* `)
	// payload is the start of JSON, XML, CEF, LEEF or pairs of keys and values, whose first word is no host or tag.
	payload = lazyRegexp(`^(?:\[?[{"<]|(?:CEF|LEEF):\d|[\w.-]+=)`)
)

// levels follow the time in the formats of logging libraries, which have no host.
var levels = []string{"TRACE", "DEBUG", "INFO", "NOTICE", "WARN", "WARNING", "ERROR", "CRITICAL", "FATAL"}

// parseRFC3164 also takes the variants that devices and libraries send. Without a known header, all is the message.
func parseRFC3164(text string, now time.Time) (m message) {
	header := strings.TrimLeft(text, " ")
	if rest, ok := m.cutTime(header, now, false); ok {
		content := m.cutHost(rest)
		m.setContent(content)
		m.readRelayed(content, now)

		// A library's line begins with such a date too, and any word may follow it.
		if m.App == "" && libraryStamp().MatchString(header) {
			m.Host = ""
			m.Message = rest
		}
		return m
	}
	if processTag().MatchString(header) {
		m.setContent(header)
		return m
	}
	if m, ok := parseCisco(header, now); ok {
		return m
	}
	return message{Message: text}
}

// parseCisco reads "NUMBER: HOST: NUMBER: TIME: %MNEMONIC: text", in which a device may leave out any part.
func parseCisco(text string, now time.Time) (m message, ok bool) {
	text = m.cutCounters(text)
	if parts := ciscoOrigin().FindStringSubmatch(text); parts != nil && !ciscoUptime().MatchString(text) {
		m.Host = parts[1] + parts[2]
		m.Node = parts[3]
		text = m.cutCounters(text[len(parts[0]):])
	}

	if parts := ciscoUptime().FindStringSubmatch(text); parts != nil {
		m.Uptime = parts[1]
		text = text[len(parts[0]):]
	}

	// The format EMBLEM has a colon before the time.
	text, hasTime := m.cutTime(strings.TrimPrefix(text, ":"), now, true)
	m.setContent(strings.TrimPrefix(text, ": "))

	at := mnemonic().FindStringIndex(text)
	if hasTime {
		return m, m.Sequence != "" || at != nil
	}
	return m, at != nil && at[0] == 0
}

// readRelayed reads a Cisco header that follows a relay's. It stays in the message, because it has a time of its own.
func (m *message) readRelayed(content string, now time.Time) {
	if m.App == "" || strings.Trim(m.App, "0123456789") != "" {
		return
	}

	if device, ok := parseCisco(content, now); ok {
		m.App = device.App
		m.Sequence = device.Sequence
		m.Message = content
	}
}

func (m *message) cutCounters(text string) (rest string) {
	parts := ciscoCounters().FindStringSubmatch(text)
	m.Sequence = strings.TrimSpace(m.Sequence + " " + strings.ReplaceAll(parts[1], ":", ""))
	return text[len(parts[0]):]
}

func (m *message) cutHost(text string) (rest string) {
	if payload().MatchString(text) || joinedTag().MatchString(text) {
		return text
	}

	host, rest, ok := strings.Cut(text, " ")
	if at := mnemonic().FindStringIndex(rest); at != nil && at[0] == 0 {
		host = strings.TrimSuffix(host, ":")
	}
	if !ok || strings.HasSuffix(host, ":") || strings.Contains(host, "[") || slices.Contains(levels, host) {
		return text
	}

	m.Host = host
	return strings.TrimPrefix(rest, ": ")
}

// setContent reads the tag, if there is one, and the message.
func (m *message) setContent(text string) {
	tag, rest, _ := strings.Cut(text, " ")
	tag, isTag := strings.CutSuffix(tag, ":")
	if !isTag || payload().MatchString(tag) && !strings.HasSuffix(tag, "]") {
		m.Message = text
		return
	}

	m.App = tag
	m.Message = rest
	if app, id, ok := strings.Cut(tag, "["); ok && strings.HasSuffix(id, "]") {
		m.App = app
		m.ProcessID = strings.TrimSuffix(id, "]")
	}
}

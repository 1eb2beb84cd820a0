package database

import (
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
)

// Direction says whether a connector reads or writes rows.
type Direction int

// The directions.
const (
	Reading Direction = iota + 1
	Writing
)

// rule describes parameters of Java's drivers that can change data. Those without a rule only tune the driver.
type rule struct {
	// schemes and names are separated by spaces.
	schemes, names string
	// only is zero if the parameters matter in both directions.
	only Direction
	// accepted matches the values that take effect, or that ask for what happens anyway.
	accepted string
	remedy   string
	// effect says what other values do to a column in Java. It is nil if they are not about columns.
	effect columnEffect
}

// Patterns for rule.accepted.
const (
	anyValue = `.*`
	isOff    = `false|no|off|0`
	isOn     = `true|yes|on|1`
)

// sqlitePragmas are the flags of Java's driver that change what a statement does.
const sqlitePragmas = "foreign_keys recursive_triggers case_sensitive_like reverse_unordered_selects secure_delete " +
	"ignore_check_constraints query_only"

// zoneParameters name the time zone of a session. The first one that is set wins.
const zoneParameters = "connectionTimeZone serverTimezone timezone"

func rules() []rule {
	const (
		pg   = "postgresql"
		my   = "mysql mariadb"
		lite = "sqlite"

		inQuery   = "remove it, and convert the column in a query or with a transform"
		inAddress = "remove it, and write //HOST:PORT/DATABASE"
		writes    = "a sink has to write, so remove it"
		rounds    = "remove it, and see klamm.rounded.values"
		converts  = "the server converts all text, so remove it"
		asText    = "times are written as ISO 8601; remove it, and use the transform TimestampConverter"
	)

	return []rule{
		{pg + " " + my, zoneParameters, 0, anyValue, "name a region such as Europe/Paris, or an offset such as GMT+8", nil},

		{pg, "currentSchema options ApplicationName", 0, anyValue, "", nil},
		{pg, "targetServerType", 0, `any|master|(prefer)?(primary|slave|secondary)`, "use any, primary or secondary", nil},
		{pg, "PGHOST PGPORT PGDBNAME host port dbname", 0, "", inAddress, nil},
		{pg, "readOnly", Writing, isOff, writes, nil},

		{my, "sessionVariables initSql", 0, anyValue, "", nil},
		{my, "connectionCollation", 0, `\w*`, "name a collation", nil},
		{
			my, "transactionIsolation", 0, `(transaction_)?(read[-_ ](un)?committed|repeatable[-_ ]read|serializable)`,
			"name a level such as READ-COMMITTED", nil,
		},
		{
			my, "zeroDateTimeBehavior", Reading, `convert_?to_?null|exception|round`,
			"use CONVERT_TO_NULL, EXCEPTION or ROUND", nil,
		},
		{my, "yearIsDateType", Reading, isOff, inQuery, onTypes(`year.*`, changes)},
		{my, "blobsAreStrings", Reading, isOff, inQuery, onTypes(`.*blob`, changes)},
		{my, "functionsNeverReturnBlobs", Reading, isOff, inQuery, onTypes(`.*(blob|binary).*`, mayChange)},
		{my, "padCharsWithSpace", Reading, isOff, inQuery, onTypes(`char.*`, changes)},
		{my, "transformedBitIsBoolean", Reading, isOff, inQuery, onBooleans},
		// Through MySQL's driver, Java's source has an int8 either way.
		{"mariadb", "tinyInt1isBit", Reading, isOff, inQuery, onBooleans},
		{my, "maxRows", Reading, `-1|0`, "remove it, and put a LIMIT into query.suffix", nil},
		{my, "sendFractionalSeconds", Writing, isOn, rounds, onWrittenTimes(`.*time.*\([1-6]\)`)},
		{my, "sendFractionalSecondsForTime", Writing, isOn, rounds, onWrittenTimes(`time\([1-6]\)`)},
		{my, "clobCharacterEncoding", 0, `|utf-?8`, converts, onTypes(`.*text`, changes)},
		{my, "customCharsetMapping", 0, `|utf-?8`, converts, onTypes(`.*(text|char).*`, mayChange)},
		{my, "useOldUTF8Behavior", 0, isOff, inQuery, onTypes(`.*(text|char).*`, mayChange)},
		{my, "useBlobToStoreUTF8OutsideBMP", 0, isOff, inQuery, onTypes(`.*blob`, changes)},
		{my, "host port dbname database", 0, "", inAddress, nil},
		{
			my, "queryInterceptors statementInterceptors connectionLifecycleInterceptors propertiesTransform",
			0, "", "it names Java's classes, so remove it", nil,
		},

		{lite, sqlitePragmas, 0, isOn + "|" + isOff, "use true or false", nil},
		{lite, "defer_foreign_keys", Writing, isOff, "remove it, and declare the keys DEFERRABLE INITIALLY DEFERRED", nil},
		{lite, "date_precision", 0, `(milli)?seconds`, "use SECONDS or MILLISECONDS", nil},
		{lite, "date_class", Writing, "text", asText, onWrittenTimes(anyValue)},
		{lite, "date_class", Reading, "text|integer", inQuery, onTypes(timeTypes, changes)},
		{lite, "date_string_format", Writing, `yyyy-MM-dd HH:mm:ss\.SSS`, asText, onWrittenTimes(anyValue)},
		{lite, "date_string_format", Reading, `yyyy-MM-dd.*`, inQuery, onTypes(timeTypes, changes)},
		{lite, "mode", 0, `ro|rwc?`, "the database is always a file, so remove it", nil},
		{lite, "open_mode", Writing, `\d*[02468]`, writes, nil}, // the lowest bit means read-only
		{lite, "immutable", Writing, isOff, writes, nil},
	}
}

// accepts reports whether a value takes effect, or asks for what happens anyway.
func (r rule) accepts(value string) bool {
	if r.names == zoneParameters {
		_, isKnown := zoneNamed(value)
		return isKnown
	}
	return matchesWhole(r.accepted, value)
}

func matchesWhole(pattern, text string) bool {
	return regexp.MustCompile(`(?is)^(?:` + pattern + `)$`).MatchString(text)
}

// hasRule reports whether a key passes a parameter that can change data.
func hasRule(key string) bool {
	name, ok := strings.CutPrefix(key, driverPrefix)
	return ok && slices.ContainsFunc(rules(), func(r rule) bool {
		// Configurations often repeat parts of the URL in keys of their own.
		return r.accepted != "" && slices.ContainsFunc(strings.Fields(r.names), func(n string) bool {
			return fold(n) == fold(name)
		})
	})
}

// parameters come from a URL and from the keys that Java passes to its driver, by their folded names.
type parameters map[string]parameter

// readParameters lets the URL win, as Java's drivers do.
func readParameters(config connect.Config, u *url.URL) parameters {
	all := parameters{}
	for name, value := range config.Prefixed(driverPrefix) {
		if value != "" && hasRule(driverPrefix+name) {
			all[fold(name)] = parameter{key: driverPrefix + name, value: value}
		}
	}

	query := u.Query()
	for _, name := range slices.Sorted(maps.Keys(query)) {
		values := query[name]
		all[fold(name)] = parameter{key: keyURL, inURL: name, value: values[len(values)-1]}
	}
	return all
}

func (all parameters) get(name string) string { return all[fold(name)].value }

// removeIgnored removes the parameters that cannot take effect, so that no invalid value reaches a statement. It returns
// those that matter in a direction.
func (all parameters) removeIgnored(scheme string, d Direction) (ignored []*ignoredParameter) {
	given := maps.Clone(all)
	for _, r := range rules() {
		if !slices.Contains(strings.Fields(r.schemes), scheme) {
			continue
		}

		for name := range strings.FieldsSeq(r.names) {
			p, set := given[fold(name)]
			if !set || r.accepts(p.value) {
				continue
			}

			delete(all, fold(name))
			if d != 0 && (r.only == 0 || r.only == d) {
				ignored = append(ignored, &ignoredParameter{parameter: p, rule: r})
			}
		}
	}
	return ignored
}

// zone returns the name of the sessions' time zone, serverZone, or "" if the parameters say nothing about it.
func (all parameters) zone() string {
	settings := all.get("options") + " " + all.get("sessionVariables") + " " + all.get("initSql")
	if regexp.MustCompile(`(?i)(\b|-c)time_?zone\s*:?=`).MatchString(settings) {
		return serverZone
	}

	for name := range strings.FieldsSeq(zoneParameters) {
		if zone, isKnown := zoneNamed(all.get(name)); isKnown && zone != "" {
			return zone
		}
	}
	return ""
}

// zoneNamed returns the time zone that the value of a parameter means.
func zoneNamed(value string) (name string, isKnown bool) {
	value = strings.ReplaceAll(value, " ", "+") // a URL's plus reads as a space

	switch strings.ToLower(value) {
	case "server", "disable", "disabled":
		return serverZone, true
	case "local", "auto":
		return localZone, true
	}

	_, err := LoadZone(value)
	return value, err == nil
}

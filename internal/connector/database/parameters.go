package database

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
)

// direction says whether a connector reads or writes rows.
type direction int

const (
	reading direction = iota + 1
	writing
)

// rule describes parameters of Java's drivers that can change data. Those without a rule only tune the driver.
type rule struct {
	// schemes and names are separated by spaces.
	schemes, names string
	// only is zero if the parameters matter in both directions.
	only direction
	// accepted matches the values that take effect, or that ask for what happens anyway.
	accepted string
	remedy   string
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
		asText    = "times are written as ISO 8601; remove it, and use the transform TimestampConverter"
	)

	return []rule{
		{pg + " " + my, zoneParameters, 0, anyValue, ""},

		{pg, "currentSchema options ApplicationName", 0, anyValue, ""},
		{pg, "targetServerType", 0, `any|master|(prefer)?(primary|slave|secondary)`, "use any, primary or secondary"},
		{pg, "PGHOST PGPORT PGDBNAME host port dbname", 0, "", inAddress},
		{pg, "readOnly", writing, isOff, writes},

		{my, "sessionVariables initSql", 0, anyValue, ""},
		{my, "connectionCollation", 0, `\w*`, "name a collation"},
		{
			my, "transactionIsolation", 0, `(transaction_)?(read[-_ ](un)?committed|repeatable[-_ ]read|serializable)`,
			"name a level such as READ-COMMITTED",
		},
		{my, "zeroDateTimeBehavior", reading, `convert_?to_?null|exception|round`, "use CONVERT_TO_NULL, EXCEPTION or ROUND"},
		{
			my, "transformedBitIsBoolean yearIsDateType blobsAreStrings functionsNeverReturnBlobs padCharsWithSpace",
			reading, isOff, inQuery,
		},
		// Through MySQL's driver, Java's source has an int8 either way.
		{"mariadb", "tinyInt1isBit", reading, isOff, inQuery},
		{my, "maxRows", reading, `-1|0`, "remove it, and put a LIMIT into query.suffix"},
		{my, "sendFractionalSeconds sendFractionalSecondsForTime", writing, isOn, "remove it, and see klamm.rounded.values"},
		{my, "clobCharacterEncoding customCharsetMapping", 0, `|utf-?8`, "the server converts all text, so remove it"},
		{my, "useOldUTF8Behavior useBlobToStoreUTF8OutsideBMP", 0, isOff, inQuery},
		{my, "host port dbname database", 0, "", inAddress},
		{
			my, "queryInterceptors statementInterceptors connectionLifecycleInterceptors propertiesTransform",
			0, "", "it names Java's classes, so remove it",
		},

		{lite, sqlitePragmas, 0, isOn + "|" + isOff, "use true or false"},
		{lite, "defer_foreign_keys", writing, isOff, "remove it, and declare the keys DEFERRABLE INITIALLY DEFERRED"},
		{lite, "date_precision", 0, `(milli)?seconds`, "use SECONDS or MILLISECONDS"},
		{lite, "date_class", writing, "text", asText},
		{lite, "date_class", reading, "text|integer", inQuery},
		{lite, "date_string_format", writing, `yyyy-MM-dd HH:mm:ss\.SSS`, asText},
		{lite, "date_string_format", reading, `yyyy-MM-dd.*`, inQuery},
		{lite, "mode", 0, `ro|rwc?`, "the database must be a file"},
		{lite, "open_mode", writing, `\d*[02468]`, writes}, // the lowest bit means read-only
		{lite, "immutable", writing, isOff, writes},
	}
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

// check refuses the parameters that would change data in Java's driver, and cannot take effect here.
func (all parameters) check(scheme string, d direction) error {
	_, err := all.zone()
	problems := []error{err}

	for _, r := range rules() {
		if !slices.Contains(strings.Fields(r.schemes), scheme) || r.only != 0 && r.only != d {
			continue
		}

		for name := range strings.FieldsSeq(r.names) {
			p, set := all[fold(name)]
			if set && !regexp.MustCompile(`(?is)^(?:`+r.accepted+`)$`).MatchString(p.value) {
				problems = append(problems, p.refusal("cannot take effect, and the data could differ without it; "+r.remedy))
			}
		}
	}
	return errors.Join(problems...)
}

// zone returns the name of the sessions' time zone, serverZone, or "" if the parameters say nothing about it.
func (all parameters) zone() (string, error) {
	settings := all.get("options") + " " + all.get("sessionVariables") + " " + all.get("initSql")
	if regexp.MustCompile(`(?i)(\b|-c)time_?zone\s*:?=`).MatchString(settings) {
		return serverZone, nil
	}

	for name := range strings.FieldsSeq(zoneParameters) {
		p := all[fold(name)]
		value := strings.ReplaceAll(p.value, " ", "+") // a URL's plus reads as a space

		switch strings.ToLower(value) {
		case "":
			continue
		case "server", "disable", "disabled":
			return serverZone, nil
		case "local", "auto":
			return localZone, nil
		}

		if _, err := LoadZone(value); err != nil {
			return "", p.refusal(fmt.Sprint("names no time zone; ", err))
		}
		return value, nil
	}
	return "", nil
}

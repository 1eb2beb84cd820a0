package function

import (
	"errors"
	"net/url"
	"strconv"
	"strings"
)

func defineURLs(s section) {
	s.add("URL_ENCODE_PARAM", "Escapes a text for the query of a URL.", variant("text STRING -> STRING", withOne(func(text string) string {
		return strings.NewReplacer("%2A", "*", "~", "%7E").Replace(url.QueryEscape(text)) // as Java does
	}))).expanding(times(3))
	s.add("URL_DECODE_PARAM", "Reverses URL_ENCODE_PARAM.", variant("text STRING -> STRING", body(func(args []any) (any, error) {
		text, err := url.QueryUnescape(args[0].(string))
		if err != nil {
			return nil, errors.New("the text has a % without two hexadecimal digits")
		}
		return text, nil
	})))
	for name, part := range map[string]func(*url.URL) any{
		"protocol": func(u *url.URL) any { return unlessEmpty(u.Scheme) },
		"host":     func(u *url.URL) any { return unlessEmpty(strings.TrimSuffix(u.Host, ":"+u.Port())) },
		"path":     func(u *url.URL) any { return u.Path },
		"query":    func(u *url.URL) any { return unlessEmpty(unescapePercent(u.RawQuery)) },
		"fragment": func(u *url.URL) any { return unlessEmpty(u.Fragment) },
	} {
		s.add("URL_EXTRACT_"+strings.ToUpper(name), "Returns the "+name+" of a URL.",
			variant("url STRING -> STRING", ofURL(func(u *url.URL, _ []any) any { return part(u) })))
	}
	s.add("URL_EXTRACT_PORT", "Returns the port of a URL, if it has one.", variant("url STRING -> INTEGER", ofURL(func(u *url.URL, _ []any) any {
		if port, err := strconv.ParseInt(u.Port(), 10, 32); err == nil {
			return int32(port)
		}
		return nil
	})))
	s.add("URL_EXTRACT_PARAMETER", "Returns the first value of a parameter in the query of a URL.",
		variant("url STRING, name STRING -> STRING", ofURL(func(u *url.URL, args []any) any {
			for parameter := range strings.SplitSeq(u.RawQuery, "&") {
				if name, value, _ := strings.Cut(parameter, "="); unescapePercent(name) == args[1] {
					return unescapePercent(value)
				}
			}
			return nil
		})))
}

func ofURL(f func(u *url.URL, args []any) any) binder {
	return body(func(args []any) (any, error) {
		u, err := url.Parse(args[0].(string))
		if err != nil {
			return nil, errors.New("the text is not a URL")
		}
		return f(u, args), nil
	})
}

func unlessEmpty(text string) any {
	if text == "" {
		return nil
	}
	return text
}

func unescapePercent(text string) string {
	if unescaped, err := url.PathUnescape(text); err == nil {
		return unescaped
	}
	return text
}

package aws

import "strings"

const defaultProfile = "default"

// sections is one of AWS's INI files: the values by section and key. A key that is indented below one without a value
// is named parent.key.
type sections map[string]map[string]string

func parseSections(text string) sections {
	all := sections{}
	var section map[string]string
	parent, parentIndent := "", 0

	for line := range strings.Lines(text) {
		indent := len(line) - len(strings.TrimLeft(line, " \t"))
		line = strings.TrimSpace(withoutComment(line))
		if header, ok := strings.CutPrefix(line, "["); ok {
			name, _, _ := strings.Cut(header, "]")
			name = strings.Join(strings.Fields(strings.ReplaceAll(name, `"`, "")), " ")
			if all[name] == nil {
				all[name] = map[string]string{}
			}
			section, parent = all[name], ""
			continue
		}

		key, value, isPair := strings.Cut(line, "=")
		key, value = strings.ToLower(strings.TrimSpace(key)), strings.TrimSpace(value)
		switch {
		case !isPair || section == nil:
		case parent != "" && indent > parentIndent:
			section[parent+"."+key] = value
		case value == "":
			parent, parentIndent = key, indent
		default:
			section[key] = value
			parent = ""
		}
	}
	return all
}

// profile returns a profile of the configuration file, in which only the default one may lack the word "profile".
func (s sections) profile(name string) map[string]string {
	if keys, ok := s["profile "+name]; ok || name != defaultProfile {
		return keys
	}
	return s[name]
}

// withoutComment cuts a line at a # or a semicolon that begins a word.
func withoutComment(line string) string {
	for i, c := range line {
		if (c == '#' || c == ';') && (i == 0 || line[i-1] == ' ' || line[i-1] == '\t') {
			return line[:i]
		}
	}
	return line
}

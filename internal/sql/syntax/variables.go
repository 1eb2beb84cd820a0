package syntax

import (
	"strings"

	"github.com/klamm/klamm/internal/sql/sqlstate"
)

// tokenize returns the tokens of a statement, with its variables replaced. The last one is the end.
func tokenize(text Text, o Options) (tokens []token, err error) {
	l := lexer{text: text.SQL, pos: text.Pos, standard: o.Standard}
	size := len(text.SQL)
	tokens = make([]token, 0, countTokens(text.SQL)+1)
	for {
		t := l.next()
		switch t.kind {
		case endToken:
			return append(tokens, t), nil
		case unclosedToken:
			return nil, t.pos.Errorf("the closing %s is missing", t.text)
		case variableToken:
			replacement, err := variableTokens(t, o.Variables)
			if err != nil {
				return nil, err
			}
			tokens = append(tokens, replacement...)
			size += len(replacement[0].text)
		case stringToken, quotedToken:
			t.text = expand(t.text, o.Variables, &size)
			fallthrough
		default:
			tokens = append(tokens, t)
		}
		if size > MaxStatementBytes {
			return nil, t.pos.Failf(sqlstate.ProgramLimitExceeded,
				"with its variables, the statement has more than %d bytes; split it", MaxStatementBytes)
		}
	}
}

// variableTokens returns the tokens for ${name}. A value is one name or literal, so that it cannot add a clause.
func variableTokens(at token, variables map[string]string) (tokens []token, err error) {
	value, ok := lookUp(variables, at.text)
	if !ok {
		return nil, at.pos.Errorf("the variable %s is not defined; set it with DEFINE %[1]s = '…'", Shorten(at.text))
	}
	l := lexer{text: value}
	for t := l.next(); t.kind != endToken && len(tokens) < 3; t = l.next() {
		t.pos, t.start, t.end = at.pos, at.start, at.end
		tokens = append(tokens, t)
	}
	single := len(tokens) == 1 && tokens[0].kind <= numberToken
	if negative := len(tokens) == 2 && tokens[0].upper == "-" && tokens[1].kind == numberToken; !single && !negative {
		return nil, at.pos.Errorf("the variable %s is not one name or literal; for text, write '${%[1]s}' in quotes", at.text)
	}
	return tokens, nil
}

// expand replaces the defined variables in quoted text, and adds their lengths to size.
func expand(text string, variables map[string]string, size *int) string {
	var out strings.Builder
	for len(variables) > 0 && *size <= MaxStatementBytes {
		start := strings.Index(text, "${")
		if start < 0 {
			break
		}
		kind, name, n := scan(text[start:])
		replacement := text[start : start+n]
		if value, ok := lookUp(variables, name); ok && kind == variableToken {
			replacement = value
			*size += len(value)
		}
		out.WriteString(text[:start])
		out.WriteString(replacement)
		text = text[start+n:]
	}
	return out.String() + text
}

func lookUp(variables map[string]string, name string) (string, bool) {
	if value, ok := variables[name]; ok {
		return value, true
	}
	for other, value := range variables {
		if strings.EqualFold(other, name) {
			return value, true
		}
	}
	return "", false
}
